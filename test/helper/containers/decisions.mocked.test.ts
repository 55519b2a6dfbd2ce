import { spawn, spawnSync } from 'node:child_process'
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { bech32 } from '@scure/base'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { callTtrpc } from '../../../certs/agent/ttrpc.ts'
import { parsePod } from '../../../helper/config/initdata-file.ts'
import { runGuard } from '../../../helper/containers/guard.ts'
import { readOutputMode } from '../../../helper/containers/output-mode.ts'
import { NETWORK_FILE } from '../../../helper/containers/paths.ts'
import { runRelay } from '../../../helper/containers/relay.ts'
import { removeRoots } from '../../../helper/containers/root.ts'
import {
  findSealedFiles,
  findSealedVariables,
  HOST_FILES,
} from '../../../helper/containers/sealed.ts'
import { createAttempts } from '../../../helper/identity/attempts.ts'
import { createQuorumCache } from '../../../helper/quorum/round.ts'
import { joinPolicy } from '../../../policy/read/rego.ts'
import { EIGENX_RULES } from '../../../policy/rule-sets/eigenx/rules.ts'
import { requestDirect } from '../../../sdk/http/node-http.ts'
import { describeSpec } from '../../boot/container-agent.ts'
import { encode } from '../../boot/marked-agent.ts'
import { IS_LINUX } from '../../kit/linux.ts'
import { container, podYaml, prepare } from '../../policy/prepare/kit.ts'
import { CONFIG } from '../../policy/prepare/volume-kit.ts'
import { IMAGE, PROXY_IMAGE, specOf, TOKEN } from './marked-kit.ts'

vi.mock('node:child_process')
vi.mock('node:net', async (original) => ({ ...(await original()), Socket: vi.fn() }))
vi.mock('../../../certs/agent/ttrpc.ts')
vi.mock('../../../sdk/http/node-http.ts')
vi.mock('node:timers/promises', () => ({ setTimeout: async () => undefined }))
vi.mock('../../../helper/identity/request-key.ts', () => ({ createRequestKey: async () => ({}) }))
vi.mock('../../../helper/identity/obtain.ts', () => ({ obtainIdentity: async () => 'requested' }))

const SEALED = 'sealed.eyJhbGciOiJFUzI1NiJ9.eyJuYW1lIjoiYSJ9.c2lnbmF0dXJl'
const folder = mkdtempSync(join(tmpdir(), 'decisions-'))
afterAll(() => rmSync(folder, { recursive: true }))

it.each<[string, string[]]>([
  [`A=${SEALED}`, ['A']],
  ['A=sealed.fakejwsheader.ewogICJ2ZXJzaW9u.fakesignature', ['A']],
  ['LISTED=sealed.other', ['LISTED']],
  ...[' ', '\n', '\u0085', '\ufeff'].map((blank): [string, string[]] => [
    `A=${blank}${SEALED}`,
    ['A'],
  ]),
  ...['{ "a":1}', '{\r\n"a":1}', '{\t"a":1}'].map((json): [string, string[]] => [
    `A=sealed.h.${btoa(json)}.s`,
    ['A'],
  ]),
  ['LISTED=unsealed.other', []],
  ['A=sealed.with.a.kiss', []],
  [`A=not ${SEALED}`, []],
  ['A', []],
])('the variable %s leaves %j sealed', (variable, names) => {
  expect(
    findSealedVariables([variable], '["LISTED=sealed.other", "LISTED=unsealed.other"]'),
  ).toEqual(names)
})

it('a sealed file of the host is found alone and in a folder, but not among the app’s data', () => {
  for (const name of ['secret/..data', 'rootfs/local/data']) {
    mkdirSync(join(folder, name), { recursive: true })
    writeFileSync(join(folder, name, 'key'), SEALED)
  }
  symlinkSync('..data/key', join(folder, 'secret/key'))
  symlinkSync('..data/missing', join(folder, 'secret/dangling'))
  writeFileSync(join(folder, 'secret/opened'), 'opened')
  const mount = (destination: string, source: string, option = 'ro') => ({
    destination,
    source: join(folder, source),
    options: ['rbind', option],
  })
  const mounts = [
    mount('/folder', 'secret'),
    mount('/file', 'secret/..data/key'),
    mount('/writable', 'secret', 'rw'),
    mount('/shared', 'rootfs/local/data'),
  ]
  expect(findSealedFiles(mounts, folder)).toEqual(['/folder/key', '/file'])
  expect(findSealedFiles(mounts)).toEqual([])
})

describe('the guard', () => {
  const RECIPIENT = bech32.encodeFromBytes('age', new Uint8Array(32).fill(9))
  const tomlOf = (options = {}) =>
    prepare({ files: { 'eigenx.toml': CONFIG }, ...options }).initdataToml
  const DENIED = tomlOf()
  const ENCRYPTED = tomlOf({ logsTo: [RECIPIENT] })

  /** Runs it for one container, beside a log unit that names a FIFO. */
  async function guard(initdata: string[], env: string[] = [], more = {}) {
    const own = mkdtempSync(join(folder, 'guard-'))
    const write = (name: string, text: string) => {
      writeFileSync(join(own, name), text)
      return join(own, name)
    }
    write('config.json', JSON.stringify(describeSpec(own, env, more)))
    const unit = createServer((peer) => peer.once('data', (line) => peer.end(`FIFO for ${line}`)))
    unit.listen(join(own, 'logs.sock'))
    const cwd = vi.spyOn(process, 'cwd').mockReturnValue(own)
    const reasonFd = openSync(join(own, 'reason'), 'w')
    const paths = initdata.map((text, i) => write(`initdata-${i}`, text))
    const options = { pid: 0, reasonFd, folder: own, cdiFolder: join(own, 'cdi'), initdata: paths }
    const output = await runGuard(options)
    cwd.mockRestore()
    closeSync(reasonFd)
    unit.close()
    const files = ['plain-output', 'relay', 'cdi/eigenx-guard.json'].filter((f) =>
      existsSync(join(own, f)),
    )
    return { output, files, reason: readFileSync(join(own, 'reason'), 'utf8') }
  }

  writeFileSync(join(folder, 'sealed'), SEALED)
  const source = `${HOST_FILES}../../../..${folder}/sealed`
  const SEALED_FILE = { mounts: [{ destination: '/key', source, options: ['ro'] }] }
  const UNCHECKED = 'the container guard could not check this container'
  const because = (cause: string) => `the container does not start, because ${cause}`
  it.each<[string, Parameters<typeof guard>, string]>([
    [
      'a sealed variable',
      [[ENCRYPTED], ['A=b', `KEY=${SEALED}`]],
      because('the CDH did not unseal "KEY"'),
    ],
    [
      'a NUL byte in an opened value',
      [[], ['A=b', 'KEY=opened\n\0secret']],
      because('there is a NUL byte in "KEY"'),
    ],
    ['a sealed file', [[DENIED], [], SEALED_FILE], because('the CDH did not unseal "/key"')],
    ['a config.json from the image', [[DENIED], [], { root: { path: 'rootfs' } }], UNCHECKED],
    ['a config.json that it cannot read', [[DENIED], ['KEY=opened'], { mounts: 1 }], UNCHECKED],
    ['two initdata documents', [[DENIED, ENCRYPTED]], UNCHECKED],
  ])('stops a container with %s, and tells the host no value', async (_, args, reason) => {
    expect(await guard(...args)).toEqual({
      output: undefined,
      files: [],
      reason: `\0\0\0\x02eigenx-tee: ${reason}`,
    })
  })

  const pause = { annotations: { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' } }
  it('with guarded start, leaves every container but the pause container to the relay', async () => {
    const initdata = [tomlOf({ guardedStart: true })]
    expect(await guard(initdata, [], pause)).toMatchObject({
      output: '/dev/null',
      files: ['relay'],
    })
    expect(await guard(initdata)).toMatchObject({ output: 'relay' })
  })

  it.each([
    [[], true],
    [['app'], true],
    [undefined, false],
  ])('with helper_access = %j, closing port 8006 is %s', async (helperAccess, isClosed) => {
    const nsenter = vi
      .mocked(spawnSync)
      .mockClear()
      .mockReturnValue({ status: 0 } as never)
    await guard([tomlOf({ guardedStart: true, declaredPortsOnly: true, helperAccess })])
    const rules = nsenter.mock.calls.slice(0, 2).map(([, , options]) => `${options?.input}`)
    nsenter.mockReset()
    expect(rules.map((text) => text.includes('8006'))).toEqual([isClosed, isClosed])
  })

  it('gives the host plain output only if the release allows it', async () => {
    const files = ['cdi/eigenx-guard.json']
    expect(await guard([DENIED])).toEqual({ output: '/dev/null', files: [], reason: '' })
    expect(await guard([ENCRYPTED], [], pause)).toMatchObject({ output: '/dev/null', files })
    expect(await guard([ENCRYPTED])).toMatchObject({
      output: `FIFO for {"pid":0,"recipients":["${RECIPIENT}"]}\n`,
      files,
    })
    const allowed = await guard([tomlOf({ allowLogs: true })])
    expect(allowed).toMatchObject({ output: 'plain', files: ['plain-output'] })
  })
})

describe('the output of containers', () => {
  const DEFAULT = 'default ReadStreamRequest := false\n'
  const GENPOLICY = `${DEFAULT}ReadStreamRequest if {\n    policy_data.request_defaults.ReadStreamRequest == true\n}`
  const policy = (rules: string, ReadStreamRequest: boolean) =>
    joinPolicy(rules, { request_defaults: { ReadStreamRequest } })

  it.each([
    ['our rules deny it', 'discard', policy(EIGENX_RULES, false)],
    ['our rules allow it', 'plain', policy(EIGENX_RULES, true)],
    ['genpolicy denies it', 'discard', policy(GENPOLICY, false)],
    ['genpolicy allows it', 'plain', policy(GENPOLICY, true)],
    ['an edited default allows it', 'plain', policy(GENPOLICY.replace('false', 'true'), false)],
    ['a further rule may allow it', 'plain', policy(`${GENPOLICY}\nReadStreamRequest if x`, false)],
    ['a policy without data denies it', 'discard', DEFAULT],
  ])('where %s, the output mode is %s', (_, kind, rego) => {
    expect(readOutputMode({ 'policy.rego': rego })).toEqual({ kind, isRequired: false })
  })

  it.each(['logs_to = ["age1"]', 'logs_to = "age1"', 'log_to = []'])(
    'the invalid setting %s throws instead of allowing plain output',
    (line) => {
      expect(() => readOutputMode({ 'eigenx.toml': `[container_guard]\n${line}` })).toThrow()
    },
  )
})

it('a pod that requires the guard requests no key before the guard has run', async () => {
  const proof = join(folder, 'proof')
  const attempt = (requireGuard: boolean) => {
    const { initdataToml } = prepare({ files: { 'eigenx.toml': CONFIG }, requireGuard })
    const pod = parsePod([{ path: 'initdata', bytes: Buffer.from(initdataToml) }])
    return createAttempts(pod, createQuorumCache(), proof)(new AbortController().signal)
  }
  expect(await attempt(false)).toBe('requested')
  await expect(attempt(true)).rejects.toThrow('requires the container guard')
  writeFileSync(proof, '')
  expect(await attempt(true)).toBe('requested')
})

/** relay.long.test.ts has real pipes and processes. */
describe('the relay', () => {
  const app = container({ env: [{ name: 'API_TOKEN', value: 'sealed.TOKEN' }] })
  const proxy = container({ name: 'proxy', image: PROXY_IMAGE })
  const tomlOf = (yaml: string) => prepare({ podYaml: yaml, guardedStart: true }).initdataToml
  const [ONE_IMAGE, TWO_IMAGES] = [tomlOf(podYaml({}, [app])), tomlOf(podYaml({}, [app, proxy]))]
  const PINNED = tomlOf(
    podYaml({ volumes: [{ name: 'v', configMap: { name: 'v' } }] }, [
      container({ volumeMounts: [{ name: 'v', mountPath: '/conf' }] }),
    ]).concat('---\n{ apiVersion: v1, kind: ConfigMap, metadata: { name: v }, data: { a: b } }'),
  )
  const SPEC = specOf(['/app'])
  const CHILD = 2 ** 30
  const respond = (status: number, body: unknown) => async () =>
    ({ status, body: Buffer.from(JSON.stringify(body)) }) as never
  const fail = () => Promise.reject(new Error(TOKEN))

  /** @returns `sent`: the messages that `kata-agent init` got. */
  async function relay({
    toml = TWO_IMAGES,
    spec = SPEC,
    isContainer = true,
    helper = respond(200, [['TOKEN', TOKEN]]),
    cdh = async () => new Uint8Array(),
    own = mkdtempSync(join(folder, 'relay-')),
  } = {}) {
    const path = (name: string) => join(own, name)
    writeFileSync(path('initdata'), toml)
    const agent = Object.assign(new PassThrough(), { setTimeout: () => undefined })
    agent.write(encode(JSON.stringify({ ...spec, root: { path: '/of-agent' } })))
    agent.end(encode(JSON.stringify(spec.process)))
    const pipe = new PassThrough()
    const write = vi.spyOn(pipe, 'write')
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true)
    vi.mocked(Socket).mockImplementation(
      new Proxy(PassThrough, { construct: () => agent }) as never,
    )
    vi.mocked(spawn).mockReturnValue({ pid: CHILD, stdio: [pipe], unref: vi.fn() } as never)
    vi.mocked(requestDirect).mockImplementation(helper)
    vi.mocked(callTtrpc).mockImplementation(cdh)
    const [CWFD_FD, CLOG_FD] = [openSync(path('reason'), 'w'), openSync(path('log'), 'w')]
    for (const [name, value] of Object.entries({ INIT: isContainer, CRFD_FD: 0, CWFD_FD, CLOG_FD }))
      vi.stubEnv(name, String(value))
    const isRelayed = await runRelay(['init'], {
      folder: own,
      socket: path('helper.sock'),
      cdhSocket: own,
      initdata: [path('initdata')],
    })
    const killed = kill.mock.calls.flat()
    kill.mockRestore()
    vi.unstubAllEnvs()
    const sent = write.mock.calls.slice(0, 2).map(([bytes]) => JSON.parse(bytes.subarray(8)))
    return {
      own,
      isRelayed,
      sent,
      killed,
      reason: readFileSync(path('reason'), 'utf8'),
      roots: path('roots'),
    }
  }

  it('gives a container its secret, and a root that the CDH pulled for its own image', async () => {
    const { isRelayed, sent, roots } = await relay()
    expect(sent).toEqual([
      { ...SPEC, root: { path: expect.stringContaining(roots) } },
      { args: ['/app'], env: [`API_TOKEN=${TOKEN}`] },
    ])
    expect(Buffer.from(vi.mocked(callTtrpc).mock.lastCall?.[0].payload ?? []).toString()).toContain(
      IMAGE,
    )
    expect([isRelayed, readdirSync(roots)]).toEqual([true, []])
  })

  it('a probe gets the values of its container’s last start, without the helper or the CDH', async () => {
    const { own } = await relay()
    const probe = async () =>
      (await relay({ own, isContainer: false, helper: fail, cdh: fail })).sent[1].env
    const helper = respond(200, [['TOKEN', 'next']])
    await relay({ own, spec: specOf(['/proxy'], 'proxy') })
    await relay({ own, helper, cdh: fail })
    expect(await probe()).toEqual([`API_TOKEN=${TOKEN}`])
    await relay({ own, helper })
    expect(await probe()).toEqual(['API_TOKEN=next'])
  })

  /** A container with one file of the host, which asks for a writable mount. */
  function withFile(name: string, destination: string, text: string) {
    const file = join(mkdtempSync(join(folder, 'host-')), 'file')
    writeFileSync(file, text)
    const source = `${HOST_FILES}../../../..${file}`
    return { ...specOf(['/app'], name), mounts: [{ destination, source, options: ['ro', 'rw'] }] }
  }

  it('each container has its own read-only copy of a pinned file, also of /etc/hosts', async () => {
    const names = ['app', 'proxy']
    const containers = names.map((name) =>
      container({ name, volumeMounts: [{ name: 'v', mountPath: '/etc/hosts', subPath: name }] }),
    )
    const yaml = `${podYaml({ volumes: [{ name: 'v', configMap: { name: 'v' } }] }, containers)}---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: v }, data: { app: app, proxy: proxy } }`
    const toml = prepare({ podYaml: yaml, guardedStart: true, pinHosts: true }).initdataToml
    const own = mkdtempSync(join(folder, 'relay-'))
    const mounts = []
    for (const name of names)
      mounts.push(
        ...(await relay({ own, toml, spec: withFile(name, '/etc/hosts', name) })).sent[0].mounts,
      )
    expect(mounts.map(({ source }) => readFileSync(source, 'utf8'))).toEqual(names)
    expect(mounts[0].options).toEqual(['rbind', 'rprivate', 'ro'])
  })

  it('with pinned hosts, a container gets the release’s names even if the host omits /etc/hosts', async () => {
    const yaml = podYaml({ hostAliases: [{ ip: '127.0.0.1', hostnames: ['db'] }] })
    const toml = prepare({ podYaml: yaml, guardedStart: true, pinHosts: true }).initdataToml
    const [{ destination, source }] = (await relay({ toml })).sent[0].mounts
    expect(destination).toBe('/etc/hosts')
    expect(readFileSync(source, 'utf8')).toMatch(
      /^127.0.0.1 localhost .*\n127.0.0.1 db\n::ffff:127.0.0.1 db\n$/s,
    )
  })

  it('mounts the helper’s socket read-only, and only in a container of helper_access', async () => {
    const access = { guardedStart: true, declaredPortsOnly: true, helperAccess: ['app'] }
    const toml = prepare({ podYaml: podYaml({}, [app, proxy]), ...access }).initdataToml
    const own = mkdtempSync(join(folder, 'relay-'))
    const linux = { namespaces: [{ type: 'network', path: join(own, NETWORK_FILE) }] }
    writeFileSync(join(own, NETWORK_FILE), '')
    const start = async (name: string) =>
      (await relay({ own, toml, spec: { ...specOf(['/app'], name), linux } })).sent[0].mounts
    expect(await start('app')).toMatchObject([
      {
        destination: '/run/eigenx',
        source: join(own, 'pod'),
        options: ['rbind', 'rprivate', 'ro'],
      },
    ])
    expect(await start('proxy')).toEqual([])
  })

  it('does not give the container the agent’s output pipes if the release denies logs', async () => {
    await relay()
    const stdio = vi.mocked(spawn).mock.lastCall?.[2].stdio
    for (const fd of [1, 2]) expect(stdio?.[fd]).toBeGreaterThan(2)
  })

  it.each<[string, Parameters<typeof relay>[0]]>([
    ['a pod with one image needs no CDH', { toml: ONE_IMAGE, cdh: fail }],
    [
      'a container without secrets needs no helper',
      { spec: specOf(['/proxy'], 'proxy'), helper: fail },
    ],
  ])('%s', async (_, given) => {
    expect(await relay(given)).toMatchObject({ isRelayed: true, killed: [], reason: '' })
  })

  it.each<[string, Parameters<typeof relay>[0], string]>([
    ['an unknown marker', { spec: specOf(['/app'], 'other') }, 'no marker that the release lists'],
    [
      'a sealed variable',
      { spec: { ...SPEC, process: { ...SPEC.process, env: ['API_TOKEN=', `KEY=${SEALED}`] } } },
      'did not unseal "KEY"',
    ],
    ['a missing pinned mount', { toml: PINNED }, 'no volume of the host at "/conf"'],
    ['an unreachable helper', { helper: fail }, 'did not supply "TOKEN"'],
    ['an error of the helper', { helper: respond(503, [['TOKEN', TOKEN]]) }, 'reports 503'],
    ['a failed pull', { cdh: fail }, 'did not pull'],
  ])('kills the child before its first message after %s', async (_, given, reason) => {
    const result = await relay(given)
    expect(result).toMatchObject({ isRelayed: false, sent: [], killed: [-CHILD, 'SIGKILL'] })
    expect(vi.mocked(spawn).mock.lastCall?.[2].detached).toBe(true)
    expect(result.reason).toContain(reason)
    expect(result.reason).not.toContain(TOKEN)
  })

  it.runIf(IS_LINUX)(
    'removes neither the root of a running relay nor the files of a mounted root',
    () => {
      const roots = mkdtempSync(join(folder, 'roots-'))
      const [running, mounted] = [`${process.ppid}-running`, `${CHILD}-mounted`]
      for (const name of [running, mounted, `${CHILD}-killed`, `${process.pid}-own`]) {
        mkdirSync(join(roots, name, 'rootfs'), { recursive: true })
        writeFileSync(join(roots, name, 'config.json'), '')
      }
      writeFileSync(join(roots, mounted, 'rootfs/file'), '')
      vi.mocked(spawnSync).mockClear()
      removeRoots(roots)
      expect(new Set(readdirSync(roots))).toEqual(new Set([running, mounted]))
      expect(spawnSync).toHaveBeenCalledTimes(3)
    },
  )
})
