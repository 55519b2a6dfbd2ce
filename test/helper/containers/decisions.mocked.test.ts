import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bech32 } from '@scure/base'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { parsePod } from '../../../helper/config/initdata-file.ts'
import { runGuard } from '../../../helper/containers/guard.ts'
import { readOutputMode } from '../../../helper/containers/output-mode.ts'
import {
  findSealedFiles,
  findSealedVariables,
  HOST_FILES,
} from '../../../helper/containers/sealed.ts'
import { createAttempts } from '../../../helper/identity/attempts.ts'
import { createQuorumCache } from '../../../helper/quorum/round.ts'
import { joinPolicy } from '../../../policy/read/rego.ts'
import { EIGENX_RULES } from '../../../policy/rule-sets/eigenx/rules.ts'
import { describeSpec } from '../../boot/container-agent.ts'
import { prepare } from '../../policy/prepare/kit.ts'
import { CONFIG } from '../../policy/prepare/volume-kit.ts'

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
    const files = ['plain-output', 'cdi/eigenx-guard.json'].filter((f) => existsSync(join(own, f)))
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

  it('gives the host plain output only if the release allows it', async () => {
    const pause = { annotations: { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' } }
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
