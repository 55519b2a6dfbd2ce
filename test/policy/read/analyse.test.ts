import { createHash } from 'node:crypto'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { JsonObject } from '../../../policy/json.ts'
import { explainAnalysis } from '../../../policy/judge/explain.ts'
import { analysePolicy } from '../../../policy/read/analyse.ts'
import { joinPolicy, splitPolicy } from '../../../policy/read/rego.ts'
import type { KnownRuleSet } from '../../../policy/types.ts'
import { APP_DIGEST } from '../rule-sets/agent-requests.ts'
import { ourPolicy } from '../samples.ts'

/**
 * The smallest data half in genpolicy's shape; the rules before it are unknown, so only the data is
 * of interest.
 */
function kataData(container: JsonObject = {}, top: JsonObject = {}): JsonObject {
  return {
    containers: [
      {
        OCI: {
          Process: { Args: ['/app'], Env: ['A=1'], Capabilities: null },
          Mounts: [],
          Annotations: {
            'io.kubernetes.cri.container-type': 'container',
            'io.kubernetes.cri.image-name': `ghcr.io/acme/app:1@${APP_DIGEST}`,
          },
        },
        storages: [],
        exec_commands: [],
        ...container,
      },
    ],
    common: {},
    request_defaults: { ReadStreamRequest: false },
    ...top,
  }
}

function codes(data: JsonObject, severity = 'refuse'): string[] {
  const found = analysePolicy(joinPolicy('package agent_policy', data)).findings
  return found
    .filter((item) => item.severity === severity && item.code !== 'RULES_UNKNOWN')
    .map((item) => item.code)
}

function oci(changes: JsonObject, annotations: JsonObject = {}): JsonObject {
  return {
    OCI: {
      Process: { Args: ['/app'], Env: [], Capabilities: null },
      Mounts: [],
      Annotations: { 'io.kubernetes.cri.container-type': 'container', ...annotations },
      ...changes,
    },
  }
}

const numbered = (count: number) => Array.from({ length: count }, (_, index) => `k${index}`)
const request = (name: string, value: JsonObject[string]) =>
  kataData({}, { request_defaults: { ReadStreamRequest: false, [name]: value } })
const process = (changes: JsonObject) =>
  kataData(oci({ Process: { Args: ['/app'], Env: [], ...changes } }))
const mounts = (destination: string, source: string, type = 'bind') =>
  kataData(oci({ Mounts: [{ destination, source, type_: type, options: [] }] }))

const env = (...patterns: string[]) =>
  request('CreateContainerRequest', { allow_env_regex: patterns })

describe('where the host may have a sealed value opened', () => {
  const local = '/$(sandbox-id)/rootfs/local/data$'
  it.each<[string, JsonObject, boolean]>([
    ['the name of the pod, as genpolicy ships it', env('^HOSTNAME=$(dns_label)$'), true],
    ['the name of the pod with any sign', env('^HOSTNAME=\\S+$'), true],
    ['the name of the pod without dots', env('^HOSTNAME=[a-z0-9-]+$'), false],
    ['an address', env('^$(svc_name)_SERVICE_HOST=$(ipv4_a)$'), false],
    [
      'a name that is fixed',
      env('^AZURE_AUTHORITY_HOST=https://login\\.microsoftonline\\.com/$'),
      false,
    ],
    ['the name of the node', process({ Env: ['NODE=$(node-name)'] }), true],
    ['the address of the pod', process({ Env: ['IP=$(pod-ip)'] }), false],
    ['a volume in the shared folder', mounts('/data', `^$(cpath)${local}`, 'local'), true],
    ['a volume in memory', mounts('/data', '^/run/kata-containers/sandbox/ephemeral/x$'), false],
  ])('%s', (_, data, found) => {
    expect(codes(data, 'info').includes('OTHERS_MAY_SEAL')).toBe(found)
  })
})

describe('policy_data as genpolicy writes it', () => {
  it('is read container by container', () => {
    const analysis = analysePolicy(joinPolicy('package agent_policy', kataData()))
    expect(codes(kataData())).toEqual([])
    expect(analysis.containers).toEqual([
      {
        path: 'policy.rego#policy_data.containers[0]',
        isSandbox: false,
        image: { reference: `ghcr.io/acme/app:1@${APP_DIGEST}`, digest: APP_DIGEST },
        layerRoots: [],
        args: ['/app'],
        argsExact: true,
        env: ['A=1'],
        execCommands: [],
      },
    ])
  })

  it.each<[string, JsonObject, string[]]>([
    [
      'commands for every container',
      request('ExecProcessRequest', { commands: ['sh'], regex: [] }),
      ['EXEC_ALLOWED'],
    ],
    [
      'commands under their newer name',
      request('ExecProcessRequest', { allowed_commands: [['sh']], regex: [] }),
      ['EXEC_ALLOWED'],
    ],
    [
      'commands by pattern',
      request('ExecProcessRequest', { commands: [], regex: ['.*'] }),
      ['EXEC_ALLOWED'],
    ],
    [
      'commands under an unknown name',
      request('ExecProcessRequest', { more: ['sh'] }),
      ['POLICY_KEY_UNKNOWN'],
    ],
    ['exec without a condition', request('ExecProcessRequest', true), ['HOST_POWER']],
    ['a replaced policy', request('SetPolicyRequest', true), ['HOST_POWER']],
    ['writing to standard input', request('WriteStreamRequest', true), ['HOST_POWER']],
    ['copying anywhere', request('CopyFileRequest', ['.*']), ['COPY_FILES_ANYWHERE']],
    [
      'copying anywhere beside the known place',
      request('CopyFileRequest', ['$(sfprefix)', '^/']),
      ['COPY_FILES_ANYWHERE'],
    ],
    [
      'copying into the root file systems',
      request('CopyFileRequest', ['^$(cpath)/']),
      ['COPY_FILES_ANYWHERE'],
    ],
    [
      'any environment',
      request('CreateContainerRequest', { allow_env_regex: ['^.*$'] }),
      ['ENV_PATTERN_OPEN'],
    ],
    [
      'an environment pattern with more behind',
      request('CreateContainerRequest', {
        allow_env_regex: ['^HOSTNAME=$(dns_label)$|^LD_PRELOAD='],
      }),
      ['ENV_PATTERN_OPEN'],
    ],
    ['an unknown request', request('NewRequest', true), ['POLICY_KEY_UNKNOWN']],
    ['details of an unknown request', request('NewRequest', {}), ['POLICY_KEY_UNKNOWN']],
    ...['WriteStreamRequest', 'ReadStreamRequest', 'StatsContainerRequest'].map(
      (name): [string, JsonObject, string[]] => [
        `${name} switched by a word`,
        request(name, 'yes'),
        ['POLICY_KEY_UNKNOWN'],
      ],
    ),
    ...[
      'AddSwapRequest',
      'UpdateEphemeralMountsRequest',
      'CreateContainerRequest',
      'CopyFileRequest',
    ].map((name): [string, JsonObject, string[]] => [name, request(name, true), ['HOST_POWER']]),
    ['routes without a list', request('UpdateRoutesRequest', true), ['POLICY_KEY_UNKNOWN']],
    [
      'commands that are no list',
      request('ExecProcessRequest', { commands: 'sh' }),
      ['POLICY_DATA_MALFORMED'],
    ],
    ['commands without a name', request('ExecProcessRequest', ['sh']), ['POLICY_KEY_UNKNOWN']],
    ['files by name', request('CopyFileRequest', { a: 1 }), ['POLICY_KEY_UNKNOWN']],
    [
      'more about the environment',
      request('CreateContainerRequest', { allow_env_regex_map: {}, more: [] }),
      ['POLICY_KEY_UNKNOWN'],
    ],
    ['no requests', kataData({}, { request_defaults: null }), ['POLICY_DATA_MALFORMED']],
    ['no patterns', kataData({}, { common: null }), ['POLICY_DATA_MALFORMED']],
    [
      'more about the sandbox',
      kataData({}, { sandbox: { storages: [], more: 1 } }),
      ['POLICY_KEY_UNKNOWN'],
    ],
    ['a working directory of the host', process({ Cwd: '/run/x' }), ['WORKING_DIRECTORY']],
    [
      'an image that is no text',
      kataData(oci({}, { 'io.kubernetes.cri.image-name': 1 })),
      ['POLICY_DATA_MALFORMED'],
    ],
    ['no process', kataData(oci({ Process: null })), ['POLICY_DATA_MALFORMED']],
    ['no annotations', kataData(oci({ Annotations: null })), ['POLICY_DATA_MALFORMED']],
    ['credentials elsewhere', mounts('/usr/bin', '$(sfprefix)tokens$'), ['HOST_FILES']],
    ['shared memory elsewhere', mounts('/usr', '/run/kata-containers/sandbox/shm'), ['HOST_FILES']],
    ['a share in a place of the kernel', mounts('/proc/x', 'x', 'virtiofs'), ['HOST_FILES']],
    ['exec in one container', kataData({ exec_commands: ['sh'] }), ['EXEC_ALLOWED']],
    [
      'exec in one container, as lists',
      kataData({ exec_commands: [['sh', '-c', 'env']] }),
      ['EXEC_ALLOWED'],
    ],
    ['a host mount over the binary', mounts('/usr/bin', '$(sfprefix)bin$'), ['HOST_FILES']],
    ['another source for the hosts file', mounts('/etc/hosts', '$(sfprefix).*'), ['HOST_FILES']],
    ['another source for shared memory', mounts('/dev/shm', '/'), ['HOST_FILES']],
    ['a kernel file system in the wrong place', mounts('/usr', 'tmpfs', 'tmpfs'), ['HOST_FILES']],
    [
      'a storage of the host',
      kataData({ storages: [{ driver: 'smb', options: [] }] }),
      ['STORAGE_UNCHECKED'],
    ],
    [
      'a pull as storage',
      kataData({ storages: [{ driver: 'image_guest_pull', options: [] }] }),
      ['STORAGE_UNCHECKED'],
    ],
    [
      'a block device that is no layer',
      kataData({ storages: [{ driver: 'blk', fstype: 'ext4', options: [] }] }),
      ['STORAGE_UNCHECKED'],
    ],
    [
      'an overlay without roots',
      kataData({
        storages: [{ driver: 'overlayfs', fstype: 'fuse3.kata-overlay', options: ['a', 'b'] }],
      }),
      ['POLICY_DATA_MALFORMED', 'POLICY_DATA_MALFORMED', 'ROOT_NOT_OF_LAYERS'],
    ],
    [
      'a reference that is none',
      kataData(oci({}, { 'io.kubernetes.cri.image-name': 'A B' })),
      ['IMAGE_REFERENCE_INVALID'],
    ],
    [
      'a container of unknown type',
      kataData(oci({}, { 'io.kubernetes.cri.container-type': 'other' })),
      ['CONTAINER_TYPE_UNKNOWN'],
    ],
    [
      'a container without OCI',
      kataData({ OCI: null }),
      ['POLICY_DATA_MALFORMED', 'POLICY_DATA_MALFORMED', 'POLICY_DATA_MALFORMED'],
    ],
    ['an unknown key of a container', kataData({ more: 1 }), ['POLICY_KEY_UNKNOWN']],
    ['an unknown top-level key', kataData({}, { more: {} }), ['POLICY_KEY_UNKNOWN']],
    ['no containers', kataData({}, { containers: null }), ['POLICY_DATA_MALFORMED']],
    [
      'too many containers',
      kataData({}, { containers: Array.from({ length: 65 }, () => ({})) }),
      ['POLICY_DATA_MALFORMED'],
    ],
    [
      'a sandbox storage of the host',
      kataData({}, { sandbox: { storages: [{ driver: 'virtio-fs', source: 'x' }] } }),
      ['SANDBOX_STORAGE'],
    ],
    ['arguments that are no strings', process({ Args: [1] }), ['POLICY_DATA_MALFORMED']],
  ])('refuses %s', (_, data, expected) => {
    expect(codes(data)).toEqual(expected)
  })

  it.each<[string, JsonObject, string[]]>([
    ...['proc', 'tmpfs', 'devpts', 'mqueue', 'sysfs', 'cgroup', 'cgroup2'].map(
      (type): [string, JsonObject, string[]] => [type, mounts('/sys/x', type, type), []],
    ),
    ['shared memory', mounts('/dev/shm', '/run/kata-containers/sandbox/shm'), []],
    ['the hosts file', mounts('/etc/hosts', '$(sfprefix)hosts$'), []],
    ['tokens', mounts('/var/run/secrets/azure/tokens', '$(sfprefix)tokens$'), []],
    [
      'memory of the guest',
      mounts('/data', '^/run/kata-containers/sandbox/ephemeral/x$'),
      ['SCRATCH_MOUNT'],
    ],
    ['its own directory', process({ Cwd: '/srv' }), ['WORKING_DIRECTORY']],
    ...['CloseStdinRequest', 'TtyWinResizeRequest', 'StatsContainerRequest'].map(
      (name): [string, JsonObject, string[]] => [name, request(name, true), []],
    ),
    ...['UpdateRoutesRequest', 'UpdateInterfaceRequest', 'AddARPNeighborsRequest'].map(
      (name): [string, JsonObject, string[]] => [name, request(name, {}), []],
    ),
    ['files that it mounts', request('CopyFileRequest', ['$(sfprefix)']), ['COPY_FILES']],
    ['no commands', request('ExecProcessRequest', { commands: [], regex: [] }), []],
    ['no variables', request('CreateContainerRequest', {}), []],
    ['known variables', env('^TERM=xterm$'), ['ENV_PATTERN']],
    ['output', request('ReadStreamRequest', true), []],
    [
      'what later versions write',
      kataData(
        { devices: [], sandbox_pidns: false, runtime_anno_patterns: {} },
        { devices: {}, cluster_config: {} },
      ),
      [],
    ],
  ])('takes %s', (_, data, expected) => {
    expect(codes(data)).toEqual([])
    expect(codes(data, 'info')).toEqual(expected)
  })

  it('argsExact is false if the host fills in any argument, including the first', () => {
    const exact = (...Args: string[]) =>
      analysePolicy(joinPolicy('x', process({ Args }))).containers[0]?.argsExact
    expect([exact('$(node-name)', 'a'), exact('a', '$(node-name)'), exact('a')]).toEqual([
      false,
      false,
      true,
    ])
  })

  it.each<[string, JsonObject, string]>([
    ['a macro in an argument', process({ Args: ['$(node-name)'] }), 'ARGS_NOT_EXACT'],
    [
      'strong capabilities',
      process({ Capabilities: { Bounding: ['$(privileged_caps)'] } }),
      'CONTAINER_PRIVILEGED',
    ],
    ['a terminal', process({ Terminal: true }), 'TERMINAL'],
  ])('warns of %s', (_, data, code) => {
    expect(codes(data, 'warn')).toContain(code)
  })

  it.each([true, undefined, 'false', 0])(
    'treats logs as readable if ReadStreamRequest is %j instead of false',
    (value) => {
      const data = kataData(
        {},
        { request_defaults: value === undefined ? {} : { ReadStreamRequest: value } },
      )
      expect(analysePolicy(joinPolicy('x', data)).logsReadable).toBe(true)
      expect(analysePolicy(joinPolicy('x', kataData())).logsReadable).toBe(false)
    },
  )

  it('tells the sandbox by its annotation, not by its command', () => {
    const pause = { Args: ['/pause'], Env: [] }
    const named = kataData(oci({ Process: pause }))
    const typed = kataData(
      oci({ Process: pause }, { 'io.kubernetes.cri.container-type': 'sandbox' }),
    )
    expect(analysePolicy(joinPolicy('x', named)).containers[0]?.isSandbox).toBe(false)
    expect(analysePolicy(joinPolicy('x', typed)).containers[0]?.isSandbox).toBe(true)
    expect(codes(typed)).toEqual([])
  })
})

describe('the rules half', () => {
  const find =
    (changes: Partial<KnownRuleSet>) =>
    (sha256: string): KnownRuleSet => ({
      sha256,
      name: 'rules',
      version: '1',
      pinsImage: 'digest',
      pinsCommand: true,
      pinsEnv: true,
      shape: 'kata',
      reviewed: true,
      ...changes,
    })
  const judge = (changes: Partial<KnownRuleSet>, common: JsonObject = {}) =>
    analysePolicy(joinPolicy('x', kataData({}, { common })), find(changes)).findings.map(
      ({ severity, code }) => `${severity} ${code}`,
    )

  it('accepts a known rule set unless it is withdrawn, unreviewed or pins no image', () => {
    expect(judge({})).toEqual(['info RULES_KNOWN'])
    expect(judge({ withdrawn: 'It has a hole.' })).toEqual(['refuse RULES_WITHDRAWN'])
    expect(judge({ pinsImage: false })).toEqual(['refuse IMAGE_NOT_PINNED'])
    expect(judge({ pinsImage: false, reviewed: false })).toEqual(['refuse RULES_UNREVIEWED'])
  })

  it('requires the rule set’s original common patterns, in any key order', () => {
    const canonical = '{"a":[1,"x",null],"b":{"c":true,"d":2}}'
    const commonSha256 = createHash('sha256').update(canonical).digest('hex')
    const same = { b: { d: 2, c: true }, a: [1, 'x', null] }
    expect(judge({ commonSha256 }, same)).toEqual(['info RULES_KNOWN'])
    expect(judge({ commonSha256 }, { ...same, a: [1, 'x'] })).toEqual([
      'info RULES_KNOWN',
      'refuse POLICY_COMMON_CHANGED',
    ])
  })

  it.each([
    [
      'refuse',
      [
        ...['AllowRequestsFailingPolicy', 'CopyFileRequest', 'CreateContainerRequest'],
        ...['ExecProcessRequest', 'PullImageRequest', 'SetPolicyRequest', 'WriteStreamRequest'],
        ...['AddSwapRequest', 'UpdateEphemeralMountsRequest', 'MemHotplugByProbeRequest'],
      ],
    ],
    [
      'warn',
      [
        ...['CreateSandboxRequest', 'ReadStreamRequest', 'UpdateInterfaceRequest'],
        ...['UpdateRoutesRequest', 'SetGuestDateTimeRequest', 'ReseedRandomDevRequest'],
        'AddARPNeighborsRequest',
      ],
    ],
    [undefined, ['StatsContainerRequest']],
  ])('requests that are allowed by default give a HOST_POWER severity of %s', (severity, names) => {
    for (const name of names)
      for (const text of [`x\ndefault ${name} := true`, `x\n  default ${name} = true`]) {
        const power = (rego: string) =>
          analysePolicy(rego).findings.find(({ code }) => code === 'HOST_POWER')
        expect(power(text)?.severity).toBe(severity)
        expect(power(joinPolicy(text, kataData()))?.severity).toBe(severity)
        if (severity !== undefined) expect(power(text)?.path).toBe('policy.rego#line 2')
        expect(power(text.replace('true', 'false'))).toBeUndefined()
      }
  })

  it('splits a policy at the last line that begins with policy_data', () => {
    const data = '{"format":1}'
    const split = (rego: string) => {
      const parts = splitPolicy(rego)
      return parts && [parts.rules, parts.data.ok]
    }
    expect(split(`policy_data := ${data}`)).toEqual(['', true])
    expect(split(`\npolicy_data := ${data}`)).toEqual(['', true])
    expect(split(`policy_data := {}\npolicy_data := ${data}`)).toEqual(['policy_data := {}', true])
    expect(split(`x policy_data := ${data}`)).toBeUndefined()
    expect(split('x\npolicy_data := []')).toEqual(['x', false])
    expect(split('x\npolicy_data := {')).toEqual(['x', false])
  })

  it('is read with its data up to 4 MiB', () => {
    const codesOf = (length: number) =>
      analysePolicy(joinPolicy('x', kataData()).padEnd(length), find({})).findings.map(
        ({ code }) => code,
      )
    expect(codesOf(4 * 1024 * 1024)).toEqual(['RULES_KNOWN'])
    expect(codesOf(4 * 1024 * 1024 + 1)).toEqual(['POLICY_TOO_LARGE'])
  })

  it('reports the offset of a JSON error in policy_data', () => {
    const [found] = analysePolicy('x\npolicy_data := {"a": !}', find({})).findings.slice(-1)
    expect(found?.message).toMatch(/at offset 23\.$/)
  })

  it('treats logs as readable without policy_data or request_defaults', () => {
    expect(analysePolicy('x').logsReadable).toBe(true)
    const none = kataData({}, { request_defaults: null })
    expect(analysePolicy(joinPolicy('x', none)).logsReadable).toBe(true)
  })

  it('accepts a policy with 64 containers', () => {
    const [container = {}] = kataData().containers as JsonObject[]
    expect(codes(kataData({}, { containers: Array(64).fill(container) }))).toEqual([])
  })
})

describe('any text', () => {
  it('arbitrary text yields findings, never an exception', () => {
    const piece = fc.oneof(
      fc.string(),
      fc.constantFrom(
        '\npolicy_data := ',
        'policy_data := {}',
        '{"containers":[',
        '{"format":1}',
        ourPolicy(),
      ),
    )
    fc.assert(
      fc.property(fc.array(piece, { maxLength: 6 }), (pieces) => {
        const analysis = analysePolicy(pieces.join(''))
        if (pieces.join('').trimEnd() !== ourPolicy().trimEnd())
          expect(analysis.findings.some((found) => found.severity === 'refuse')).toBe(true)
      }),
      { numRuns: 300 },
    )
  })

  it('arbitrary JSON in policy_data yields an explanation, never an exception', () => {
    const shapes = fc.constantFrom<JsonObject>({}, { format: 'x' }, kataData())
    fc.assert(
      fc.property(
        shapes,
        fc.jsonValue({ maxDepth: 4 }),
        fc.constantFrom('containers', 'common', 'request_defaults', 'sandbox', 'env_patterns'),
        (shape, value, key) => {
          const rego = `x\npolicy_data := ${JSON.stringify({ ...shape, [key]: value })}`
          const analysis = analysePolicy(rego)
          expect(explainAnalysis(analysis, analysis.findings).length).toBeGreaterThan(0)
        },
      ),
      { numRuns: 500 },
    )
  })

  it.each<[string, string]>([
    [
      'unknown keys',
      joinPolicy('x', kataData({}, Object.fromEntries(numbered(5000).map((key) => [key, 1])))),
    ],
    ['malformed mounts', joinPolicy('x', kataData(oci({ Mounts: numbered(4000).map(() => 1) })))],
    ['powers', `${'default ExecProcessRequest := true\n'.repeat(5000)}policy_data := {}`],
    [
      'sets of capabilities with endless names',
      joinPolicy('x', process({ Capabilities: { ['x'.repeat(1_000_000)]: 1 } })),
    ],
  ])('findings stay bounded with thousands of %s', (_, rego) => {
    const { findings } = analysePolicy(rego)
    expect(findings.length).toBeLessThan(100)
    expect(JSON.stringify(findings).length).toBeLessThan(20_000)
    expect(findings.some((found) => found.severity === 'refuse')).toBe(true)
  })

  it('counts the findings that it leaves out, by their own code and severity', () => {
    const keys = Object.fromEntries(numbered(100).map((key) => [key, 1]))
    const found = analysePolicy(joinPolicy('x', kataData({}, keys))).findings
    const unknown = found.filter((item) => item.code === 'POLICY_KEY_UNKNOWN')
    expect(unknown).toHaveLength(33)
    expect(unknown.at(-1)).toEqual({
      code: 'POLICY_KEY_UNKNOWN',
      severity: 'refuse',
      path: 'policy.rego#policy_data["k32"]',
      message: '68 more of this kind, from here on.',
    })
  })

  it.each([
    [true, 'may'],
    [false, 'cannot'],
  ])('says whether the host reads the output: %s', (ReadStreamRequest, word) => {
    const analysis = analysePolicy(ourPolicy({ request_defaults: { ReadStreamRequest } }))
    expect(explainAnalysis(analysis, []).at(-1)).toContain(`${word} read the output`)
  })

  it('is shown without control characters and cut', () => {
    const evil = `\u001b[31m\u202e${'x'.repeat(5000)}`
    const analysis = analysePolicy(joinPolicy('x', kataData({ exec_commands: [evil] })))
    const lines = explainAnalysis(analysis, analysis.findings)
    expect(lines.join('')).not.toMatch(/\p{Cc}|\u202e/u)
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThan(400)
  })
})
