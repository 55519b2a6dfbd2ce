import { describe, expect, it, vi } from 'vitest'
import { stringify } from 'yaml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { evaluatePolicy } from '../../../kms/authorize/release.ts'
import { markerOf } from '../../../policy/container-guard.ts'
import { finding } from '../../../policy/findings.ts'
import {
  GuardedContainers,
  listSecretsOf,
  MAX_PINNED_FILE_BYTES,
  readGuardTable,
} from '../../../policy/guard-table.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { applyGuardedStart } from '../../../policy/judge/guarded-start.ts'
import { analyseFiles, judgePolicy } from '../../../policy/judge/judge.ts'
import { makeEnvironment } from '../../../policy/prepare/environment.ts'
import { hashFile, UNPINNED_VOLUMES } from '../../../policy/prepare/pinned-files.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { joinPolicy, splitPolicy } from '../../../policy/read/rego.ts'
import { MAX_LIST } from '../../../policy/read/shape.ts'
import { listPermissions } from '../../../toolkit/release/folder/host-consent.ts'
import { demandOf, noPolicy, refusals } from '../samples.ts'
import { appOf, container, dataOf, type Manifest, podYaml, prepare } from './kit.ts'
import { CONFIG, claim, DATA, VOLUMES } from './volume-kit.ts'

const MARKER = markerOf('app')
const IMAGE = String(container().image)
const PROXY = container({ name: 'proxy', image: `ghcr.io/acme/proxy@sha256:${'cd'.repeat(32)}` })
const TOKEN = { name: 'TOKEN', value: 'sealed.TOKEN' }
const sha256 = (text: string): string => hashFile(Buffer.from(text))
const object = (kind: string, name: string, fields: Manifest): string =>
  `---\n${stringify({ apiVersion: 'v1', kind, metadata: { name }, ...fields })}`
const OBJECTS =
  object('ConfigMap', 'site', { data: { a: 'é\n' }, binaryData: { b: 'AAE=' } }) +
  object('Secret', 'keys', { stringData: { key: 'sealed.TLS_KEY\n', plain: 'guessable' } })

function release(yaml: string, changes: Partial<PrepareInput> = {}) {
  const prepared = prepare({
    podYaml: yaml,
    files: { 'eigenx.toml': CONFIG },
    guardedStart: true,
    ...changes,
  })
  const initdata = parseInitdata(Buffer.from(prepared.initdataToml))
  return {
    prepared,
    initdata,
    entry: readGuardTable(initdata.data)?.get('app'),
    deployed: parsePod(prepared.podYaml).pod.containers[0],
    warnings: prepared.findings.flatMap(({ severity, code }) => (severity === 'info' ? [] : code)),
  }
}

describe('the marker', () => {
  it('begins each command, exec probe and hook, in the manifest and in the policy', () => {
    const handlers = (...first: string[]) => ({
      livenessProbe: { exec: { command: [...first, '/check'] }, periodSeconds: 30 },
      readinessProbe: { tcpSocket: { port: 80 } },
      lifecycle: { preStop: { exec: { command: [...first, '/stop'] } } },
    })
    const yaml = podYaml({ initContainers: [container({ name: 'init' })] }, [container(handlers())])
    const { prepared, deployed } = release(yaml, { allowExecProbes: true })
    expect(deployed).toMatchObject({ command: [MARKER, '/usr/bin/app'], ...handlers(MARKER) })
    expect(dataOf(prepared.policyRego).containers).toMatchObject([
      {
        args: [MARKER, '/usr/bin/app', '--serve'],
        exec: [
          [MARKER, '/check'],
          [MARKER, '/stop'],
        ],
      },
      { args: [markerOf('init'), '/usr/bin/app', '--serve'] },
    ])
  })

  it.each([
    [undefined, ['/run $(MODE) $$', 'default']],
    [['$(MODE)'], ['/run $(MODE) $$', 'production']],
  ])('keeps the image’s own command with args %j', (args, expected) => {
    const imageConfigs = { [IMAGE]: { entrypoint: ['/run $(MODE) $$'], cmd: ['default'] } }
    const { prepared } = release(podYaml({}, [container({ command: undefined, args })]), {
      imageConfigs,
    })
    expect(appOf(prepared).args).toEqual([MARKER, ...expected])
  })

  it('replaces the guard’s CDI device, and keeps that of a persistent volume', () => {
    const yaml = podYaml({ volumes: VOLUMES }, [container({ volumeMounts: [DATA] })]) + claim()
    const { prepared, initdata } = release(yaml, { requireGuard: true })
    expect(appOf(prepared).env.VISIBLE_CDI_DEVICES).toBe('eigenx.dev/volume=0')
    expect(parseEigenxToml(initdata.data['eigenx.toml'] ?? '')).toMatchObject({
      volume: {},
      containerGuard: { isMarked: true },
    })
  })

  it.each([true, false])('is refused in a manifest, with guarded start %s', (guardedStart) => {
    expect(() => release(release(podYaml()).prepared.podYaml, { guardedStart })).toThrow('already')
  })

  it('is refused with a helper sidecar', () => {
    expect(() => release(podYaml(), { helperImage: IMAGE })).toThrow('container guard')
  })
})

describe('sealed.NAME', () => {
  it('becomes an empty variable and a table entry, and needs no KBS', () => {
    const env = [TOKEN, { name: 'COPY', value: '$(TOKEN)' }]
    const app = container({ env, envFrom: [{ secretRef: { name: 'all' } }] })
    const all = object('Secret', 'all', { stringData: { SEED: 'sealed.MNEMONIC' } })
    const { prepared, entry, warnings } = release(
      podYaml({ runtimeClassName: 'kata-remote' }, [app]) + all,
    )
    expect(entry?.variables).toEqual([
      { name: 'SEED', secret: 'MNEMONIC' },
      { name: 'TOKEN', secret: 'TOKEN' },
      { name: 'COPY', secret: 'TOKEN' },
    ])
    expect(appOf(prepared).env).toMatchObject({ SEED: '', TOKEN: '', COPY: '' })
    expect(prepared.initdataToml).not.toContain('cc_kbc')
    expect(warnings).toEqual([])
  })

  it('leaves a signed reference to the CDH', () => {
    const { prepared, warnings } = release(
      podYaml({}, [container({ env: [{ name: 'A', value: 'sealed.a.b.c' }] })]),
    )
    expect(prepared.sealed).toEqual([{ path: 'app.env.A', value: 'sealed.a.b.c' }])
    expect(warnings).toEqual([])
  })

  it('sealed.NAME in an image’s own variables requests no secret', () => {
    const imageConfigs = { [IMAGE]: { env: ['STOLEN=sealed.MNEMONIC'] } }
    expect(release(podYaml(), { imageConfigs }).entry?.variables).toEqual([])
  })

  it.each([
    { args: ['--token=$(TOKEN)'] },
    { livenessProbe: { exec: { command: ['/check', '$(TOKEN)'] } } },
  ])('is refused where kubelet would expand it to nothing: %j', (changes) => {
    const yaml = podYaml({}, [container({ env: [TOKEN], ...changes })])
    expect(() => release(yaml, { allowExecProbes: true })).toThrow('TOKEN')
  })
})

const SITE = { configMap: { name: 'site' } }
const mounting = (volume: Manifest, mount: Manifest = {}, spec: Manifest = {}): string =>
  podYaml({ volumes: [{ name: 'v', ...volume }], ...spec }, [
    container({ volumeMounts: [{ name: 'v', mountPath: '/conf', ...mount }] }),
  ]) + OBJECTS

describe('the files of a volume', () => {
  const a = { path: 'a', mode: 0o644, sha256: sha256('é\n') }
  const b = { path: 'b', mode: 0o644, sha256: sha256('\0\x01') }
  const items = [
    { key: 'a', path: 'x/a', mode: 0o700 },
    { key: 'b', path: 'b' },
  ]
  const listed = { configMap: { name: 'site', items, defaultMode: 0o400 } }
  const key = { secret: { name: 'keys', items: [{ key: 'key', path: 'key' }] } }

  it.each<[string, string, object[], number?]>([
    ['data and binaryData', mounting(SITE), [a, b]],
    ['an empty list of items', mounting({ configMap: { name: 'site', items: [] } }), [a, b]],
    [
      'a missing optional item',
      mounting({
        configMap: {
          name: 'site',
          optional: true,
          items: [
            { key: 'a', path: 'a' },
            { key: 'c', path: 'c' },
          ],
        },
      }),
      [a],
    ],
    ['a subPath', mounting(SITE, { subPath: 'a' }), [{ ...a, path: '' }]],
    [
      'items',
      mounting(listed),
      [
        { ...b, mode: 0o400 },
        { ...a, path: 'x/a', mode: 0o700 },
      ],
    ],
    [
      'an item in var/run, which is no link in a volume',
      mounting({ configMap: { name: 'site', items: [{ key: 'a', path: './var/run/a' }] } }),
      [{ ...a, path: 'var/run/a' }],
    ],
    [
      'an fsGroup',
      mounting(listed, { subPath: 'x' }, { securityContext: { fsGroup: 7 } }),
      [{ ...a, mode: 0o740 }],
      7,
    ],
    [
      'a sealed file',
      mounting({ projected: { sources: [SITE, key] } }),
      [a, b, { path: 'key', mode: 0o644, secret: 'TLS_KEY' }],
    ],
  ])('are pinned with %s', (_, yaml, files, group = 0) => {
    const { entry, warnings, initdata } = release(yaml)
    expect(entry?.mounts).toEqual([{ destination: '/conf', group, files }])
    expect(warnings).toEqual([])
    expect(listPermissions(initdata)?.filter(({ code }) => code.startsWith('HOST_'))).toEqual([])
  })

  it('are pinned one by one in a pod with a KBS', () => {
    const { entry, warnings } = release(mounting(SITE), {
      resources: ['default/credential/registry'],
    })
    expect(entry?.mounts.map(({ destination }) => destination).sort()).toEqual([
      '/conf/a',
      '/conf/b',
    ])
    expect(warnings).not.toContain('HOST_FILE')
  })

  const optOut = (name: string): string =>
    mounting(SITE).replace(
      'name: demo',
      `name: demo\n  annotations: { ${UNPINNED_VOLUMES}: ${name} }`,
    )

  it.each([
    ['the opt-out', optOut('v')],
    ['a ConfigMap outside the manifest', mounting({ configMap: { name: 'other' } })],
    [
      'a plain value of a Secret',
      mounting({ secret: { secretName: 'keys' } }, { subPath: 'plain' }),
    ],
    [
      'a subPath of a Secret outside the manifest',
      mounting({ secret: { secretName: 'other' } }, { subPath: 'a' }),
    ],
    ['a downward API source', mounting({ projected: { sources: [SITE, { downwardAPI: {} }] } })],
  ])('stay the host’s with %s', (_, yaml) => {
    expect(release(yaml)).toMatchObject({ entry: { mounts: [] }, warnings: ['HOST_FILES'] })
  })

  it.each([
    ['sealed file', mounting({ secret: { secretName: 'keys' } })],
    ['"typo"', optOut('typo')],
    ['files.0', mounting({ configMap: { name: 'site', defaultMode: 0o4755 } })],
    ['larger than', mounting(SITE).replace('é', 'a'.repeat(MAX_PINNED_FILE_BYTES))],
  ])('are refused: %s', (message, yaml) => {
    expect(() => release(yaml)).toThrow(message)
  })
})

it.each([
  ['HOST_FILES', 'files'],
  ['HOST_FILE', 'file'],
])('reports %s after more pinned mounts than a list of findings holds', (code, kind) => {
  const volumes = [
    { name: 'v', ...SITE },
    { name: 'host', configMap: { name: 'unlisted' } },
  ]
  const pinned = Array.from({ length: 40 }, (_, index) => ({ name: 'v', mountPath: `/m${index}` }))
  const count = (volumeMounts: Manifest[]) => {
    const { initdata, prepared } = release(
      podYaml({ volumes }, [container({ volumeMounts })]) + OBJECTS,
    )
    const policy = prepared.policyRego.replaceAll('"kind": "files"', `"kind": "${kind}"`)
    const { findings } = analyseFiles({ ...initdata.data, 'policy.rego': policy })
    return findings.filter((one) => one.code === code && one.severity === 'refuse').length
  }
  const ofHost = { name: 'host', mountPath: '/z' }
  expect(count(pinned)).toBe(0)
  expect(count([...pinned.slice(0, 1), ofHost])).toBe(1)
  expect(count([...pinned, ofHost])).toBe(1)
})

describe('a pinned mount inside another volume', () => {
  const nested = (outerMap: string, mountPath: string): string => {
    const volumes = [
      { name: 'outer', configMap: { name: outerMap } },
      { name: 'inner', ...SITE },
    ]
    const volumeMounts = [
      { name: 'outer', mountPath: '/run/conf' },
      { name: 'inner', mountPath },
    ]
    return (
      podYaml({ volumes, automountServiceAccountToken: true }, [container({ volumeMounts })]) +
      OBJECTS
    )
  }
  const replaceable = [
    '/run/conf/inner',
    '/var/run/conf',
    '/run/secrets/kubernetes.io/serviceaccount/inner',
  ]

  it.each(replaceable)('is refused at %s, where the host could replace it', (path) => {
    expect(() => release(nested('unlisted', path))).toThrow('the host could replace')
  })

  it.each(replaceable)('counts as the host’s at %s in hand-written initdata', (path) => {
    const { data } = release(nested('unlisted', '/elsewhere')).initdata
    const codesOf = (text: string) =>
      analyseFiles(JSON.parse(text)).findings.map(({ code }) => code)
    expect(codesOf(JSON.stringify(data))).toContain('GUARDED_START')
    expect(codesOf(JSON.stringify(data).replaceAll('/elsewhere', path))).toContain(
      'GUARD_NOT_ENFORCED',
    )
  })

  it('counts as the host’s without files, or with a file under the host’s volume', () => {
    const { data } = release(nested('unlisted', '/elsewhere')).initdata
    const text = JSON.stringify(data)
    for (const changed of [
      text.replaceAll('/elsewhere', '/run/conf/inner').replace(/\{ path = [^}]{1,200}\},/g, ''),
      text.replaceAll('/run/conf', '/elsewhere/a'),
    ])
      expect(analyseFiles(JSON.parse(changed)).findings.map(({ code }) => code)).toContain(
        'GUARD_NOT_ENFORCED',
      )
  })

  it('is accepted if that volume is pinned too', () => {
    expect(release(nested('site', '/run/conf/inner'))).toMatchObject({
      entry: { mounts: [{}, {}] },
      warnings: [],
    })
  })
})

describe.each(['hosts', 'hostname', 'resolv.conf'])('a pinned /etc/%s', (path) => {
  const volumes = [{ name: 'v', configMap: { name: 'site', items: [{ key: 'a', path }] } }]
  const mounted = (mount: Manifest) =>
    release(
      podYaml({ volumes }, [container({ volumeMounts: [{ name: 'v', ...mount }] })]) + OBJECTS,
    )

  it('gets a mount of its own in place of the folder, where the host would cover it', () => {
    expect(mounted({ mountPath: '/etc' }).entry?.mounts).toMatchObject([
      { destination: `/etc/${path}` },
    ])
  })

  it('counts as the host’s in a folder of hand-written initdata', () => {
    const text = JSON.stringify(mounted({ mountPath: '/elsewhere' }).initdata.data)
    const { findings } = analyseFiles(JSON.parse(text.replaceAll('/elsewhere', '/etc')))
    expect(findings.map(({ code }) => code)).toContain('GUARD_NOT_ENFORCED')
  })

  it('is accepted as a mount of its own', () => {
    expect(mounted({ mountPath: `/etc/${path}`, subPath: path }).warnings).toEqual([])
  })
})

describe('a pod with several images', () => {
  const app = container({
    env: [TOKEN],
    volumeMounts: [{ name: 'v', mountPath: '/conf' }],
    livenessProbe: { exec: { command: ['/check'] } },
  })
  const yaml = podYaml({ volumes: [{ name: 'v', ...SITE }] }, [app, PROXY]) + OBJECTS
  const imageConfigs = { [IMAGE]: {}, [String(PROXY.image)]: {} }
  const { prepared, initdata, warnings } = release(yaml, {
    allowExecProbes: true,
    pinHosts: true,
    imageConfigs,
  })

  it('starts on every Kata, and has no finding about a swap', () => {
    expect(dataOf(prepared.policyRego).image_swap).toBe(true)
    expect(warnings).toEqual(['EXEC_ALLOWED'])
  })

  it.each<[string, string, string | RegExp, string]>([
    ['a command lacks its marker', 'policy.rego', markerOf('proxy'), '/bin/env'],
    ['a command has another container’s marker', 'policy.rego', markerOf('proxy'), MARKER],
    [
      'a probe lacks its marker',
      'policy.rego',
      /"\/proc\/eigenx-guard\/2\/app",\s*"\/check"/,
      '"/check"',
    ],
    ['the table lacks a container', 'eigenx.toml', 'containers.proxy', 'containers.other'],
    [
      'the table has a variable that the policy lacks',
      'eigenx.toml',
      'name = "TOKEN"',
      'name = "HOSTNAME"',
    ],
    ['the table has a mount that the policy lacks', 'eigenx.toml', '"/conf"', '"/etc/hosts"'],
    ['the table has a folder that the policy lacks', 'eigenx.toml', '"/conf"', '"/other"'],
    ['no command has a marker', 'policy.rego', /\/proc\/eigenx-guard/g, '/bin'],
    ['a file name leaves its folder', 'eigenx.toml', 'path = "a"', 'path = "../a"'],
    ['there is no table', 'eigenx.toml', /\[container_guard.*/s, ''],
  ])('keeps its findings if %s', (_, file, from, to) => {
    const { findings } = analyseFiles({
      ...initdata.data,
      [file]: initdata.data[file]?.replace(from, to) ?? '',
    })
    expect(findings.map(({ code }) => code)).toEqual(
      expect.arrayContaining(['IMAGE_SWAP', 'HOST_FILES', 'GUARD_NOT_ENFORCED']),
    )
  })

  it('is not guarded if its policy repeats a container, or lists too many mounts', () => {
    const data = dataOf(prepared.policyRego)
    const [first = {}] = data.containers as object[]
    const isGuarded = (containers: object[]) => {
      const rules = splitPolicy(prepared.policyRego)?.rules ?? ''
      const policy = joinPolicy(rules, { ...data, containers } as never)
      const { findings } = analyseFiles({ ...initdata.data, 'policy.rego': policy })
      return findings.some(({ code }) => code === 'GUARDED_START')
    }
    const mounts = Array(MAX_LIST + 1).fill({ destination: '/conf', kind: 'files' })
    expect(isGuarded([first])).toBe(true)
    expect(isGuarded([first, first])).toBe(false)
    expect(isGuarded([{ ...first, mounts }])).toBe(false)
  })

  it('a secret goes only to the container that names it', () => {
    const table = readGuardTable(release(yaml, { allowExecProbes: true }).initdata.data)
    expect(['app', 'proxy'].map((name) => table?.get(name)?.variables.length)).toEqual([1, 0])
  })

  it.each([
    ['eigenx-tee', '5', ['GUARDED_START']],
    ['eigenx-tee', '4', ['IMAGE_SWAP', 'GUARD_NOT_ENFORCED']],
    ['eigenx-tee', undefined, ['IMAGE_SWAP', 'GUARD_NOT_ENFORCED']],
    ['other', '5', ['IMAGE_SWAP', 'GUARD_NOT_ENFORCED']],
  ])('under the rules %s %s, its findings are %j', (name, version, codes) => {
    const analysis = { containers: [], rules: { name, version } } as never
    const findings = applyGuardedStart(initdata.data, analysis, [finding('IMAGE_SWAP', '')])
    expect(findings.map(({ code }) => code)).toEqual(codes)
  })

  it('gets the same verdicts from an operator that skips the guard’s table of a large policy', () => {
    const policy = prepared.policyRego.padEnd(256 * 1024 + 1)
    const large = { ...initdata, data: { ...initdata.data, 'policy.rego': policy } }
    const demand = demandOf({ containerPolicy: noPolicy() })
    const evaluate = (initdataSha384: string[]) =>
      evaluatePolicy({ ...large, parse: () => large }, { ...demand, initdataSha384 }, true)
    expect(evaluate([prepared.initdataSha384]).allowed).toBe(true)
    expect(refusals(evaluate([]))).toContain('GUARD_NOT_ENFORCED')
    expect(analyseFiles(large.data).findings.map(({ code }) => code)).toContain('GUARDED_START')
  })

  it('gets no key from a release that does not pin its initdata', () => {
    expect(
      refusals(judgePolicy({ initdata, demand: demandOf(), allowDigestOnly: true })),
    ).toContain('GUARDED_START')
  })
})

it('refuses a pinned file under the service account’s mount', () => {
  const items = [{ key: 'a', path: 'serviceaccount/ca.crt' }]
  const volumes = [{ name: 'v', configMap: { name: 'site', items } }]
  const volumeMounts = [{ name: 'v', mountPath: '/var/run/secrets/kubernetes.io' }]
  const yaml = podYaml({ volumes, automountServiceAccountToken: true }, [
    container({ volumeMounts }),
  ])
  expect(() => release(yaml + OBJECTS)).toThrow('its own file over')
})

describe('the guard’s table', () => {
  const FILE = { path: 'a', mode: 0o777, secret: 'FILE' }
  const MOUNT = { destination: '/conf', group: 0, files: [FILE] }
  const VARIABLE = { name: 'A', secret: 'TOKEN' }
  const mount = (changes: object) => ({ app: { mounts: [{ ...MOUNT, ...changes }] } })
  const paths = (...list: string[]) => mount({ files: list.map((path) => ({ ...FILE, path })) })
  const names = (length: number) => Array.from({ length }, (_, at) => `f${at}`)

  it('names the secrets of variables and of files', () => {
    const table = GuardedContainers.parse({ app: { variables: [VARIABLE], mounts: [MOUNT] } })
    expect(Object.values(table).flatMap(listSecretsOf)).toEqual(['TOKEN', 'FILE'])
  })

  it.each<[string, object]>([
    ['a container name that leaves the guard’s folder', { '../app': {} }],
    ['an absolute file name', paths('/a')],
    ['a file name with a dot segment', paths('./a')],
    ['a file name with a NUL byte', paths('a\0')],
    ['an oversized file name', paths('a'.repeat(513))],
    ['a repeated file', paths('a', 'a')],
    ['a mount that is both a file and a folder', paths('', 'a')],
    ['too many files', paths(...names(257))],
    ['a file with both a secret and a hash', mount({ files: [{ ...FILE, sha256: sha256('') }] })],
    ['a negative mode', mount({ files: [{ ...FILE, mode: -1 }] })],
    ['a negative group', mount({ group: -1 })],
    ['a relative destination', mount({ destination: 'conf/a' })],
    ['a source in the guest', mount({ source: '/run' })],
    ['a repeated destination', { app: { mounts: [MOUNT, MOUNT] } }],
    [
      'too many mounts',
      { app: { mounts: names(257).map((name) => ({ ...MOUNT, destination: `/${name}` })) } },
    ],
    ['a variable name with a value', { app: { variables: [{ ...VARIABLE, name: 'A=b' }] } }],
    ['a secret that is a path', { app: { variables: [{ ...VARIABLE, secret: 'eigenx/env/A' }] } }],
    ['too many variables', { app: { variables: Array(1025).fill(VARIABLE) } }],
  ])('is malformed with %s', (_, table) => {
    expect(GuardedContainers.safeParse(table).success).toBe(false)
  })
})

describe('variables of a ConfigMap', () => {
  const settings = object('ConfigMap', 'env', {
    data: { A: '$(B) $$', B: 'b', C: 'c', T: 'sealed.T' },
  })
  const from = (key: string) => ({ configMapKeyRef: { name: 'env', key, optional: true } })
  const fields = {
    envFrom: [{ configMapRef: { name: 'env' } }],
    env: [
      { name: 'B', value: '$(B)2' },
      { name: 'C', valueFrom: from('none') },
      { name: 'D', valueFrom: from('A') },
    ],
  }

  it('a restart gets the released values, whatever the ConfigMap holds by then', () => {
    const { prepared, deployed } = release(podYaml({}, [container(fields)]) + settings)
    const withoutMap = parsePod(podYaml({}, [{ ...deployed }]))
    const found = deployed && makeEnvironment(withoutMap, deployed, []).fixed
    expect(Object.fromEntries(found ?? [])).toEqual(appOf(prepared).env)
    expect(deployed?.env?.map(({ name }) => name).join('')).toBe('ABCBDT')
  })

  it('the references stay if kubelet would expand a literal value in a probe', () => {
    const app = container({ ...fields, livenessProbe: { exec: { command: ['/check', '$(D)'] } } })
    expect(
      release(podYaml({}, [app]) + settings, { allowExecProbes: true }).deployed,
    ).toHaveProperty('envFrom')
  })
})

it.each([
  ['a', []],
  ['typo', ['SUB_PATH_UNKNOWN']],
])('the subPath %s gets the warnings %j', (subPath, warnings) => {
  const app = container({ volumeMounts: [{ name: 'v', mountPath: '/conf', subPath }] })
  expect(release(podYaml({ volumes: [{ name: 'v', ...SITE }] }, [app]) + OBJECTS).warnings).toEqual(
    warnings,
  )
})

it('768 pinned files are refused as too many, and not as a fault of eigenx.toml', () => {
  const data = Object.fromEntries(Array.from({ length: 256 }, (_, at) => [`f${at}`, '']))
  const app = container({
    volumeMounts: ['/a', '/b', '/c'].map((mountPath) => ({ name: 'v', mountPath })),
  })
  const yaml =
    podYaml({ volumes: [{ name: 'v', ...SITE }] }, [app]) + object('ConfigMap', 'site', { data })
  expect(() => release(yaml)).toThrow('list of the pod’s pinned files')
})

it('stops reading a malformed guard table at its first error', () => {
  const mounts = Array(70).fill(`{destination="/",group=0,files=[${Array(256).fill('{}')}]}`)
  const text = `[container_guard.containers.a]\nmounts=[${mounts}]`
  const describeErrors = vi.spyOn(GuardedContainers, 'safeParse')
  expect(readGuardTable({ 'eigenx.toml': text })).toEqual(new Map())
  expect(describeErrors.mock.calls.length).toBe(0)
  describeErrors.mockRestore()
})
