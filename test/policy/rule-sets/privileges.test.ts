/** Changes to recorded requests that would weaken a container, or move its data or its image. */
import { beforeAll, describe, expect, it } from 'vitest'
import { qualifyImage } from '../../../policy/image.ts'
import { readEigenxData } from '../../../policy/read/eigenx-data.ts'
import { createRequest, predictSpecs } from '../containerd-model.ts'
import { container, dataOf, podYaml, prepare } from '../prepare/kit.ts'
import { APP_DIGEST, added, changed, type Fields, type Json } from './agent-requests.ts'
import { RECORDED, recordedPolicyData } from './recorded-pods.ts'
import { loadAgent } from './rules-engine.ts'
import { underCrio } from './under-crio.ts'

let boot: Awaited<ReturnType<typeof loadAgent>>
beforeAll(async () => {
  boot = await loadAgent()
})

function recorded(name: string) {
  const [, line] = RECORDED.filter(({ recording, request }) => recording === name && request.OCI)
  const { pod, request } = line ?? expect.fail()
  const data = recordedPolicyData(pod)
  const mounts: Fields[] = Object(request.OCI).Mounts
  return {
    request,
    mountAt: (path: string) => ['OCI', 'Mounts', mounts.findIndex((m) => m.destination === path)],
    failures: (input: Fields) =>
      boot(data)
        .reason(input)
        .replace(/.*released: /, ''),
  }
}

describe('a container of an ordinary user', () => {
  const { request, failures } = recorded('go-local-uid')

  it.each(['Ambient', 'Inheritable'])('gets no released capability in the set %s', (set) => {
    const input = added(request, ['OCI', 'Process', 'Capabilities', set], 'CAP_SETUID')
    expect([failures(request), failures(input)]).toEqual(['', 'capabilities'])
  })
})

describe('a container with a disk and a memory volume', () => {
  const { request, mountAt, failures } = recorded('rs-enc-scratch')

  it.each([
    ['/dev', 'nodev'],
    ['/dev', 'mode=700'],
    ['/dev/pts', 'nodev'],
    ['/dev/shm', 'ro'],
    ['/proc', 'ro'],
    ['/sys', 'rw'],
    ['/sys/fs/cgroup', 'rw'],
    ['/mem', 'noexec'],
  ])('does not get %s with %s', (path, option) => {
    const input = added(request, [...mountAt(path), 'options'], option)
    expect(failures(input)).toBe(`mount ${path}, mounts`)
  })

  it('does not get /sys without ro', () => {
    const input = changed(request, [...mountAt('/sys'), 'options'], ['nosuid', 'noexec', 'nodev'])
    expect(failures(input)).toBe('mount /sys, mounts')
  })

  it.each([
    ['ReadonlyPaths', '/proc/sys'],
    ['ReadonlyPaths', '/proc/sysrq-trigger'],
    ['MaskedPaths', '/proc/kcore'],
  ])('denies a request whose %s omits %s', (list, path) => {
    const others = Object(request.OCI).Linux[list].filter((one: Json) => one !== path)
    expect(failures(changed(request, ['OCI', 'Linux', list], others))).toBe('kernel paths')
  })

  it('does not get the memory volume on a disk', () => {
    const storages: Fields[] = Object(request.storages)
    const mount_point = '/run/kata-containers/sandbox/storage/MDox'
    const disk = { ...storages.find(({ driver }) => driver === 'scsi'), source: '0:1', mount_point }
    const moved = [...storages.filter(({ driver }) => driver !== 'ephemeral'), disk]
    const input = changed(
      { ...request, storages: moved },
      [...mountAt('/mem'), 'source'],
      mount_point,
    )
    expect([failures(request), failures(input)]).toEqual(['', 'mount /mem, mounts'])
  })
})

describe.each([
  ['ghcr.io/acme/app', 'ghcr.io/acme/app'],
  ['localhost/app', 'localhost/app'],
  ['redis', 'docker.io/library/redis'],
  ['acme/app', 'docker.io/acme/app'],
  ['docker.io/redis', 'docker.io/library/redis'],
  ['index.docker.io/acme/app', 'docker.io/acme/app'],
])('the image %s', (written, full) => {
  const image = `${written}@${APP_DIGEST}`
  const release = prepare({
    podYaml: podYaml({}, [container({ image, command: ['/app'] })]),
    imageConfigs: { [image]: {} },
  })
  const data = dataOf(release.policyRego)
  const cluster = { podName: 'a', namespace: '', uid: '', nodeName: '', podIP: '', hostIP: '' }
  const [spec = expect.fail()] = predictSpecs(release.podYaml, () => ({}), {
    ...cluster,
    services: [],
  })

  it(`is pulled only under that name or as ${full}, whichever engine the host claims`, () => {
    const admits = (name: string) => {
      const request = createRequest({ ...spec, image: `${name}@${APP_DIGEST}` }, 'a1')
      return [request, underCrio('CreateContainerRequest', request)].map((input) =>
        boot(data).admits('CreateContainerRequest', input),
      )
    }
    expect([written, full].flatMap(admits)).toEqual([true, true, true, true])
    expect([`mirror.example/${written}`, `${full}x`].flatMap(admits)).not.toContain(true)
    expect(qualifyImage(image)).toBe(`${full}@${APP_DIGEST}`)
  })

  it('may not have another full name, or a volume another medium, in the data', () => {
    const [own] = Object(data).containers
    const mount = { destination: '/v', kind: 'scratch', volume: 'v', read_only: false, medium: '' }
    const other = { ...own, qualified_image: `mirror.example/x@${APP_DIGEST}`, mounts: [mount] }
    const malformed = (containers: Fields[]) =>
      readEigenxData({ ...data, containers })
        .findings.filter(({ code }) => /MALFORMED|UNKNOWN/.test(code))
        .map(({ path }) => path.split('.').at(-1))
    expect([malformed([own]), malformed([other])]).toEqual([[], ['qualified_image', 'medium']])
  })
})

it('the loopback device cannot be named with a NUL after its name', () => {
  const { pod, kind, request } =
    RECORDED.find((line) => line.kind === 'UpdateInterfaceRequest') ?? expect.fail()
  const agent = boot(recordedPolicyData(pod))
  const named = (name: string) => agent.admits(kind, changed(request, ['interface', 'name'], name))
  expect(['eth1', 'lo', 'lo\0'].map(named)).toEqual([true, false, false])
})
