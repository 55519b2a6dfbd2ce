/** What the rules leave to the host, and within which bounds. */
import { beforeAll, describe, expect, it } from 'vitest'
import type { JsonObject } from '../../../policy/json.ts'
import {
  added,
  appRequest,
  changed,
  type Fields,
  type Json,
  mount,
  PATH,
  samplePolicyData,
  sharedFile,
} from './agent-requests.ts'
import { type Agent, loadAgent } from './rules-engine.ts'

const APP = appRequest()
const ID = String(APP.container_id)
const MOUNTS: Fields[] = Object(APP.OCI).Mounts
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'
const [LISTED] = Object(samplePolicyData().containers)

let boot: (data: JsonObject) => Agent
beforeAll(async () => {
  boot = await loadAgent()
})
const agentFor = (changes: JsonObject = {}): Agent =>
  boot({ ...samplePolicyData(), containers: [{ ...LISTED, ...changes }] })
/** The checks that a request fails. */
function failures(request: Fields, changes?: JsonObject): string {
  const agent = agentFor(changes)
  const reason = agent.reason(request).replace('container app is not as released: ', '')
  expect(agent.ask('CreateContainerRequest', request)).toBe(reason === '')
  return reason
}
const withMounts = (mounts: Fields[]): Fields => changed(APP, ['OCI', 'Mounts'], mounts)

describe('mounts', () => {
  it.each(['/data', '/config', '/proc', '/dev', '/dev/shm', '/sys'])(
    'denies a container without the mount %s',
    (path) => {
      const request = withMounts(MOUNTS.filter(({ destination }) => destination !== path))
      expect(failures(request)).toContain(`missing mount ${path}, required mounts`)
    },
  )

  it('may lack the token and the volumes of an image', () => {
    const optional = [
      { destination: ACCOUNT, kind: 'files', read_only: true },
      { destination: '/cache', kind: 'image_volume', read_only: false },
    ]
    expect(failures(APP, { mounts: [...LISTED.mounts, ...optional] })).toBe('')
  })

  it('do not hide one another by their order', () => {
    const inner = mount('/data/app.conf', sharedFile('app.conf'), 'bind', ['rbind', 'ro'])
    const listed = { destination: '/data/app.conf', kind: 'file', read_only: true }
    const changes = { mounts: [...LISTED.mounts, listed] }
    expect(failures(withMounts([...MOUNTS, inner]), changes)).toBe('')
    expect(failures(withMounts([inner, ...MOUNTS]), changes)).toContain('missing mount /data/app')
  })

  it('a single-file mount cannot become a folder or a symlink', () => {
    const agent = agentFor({ mounts: [{ destination: '/a.conf', kind: 'file', read_only: true }] })
    const path = sharedFile('a.conf')
    const copies: Fields[] = [
      { path, file_mode: 0o100644 },
      { path, file_mode: 0o40755 },
      { path, file_mode: 0o120777, symlink_target: '..data' },
      { path: `${path}/inside`, file_mode: 0o100644 },
    ]
    const answers = copies.map((request) => agent.ask('CopyFileRequest', request))
    expect(answers).toEqual([true, false, false, false])
  })

  it.each(['/dev', '/dev/tpm0', '/tpm'])('never show a device of the guest at %s', (path) => {
    const bound = mount(path, path === '/dev' ? path : '/dev/tpm0', 'bind', ['rbind'])
    const others = MOUNTS.filter(({ destination }) => destination !== path)
    expect(failures(withMounts([bound, ...others]))).toContain(`mount ${path}, mounts`)
  })
})

it.each<[string, number, string]>([
  ['RLIMIT_NOFILE', 1024, ''],
  ['RLIMIT_NOFILE', 1_048_576, ''],
  ['RLIMIT_NPROC', 1_048_576, ''],
  ['RLIMIT_MEMLOCK', 2 ** 53 - 1, ''],
  ['RLIMIT_NOFILE', 3, 'rlimits'],
  ['RLIMIT_NPROC', 1, 'rlimits'],
  ['RLIMIT_FSIZE', 4096, 'rlimits'],
  ['RLIMIT_STACK', 65_536, 'rlimits'],
  ['RLIMIT_CORE', 2 ** 40, 'rlimits'],
])('%s of %d fails "%s"', (Type, Soft, expected) => {
  const request = changed(APP, ['OCI', 'Process', 'Rlimits'], [{ Type, Soft, Hard: Soft }])
  expect(failures(request)).toBe(expected)
})

it.each([
  ['', ''],
  ['/k8s.io/ID', ''],
  ['/kubelet/kubepods/burstable/pod1-2/crio-ID', ''],
  ['kubepods-besteffort-pod1_2.slice:cri-containerd:ID', ''],
  ['kubepods-pod1_2.slice:crio:ID', ''],
  ['/', 'cgroup'],
  ['/kubepods/pod1/other', 'cgroup'],
  ['/kubepods/pod1/otherID', 'cgroup'],
  ['/system.slice/eigenx-helper.service', 'cgroup'],
  ['/system.slice/eigenx-helper.service/ID', 'cgroup'],
  ['/kubepods/../ID', 'cgroup'],
  ['system.slice:kata-agent:other', 'cgroup'],
])('the cgroup path "%s" fails "%s"', (path, expected) => {
  const request = changed(APP, ['OCI', 'Linux', 'CgroupsPath'], path.replace('ID', ID))
  expect(failures(request)).toBe(expected)
})

describe('a boot value', () => {
  const listed = (shape: string): JsonObject => ({
    args: ['sh', '-c', 'app --at=$(V) $(V)'],
    env: [PATH, 'URL=http://$(V):80'],
    open_env: ['V'],
    boot_values: { V: shape },
  })
  const request = (value: string, variables = [`V=${value}`]): Fields =>
    changed(
      changed(APP, ['OCI', 'Process', 'Args'], ['sh', '-c', `app --at=${value} ${value}`]),
      ['OCI', 'Process', 'Env'],
      [PATH, `URL=http://${value}:80`, ...variables],
    )

  it.each<[string, string[], string[]]>([
    [
      'ip',
      ['10.0.3.7', 'fd00:10::5', '::1'],
      ['', 'dd', '10.0.0', 'a.b.c.d', '1.1.1.1;id', '::1\n'],
    ],
    ['label', ['web-0', '7f9'], ['', '-rf', 'a.b', '..', 'a/b', 'a b', 'A', 'a'.repeat(64)]],
    ['domain', ['ip-10-0-0-1.ec2.internal'], ['..', 'a..b', '.a', 'a/b', 'sealed.x']],
    ['number', ['0', '134217728'], ['', '-1', '1e9']],
  ])('has the shape %s', (shape, good, bad) => {
    for (const value of good) expect(failures(request(value), listed(shape))).toBe('')
    for (const value of bad) expect(failures(request(value), listed(shape))).not.toBe('')
  })

  it('is the same everywhere, and is never left unfilled', () => {
    const ip = listed('ip')
    expect(failures(request('10.0.0.1', ['V=10.0.0.2']), ip)).toContain('command')
    expect(failures(request('10.0.0.1', ['V=10.0.0.1', 'V=x']), ip)).toBe(
      'environment, repeated variable V',
    )
    expect(failures(request('$(V)', []), ip)).toBe('boot values, variable V')
  })
})

describe('a variable that the cluster fills and nothing refers to', () => {
  const ENV = ['OCI', 'Process', 'Env']
  const listed = (shape: string) => ({ open_env: ['V'], env_shapes: { V: shape } })

  it.each<[string, string[], string[]]>([
    ['ip', ['10.0.3.7'], ['--inspect', '/etc/hosts']],
    ['ips', ['10.0.3.7', '10.0.3.7,fd00::7', '::1'], ['', 'add', ',', '-1.1', '1.1/x']],
    ['domain', ['web-0', 'web.v1-0'], ['../proc/self/environ', '-rf', '..', 'a'.repeat(254)]],
    ['label_value', ['', 'Web_1.x'], ['-x', '..', 'a/b', 'sealed.x']],
  ])('has the shape %s', (shape, good, bad) => {
    const check = (value: string) => failures(added(APP, ENV, `V=${value}`), listed(shape))
    for (const value of good) expect(check(value)).toBe('')
    for (const value of bad) expect(check(value)).toMatch(/, variable V$/)
  })

  it('cannot be left out', () => {
    expect(failures(APP, listed('ip'))).toBe('boot values, variable V')
  })
})

it('a value that is composed of boot values never begins with "sealed."', () => {
  const listed = {
    env: ['PEER=$(POD).$(NODE)', 'KEY=sealed.x.y.z'],
    open_env: ['NODE', 'POD'],
    boot_values: { POD: 'label', NODE: 'domain' },
  }
  const request = (pod: string) => {
    const env = [`POD=${pod}`, 'NODE=a.b.c', `PEER=${pod}.a.b.c`, 'KEY=sealed.x.y.z']
    return changed(APP, ['OCI', 'Process', 'Env'], env)
  }
  expect(failures(request('web-0'), listed)).toBe('')
  expect(failures(request('sealed'), listed)).toBe('environment, variable PEER')
})

it.each([
  ['MaskedPaths', '/proc/interrupts', ''],
  ['MaskedPaths', '/sys/devices/system/cpu/cpu0/thermal_throttle', ''],
  ['ReadonlyPaths', '/proc/sysrq-trigger', ''],
  ['MaskedPaths', '/proc/self/root/dev/urandom', 'hidden paths'],
  ['MaskedPaths', '/proc//self/root/etc/passwd', 'hidden paths'],
  ['MaskedPaths', '/proc/1/root/data', 'hidden paths'],
  ['MaskedPaths', '/proc/self', 'hidden paths'],
  ['MaskedPaths', '/proc/sys', 'hidden paths'],
  ['ReadonlyPaths', '/proc/thread-self/cwd/data', 'hidden paths'],
])('%s with %s fails "%s"', (list, path, expected) => {
  expect(failures(added(APP, ['OCI', 'Linux', list], path))).toBe(expected)
})

it.each([
  [-1, ''],
  [0, ''],
  [1024, ''],
  [1, 'pids'],
  [1023, 'pids'],
])('a PID limit of %d fails "%s"', (Limit, expected) => {
  expect(failures(changed(APP, ['OCI', 'Linux', 'Resources', 'Pids'], { Limit }))).toBe(expected)
})

it('route_localnet is denied even where the data lists it', () => {
  const sysctls = { 'net.ipv4.conf.all.route_localnet': '1' }
  const agent = boot({ ...samplePolicyData(), sysctls })
  const request = changed(APP, ['OCI', 'Linux', 'Sysctl'], sysctls)
  expect(agent.ask('CreateContainerRequest', request)).toBe(false)
  expect(agent.reason(request)).toContain('sysctl net.ipv4.conf.all.route_localnet')
})

it('a file of a volume may have any name, and a denied copy names its path', () => {
  const copy = (path: string) => ({ path, file_mode: 0o100644 })
  const agent = agentFor()
  for (const name of ['user@example.com.pub', 'a b/ü+x', '..a'])
    expect(agent.ask('CopyFileRequest', copy(`${sharedFile('config')}/${name}`))).toBe(true)
  for (const name of ['../x', 'a//b', './a'])
    expect(agent.ask('CopyFileRequest', copy(`${sharedFile('config')}/${name}`))).toBe(false)
  expect(agent.reason(copy('/etc/passwd'))).toBe('the release admits no such file: /etc/passwd')
})

describe('an exec request', () => {
  const process = { ...Object(APP.OCI).Process, Args: ['ping', '-q'], Capabilities: null }
  const EXEC: Fields = { container_id: ID, exec_id: 'x', string_user: null, process }
  function answer(request: Fields, changes: JsonObject = { exec: [['ping', '-q']] }): boolean {
    const agent = agentFor(changes)
    expect(agent.ask('CreateContainerRequest', APP)).toBe(true)
    return agent.ask('ExecProcessRequest', request)
  }

  it('runs a listed command, and none by default', () => {
    expect([answer(EXEC), answer(EXEC, {})]).toEqual([true, false])
  })

  it.each<[string[], Json]>([
    [['container_id'], 'other'],
    [['stdin_port'], 5],
    [['string_user'], { uid: '0' }],
    [['process', 'Args'], ['ping']],
    [['process', 'Args'], LISTED.args],
    [['process', 'Env'], [PATH]],
    [['process', 'Cwd'], '/data'],
    [['process', 'Terminal'], true],
    [['process', 'User', 'UID'], 0],
    [['process', 'User', 'AdditionalGids'], [0]],
    [['process', 'Capabilities'], { Effective: ['CAP_SYS_ADMIN'] }],
    [['process', 'Rlimits'], [{ Type: 'RLIMIT_FSIZE', Soft: 0, Hard: 0 }]],
  ])('is denied with %j = %j', (path, value) => {
    expect(answer(changed(EXEC, path, value))).toBe(false)
  })

  it('takes no further variable', () => {
    expect(answer(added(EXEC, ['process', 'Env'], 'LD_PRELOAD=/data/x'))).toBe(false)
  })
})
