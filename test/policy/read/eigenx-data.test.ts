import { describe, expect, it } from 'vitest'
import type { JsonObject } from '../../../policy/json.ts'
import { readEigenxData } from '../../../policy/read/eigenx-data.ts'
import { APP_DIGEST } from '../rule-sets/agent-requests.ts'

const APP: JsonObject = {
  name: 'app',
  stage: 'main',
  image: `ghcr.io/acme/app:1@${APP_DIGEST}`,
  image_digest: APP_DIGEST,
  args: ['/app'],
  env: ['A=1'],
  open_env: [],
  cwd: '/',
  user: { uid: 0, gid: 1000, additional_gids: [0] },
  capabilities: ['CAP_CHOWN'],
  no_new_privileges: true,
  readonly_root: false,
  mounts: [],
}
const POD: JsonObject = {
  format: 'eigenx-tee/policy/1',
  containers: [APP],
  env_patterns: [],
  sysctls: {},
  shared_scratch: false,
  request_defaults: { ReadStreamRequest: false },
}

const read = (changes: JsonObject) => readEigenxData({ ...POD, ...changes })
const found = (changes: JsonObject) =>
  read(changes).findings.map(
    ({ severity, code, path }) =>
      `${severity} ${code} ${path.replace('policy.rego#policy_data', '')}`,
  )
const inApp = (changes: JsonObject) =>
  found({ containers: [{ ...APP, ...changes }] }).map((item) => item.replace('.containers[0]', ''))
const BAD = 'refuse POLICY_DATA_MALFORMED'
const UNKNOWN = 'refuse POLICY_KEY_UNKNOWN'

describe("the data half of this project's own rules", () => {
  it('is read container by container', () => {
    expect(read({})).toEqual({
      containers: [
        {
          path: 'policy.rego#policy_data.containers[0]',
          isSandbox: false,
          image: { reference: APP.image, digest: APP_DIGEST },
          layerRoots: [],
          args: ['/app'],
          argsExact: true,
          env: ['A=1'],
          execCommands: [],
        },
      ],
      logsReadable: false,
      findings: [],
    })
  })

  it.each<[string, JsonObject, string[]]>([
    ['an unknown key', { more: 1 }, [`${UNKNOWN} ["more"]`]],
    ['another format', { format: 'eigenx-tee/policy/2' }, [`${BAD} .format`]],
    ['containers that are no list', { containers: {} }, [`${BAD} .containers`]],
    ['a container that is none', { containers: ['app'] }, [`${BAD} .containers[0]`]],
    [
      'each kind of variables that the control plane adds',
      { env_patterns: ['hostname', 'kubernetes_links', 'service_links'] },
      Array(3).fill('info ENV_PATTERN .env_patterns'),
    ],
    ['another kind of variables', { env_patterns: ['any'] }, [`${BAD} .env_patterns`]],
    ['no kinds of variables', { env_patterns: null }, [`${BAD} .env_patterns`]],
    [
      'settings of one pod',
      { sysctls: { 'net.core.somaxconn': '1', 'kernel.shmmax': '1', 'fs.mqueue.msg_max': '1' } },
      Array(3).fill('info SYSCTL .sysctls'),
    ],
    [
      'a setting that opens the loopback ports',
      { sysctls: { 'net.ipv4/conf/all/route_localnet': '1' } },
      ['refuse SYSCTL .sysctls'],
    ],
    ['images that may be swapped', { image_swap: true }, ['refuse IMAGE_SWAP .image_swap']],
    ['a swap as a text', { image_swap: 'true' }, [`${BAD} .image_swap`]],
    ['a setting of the guest', { sysctls: { 'kernel.core_pattern': '|/x' } }, [`${BAD} .sysctls`]],
    ['a setting that is a number', { sysctls: { 'net.core.somaxconn': 1 } }, [`${BAD} .sysctls`]],
    ['settings that are no object', { sysctls: [] }, [`${BAD} .sysctls`]],
    ['shared volumes', { shared_scratch: true }, ['info OTHERS_MAY_SEAL .shared_scratch']],
    ['shared volumes as a text', { shared_scratch: 'no' }, [`${BAD} .shared_scratch`]],
    [
      'another request',
      { request_defaults: { ReadStreamRequest: false, ExecProcessRequest: true } },
      [`${UNKNOWN} .request_defaults["ExecProcessRequest"]`],
    ],
    ['no requests', { request_defaults: null }, [`${BAD} .request_defaults`]],
  ])('reports %s', (_, changes, expected) => {
    expect(found(changes)).toEqual(expected)
  })

  it('may leave out what it does not need', () => {
    const { sysctls: _, ...pod } = POD
    const { stage: _stage, open_env: _open, ...app } = APP
    expect(readEigenxData({ ...pod, containers: [app] }).findings).toEqual([])
  })

  it('hides the output of the containers only where it says so', () => {
    const logs = (ReadStreamRequest: JsonObject[string]) =>
      read({ request_defaults: { ReadStreamRequest } }).logsReadable
    expect([false, true, 'false', null].map(logs)).toEqual([false, true, true, true])
    expect(read({ request_defaults: null }).logsReadable).toBe(true)
    expect(found({ request_defaults: { ReadStreamRequest: 0 } })).toEqual([
      `${BAD} .request_defaults.ReadStreamRequest`,
    ])
  })
})

describe('a container', () => {
  const other = `sha256:${'0'.repeat(64)}`
  const mount = (changes: JsonObject) => ({
    mounts: [
      { destination: '/data', kind: 'scratch', volume: 'data', read_only: false, ...changes },
    ],
  })
  const SCRATCH = 'info SCRATCH_MOUNT .mounts[0]'

  it.each<[string, JsonObject, string[]]>([
    ['an unknown key', { more: 1 }, [`${UNKNOWN} ["more"]`]],
    ['a name that is none', { name: 1 }, [`${BAD} .name`]],
    ['each stage before the main one', { stage: 'init' }, []],
    ['a sidecar', { stage: 'sidecar' }, []],
    ['another stage', { stage: 'last' }, [`${BAD} .stage`]],
    ['no image', { image: null }, [`${BAD} .image`]],
    ['no digest', { image_digest: null }, [`${BAD} .image_digest`]],
    ['a digest that is none', { image_digest: 'sha256:00' }, [`${BAD} .image_digest`]],
    [
      'another digest than the name has',
      { image_digest: other },
      ['refuse IMAGE_CONTRADICTS .image'],
    ],
    ['arguments that are no list', { args: '/app' }, [`${BAD} .args`]],
    ['variables that are no texts', { env: [1] }, [`${BAD} .env`]],
    ['variables that the host fills in', { open_env: ['POD_IP'] }, ['refuse ENV_OPEN .open_env']],
    ['open variables that are no list', { open_env: 'A' }, [`${BAD} .open_env`]],
    ['no directory', { cwd: null }, [`${BAD} .cwd`]],
    ['a user that is none', { user: 'root' }, [`${BAD} .user`]],
    [
      'more of its user',
      { user: { uid: 0, gid: 0, additional_gids: [], name: 'root' } },
      [`${UNKNOWN} .user["name"]`],
    ],
    ['a user by name', { user: { uid: 'root', gid: 0, additional_gids: [] } }, [`${BAD} .user`]],
    ['a negative group', { user: { uid: 0, gid: -1, additional_gids: [] } }, [`${BAD} .user`]],
    ['half a group', { user: { uid: 0, gid: 0, additional_gids: [1.5] } }, [`${BAD} .user`]],
    ['capabilities that are no list', { capabilities: null }, [`${BAD} .capabilities`]],
    ['no word about privileges', { no_new_privileges: null }, [`${BAD} .no_new_privileges`]],
    ['no word about its root', { readonly_root: 'yes' }, [`${BAD} .readonly_root`]],
    ['an empty volume', mount({}), [SCRATCH]],
    [
      'an empty volume without a name',
      mount({ volume: null }),
      [SCRATCH, `${BAD} .mounts[0].volume`],
    ],
    ['an empty volume elsewhere', mount({ volume: '../x' }), [SCRATCH, `${BAD} .mounts[0].volume`]],
    [
      'a volume of its image',
      { mounts: [{ destination: '/data', kind: 'image_volume', read_only: true }] },
      [SCRATCH],
    ],
    [
      'a volume of its image with a name',
      mount({ kind: 'image_volume' }),
      [`${UNKNOWN} .mounts[0]["volume"]`, SCRATCH],
    ],
    [
      'files of the host',
      { mounts: [{ destination: '/usr/bin', kind: 'files', read_only: true }] },
      ['refuse HOST_FILES .mounts[0]'],
    ],
    [
      'credentials of its service account',
      {
        mounts: [
          {
            destination: '/var/run/secrets/kubernetes.io/serviceaccount',
            kind: 'files',
            read_only: true,
          },
        ],
      },
      ['info HOST_FILES .mounts[0]'],
    ],
    [
      'a mount of another kind',
      { mounts: [{ destination: '/', kind: 'disk', read_only: true }] },
      [`${BAD} .mounts[0].kind`],
    ],
    [
      'a mount that may be written or not',
      mount({ read_only: null }),
      [`${BAD} .mounts[0].read_only`, SCRATCH],
    ],
    [
      'a mount that is nowhere',
      mount({ destination: null }),
      [`${BAD} .mounts[0].destination`, SCRATCH],
    ],
    ['a mount that is none', { mounts: ['/'] }, [`${BAD} .mounts[0]`]],
    ['mounts that are no list', { mounts: null }, [`${BAD} .mounts`]],
  ])('gives the expected findings for a container with %s', (_, changes, expected) => {
    expect(inApp(changes)).toEqual(expected)
  })

  it.each([
    'CAP_SYS_ADMIN',
    'CAP_SYS_MODULE',
    'CAP_SYS_PTRACE',
    'CAP_SYS_RAWIO',
    'CAP_SYS_BOOT',
    'CAP_DAC_READ_SEARCH',
    'CAP_BPF',
    'CAP_PERFMON',
    'CAP_MAC_ADMIN',
    '$(privileged_caps)',
  ])('warns that a container with %s is privileged', (name) => {
    const { findings } = read({ containers: [{ ...APP, capabilities: ['CAP_CHOWN', name] }] })
    expect(findings).toMatchObject([{ severity: 'warn', code: 'CONTAINER_PRIVILEGED' }])
    expect(findings[0]?.message).toContain(`guest: ${name}.`)
  })

  it.each([
    ['SYS_ADMIN', true],
    ['CAP_CAP_BPF', true],
    ['"\\u0053YS_ADMIN"', true],
    ['CHOWN', false],
    ['$(default_caps)', false],
  ])('reads the capability %s as kata-agent does', (name, isPrivileged) => {
    const { findings } = read({ containers: [{ ...APP, capabilities: [name] }] })
    expect(findings.map(({ code }) => code)).toEqual(isPrivileged ? ['CONTAINER_PRIVILEGED'] : [])
  })

  it('may start in a directory of its image alone', () => {
    const severities = (cwd: string) => inApp({ cwd }).map((item) => item.split(' ')[0])
    for (const cwd of ['/srv', '/srv/app', '/running', '/.config/..x', '/srv/', '//srv', '/./srv'])
      expect(severities(cwd), cwd).toEqual(['info'])
    for (const cwd of [
      '',
      'srv',
      '/proc/',
      '//proc',
      '/srv/..',
      '/./proc',
      '/proc',
      '/proc/1/root',
      '/sys',
      '/dev/shm',
      '/run',
      '/var/run/secrets',
    ])
      expect(severities(cwd), cwd).toEqual(['refuse'])
  })
})

it.each<[JsonObject, string[]]>([
  [{ env_shapes: { A: 'ips' }, overridden_env: ['A=1', 'B='] }, []],
  [{ env_shapes: { A: 'any' } }, [`${BAD} .env_shapes`]],
  [{ overridden_env: ['A=sealed.x.y.z'] }, [`${BAD} .overridden_env`]],
  [{ overridden_env: 'A=1' }, [`${BAD} .overridden_env`]],
])('a container with %j gives %j', (changes, expected) => {
  expect(inApp(changes)).toEqual(expected)
})

it.each([
  ['/config/plugins', true],
  ['//config/./a/b/', true],
  ['/x/../config/a', true],
  ['/etc/hosts/data', true],
  ['/configs/plugins', false],
  ['/config/x/../../plugins', true],
])('a volume at %s lies in the host’s /config: %s', (destination, expected) => {
  const mounts = [
    { destination, kind: 'scratch', volume: 'v', read_only: false },
    { destination: '/config', kind: 'files', read_only: true },
  ]
  expect(inApp({ mounts }).includes('refuse VOLUME_IN_HOST_FOLDER .mounts[0]')).toBe(expected)
})
