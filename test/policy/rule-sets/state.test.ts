/**
 * What is harmless once can be harmful twice: our rules under an agent that remembers. And what a
 * refusal says.
 */
import { beforeAll, describe, expect, it } from 'vitest'
import {
  APP_DIGEST,
  APP_IMAGE,
  added,
  appRequest,
  asFromKata43,
  changed,
  type Fields,
  mount,
  PATH,
  SIDE_IMAGE,
  samplePolicyData,
  sandboxRequest,
} from './agent-requests.ts'
import { underCrioAs } from './rules-crio-cases.ts'
import { type Agent, loadAgent } from './rules-engine.ts'

const BOOT = { storages: [], sandbox_pidns: false, guest_hook_path: '', kernel_modules: [] }
const APP_ID = '11'.repeat(32)

/** The app's request under another id. */
const withId = (request: Fields, id: string): Fields =>
  JSON.parse(JSON.stringify(request).replaceAll(APP_ID, id))

function sideRequest(): Fields {
  const renamed: Fields = JSON.parse(
    JSON.stringify(appRequest())
      .replaceAll(APP_IMAGE, SIDE_IMAGE)
      .replaceAll('container-name":"app"', 'container-name":"side"')
      .replaceAll('container-name\\":\\"app\\"', 'container-name\\":\\"side\\"'),
  )
  const process = {
    ...{ Args: ['/side'], Env: [PATH], Cwd: '/', Terminal: false, NoNewPrivileges: false },
    ...{ User: { UID: 0, GID: 0, AdditionalGids: [0] }, Capabilities: {} },
  }
  const kernel = Object(renamed.OCI).Mounts.slice(0, 6)
  const small = changed(changed(renamed, ['OCI', 'Process'], process), ['OCI', 'Mounts'], kernel)
  const storages = Array.isArray(small.storages) ? small.storages.slice(0, 1) : []
  return changed(changed(small, ['storages'], storages), ['OCI', 'Root', 'Readonly'], true)
}

describe('an agent with policy state', () => {
  let agent: Agent
  let boot: Awaited<ReturnType<typeof loadAgent>>
  beforeAll(async () => {
    boot = await loadAgent()
  })
  const restart = () => {
    agent = boot(samplePolicyData())
  }
  const create = (request: Fields) => agent.ask('CreateContainerRequest', request)
  const start = (id: string) => agent.ask('StartContainerRequest', { container_id: id })
  const remove = (id: string) => agent.ask('RemoveContainerRequest', { container_id: id })

  it('allows one sandbox, and only before any container is created', () => {
    restart()
    expect(agent.ask('CreateSandboxRequest', BOOT)).toBe(true)
    expect(agent.ask('CreateSandboxRequest', BOOT)).toBe(false)
    restart()
    expect(create(sandboxRequest())).toBe(true)
    expect(agent.ask('CreateSandboxRequest', BOOT)).toBe(false)
  })

  it('requires the same volume source in every container', () => {
    restart()
    const moved = (id: string): Fields =>
      JSON.parse(JSON.stringify(withId(appRequest(), id)).replaceAll(/2{64}\/rootfs/g, 'x/rootfs'))
    expect(create(appRequest())).toBe(true)
    expect(agent.reason(moved('33'))).toBe('container app is not as released: volumes')
    restart()
    expect([create(moved('33')), create(moved('44'))]).toEqual([true, true])
  })

  it('denies the reuse of a container id, even after removal', () => {
    restart()
    expect(create(sideRequest())).toBe(true)
    expect(create(appRequest())).toBe(false)
    expect(agent.reason(appRequest())).toBe('container app is not as released: id')
    expect(create(withId(appRequest(), '33'.repeat(32)))).toBe(true)
    remove(APP_ID)
    expect(create(appRequest())).toBe(false)
  })

  it('starts a second instance of a container only after the first is removed', () => {
    restart()
    const second = '33'.repeat(32)
    create(appRequest())
    create(withId(appRequest(), second))
    expect(start(APP_ID)).toBe(true)
    expect(start(second)).toBe(false)
    expect(remove(APP_ID)).toBe(true)
    expect(start(second)).toBe(true)
    expect(start('44'.repeat(32))).toBe(false)
  })

  it('runs no init container after the main ones have begun, but a sidecar', async () => {
    for (const [stage, expected] of [
      ['init', false],
      ['sidecar', true],
    ] as const) {
      const [app, side] = Object(samplePolicyData().containers)
      const containers = [
        { ...app, stage: 'main' },
        { ...side, stage },
      ]
      agent = boot({ ...samplePolicyData(), containers })
      const second = '33'.repeat(32)
      create(withId(appRequest(), second))
      create(sideRequest())
      expect([start(APP_ID), remove(APP_ID), start(second)]).toEqual([true, true, true])
      create(withId(sideRequest(), '44'.repeat(32)))
      expect(start('44'.repeat(32))).toBe(expected)
    }
  })

  it('gives no container the files that were copied for another', () => {
    restart()
    const second = '33'.repeat(32)
    const copies = (id: string) => `containers/${id}-`
    const request: Fields = JSON.parse(
      JSON.stringify(withId(appRequest(), second)).replaceAll(copies(second), copies(APP_ID)),
    )
    expect(create(request)).toBe(true)
    expect(create(appRequest())).toBe(false)
  })

  it('denies the agent’s own folder names as container ids', () => {
    for (const id of ['image', 'sandbox', 'shared']) {
      restart()
      expect(create(withId(appRequest(), id))).toBe(false)
    }
  })
})

describe.each(['4.1', '4.3'] as const)('the order of containers under Kata %s', (kata) => {
  const [app, side] = Object(samplePolicyData().containers)
  const containers = [
    { ...app, stage: 'main' },
    { ...side, stage: 'init' },
  ]
  async function bootPod() {
    const agent = (await loadAgent())({ ...samplePolicyData(), containers, image_swap: true }, kata)
    const form = (request: Fields, id: string) =>
      kata === '4.3' ? asFromKata43(withId(request, id)) : withId(request, id)
    return {
      run: (request: Fields, id: string) =>
        agent.ask('CreateContainerRequest', form(request, id)) &&
        agent.ask('StartContainerRequest', { container_id: id }),
      failCreate: (request: Fields, id: string) =>
        agent.fail('CreateContainerRequest', form(request, id)),
      start: (id: string) => agent.ask('StartContainerRequest', { container_id: id }),
      remove: (id: string) => agent.ask('RemoveContainerRequest', { container_id: id }),
    }
  }

  it('starts no main container until the init containers are removed, and none of them later', async () => {
    const { run, remove } = await bootPod()
    expect([run(sideRequest(), 'a'), run(appRequest(), 'b')]).toEqual([true, false])
    expect([remove('a'), run(appRequest(), 'c')]).toEqual([true, true])
    expect([remove('c'), run(sideRequest(), 'd')]).toEqual([true, false])
  })

  it('runs one instance at a time', async () => {
    const { run, remove } = await bootPod()
    expect([run(appRequest(), 'a'), run(appRequest(), 'b')]).toEqual([true, false])
    expect([remove('a'), run(appRequest(), 'c')]).toEqual([true, true])
  })

  it('retries after a failed create, which the runtime may or may not remove', async () => {
    const { run, failCreate, remove } = await bootPod()
    expect([failCreate(appRequest(), 'a'), failCreate(appRequest(), 'b')]).toEqual([true, true])
    expect([remove('b'), remove('unknown'), run(appRequest(), 'c')]).toEqual([true, true, true])
  })

  it('starts no container that was not created', async () => {
    expect((await bootPod()).start('a')).toBe(false)
  })
})

describe('from Kata 4.3, where a failed create leaves its id and its image to the next', () => {
  const [app, side] = Object(samplePolicyData().containers)
  const boot = async (changes = {}) =>
    (await loadAgent())({ ...samplePolicyData(), ...changes }, '4.3')
  const request = asFromKata43(appRequest())

  it('a pod with two images starts only if the release accepts the swap', async () => {
    const agent = await boot()
    expect(agent.ask('CreateContainerRequest', request)).toBe(false)
    expect(agent.reason(request)).toContain('several images (see --allow-image-swap)')
    expect((await boot({ image_swap: true })).ask('CreateContainerRequest', request)).toBe(true)
  })

  it('two containers of one image start', async () => {
    const agent = await boot({ containers: [app, { ...side, image_digest: APP_DIGEST }] })
    expect(agent.ask('CreateContainerRequest', request)).toBe(true)
  })

  it('the older form creates a container on another image, but runs nothing in it', async () => {
    const agent = await boot({ containers: [{ ...app, exec: [['ping']] }, side] })
    expect(agent.fail('CreateContainerRequest', sideRequest())).toBe(true)
    expect(agent.ask('CreateContainerRequest', appRequest())).toBe(true)
    const process = { ...Object(appRequest().OCI).Process, Args: ['ping'], Capabilities: null }
    const exec = { container_id: APP_ID, process }
    expect(agent.ask('ExecProcessRequest', exec)).toBe(false)
    expect(agent.reason(exec)).toBe('container app is not as released: started')
    expect(() => agent.ask('StartContainerRequest', { container_id: APP_ID })).toThrow('shuts down')
  })

  it('the image and the pause container are still checked', async () => {
    const agent = await boot({ image_swap: true })
    const other = JSON.parse(JSON.stringify(request).replaceAll(APP_IMAGE, SIDE_IMAGE))
    expect(agent.reason(other)).toContain('image')
    expect(agent.ask('CreateContainerRequest', other)).toBe(false)
    const sandbox = asFromKata43(sandboxRequest())
    const pulled = changed(sandbox, ['storages', 0, 'source'], 'registry.k8s.io/pause:3.10')
    expect(agent.reason(pulled)).toBe('container POD is not as released: pause image')
    expect(agent.ask('CreateContainerRequest', sandbox)).toBe(true)
  })
})

const POINT = '/run/kata-containers/sandbox/storage/'

/** An emptyDir as Kata 3.28 and later bring it to confidential guests. */
function disk(source: string, mountPoint: string): Fields {
  return {
    driver: 'scsi',
    driver_options: ['encryption_key=ephemeral', 'create_filesystem'],
    fs_group: null,
    fstype: 'ext4',
    mount_point: `${POINT}${mountPoint}`,
    options: [],
    shared: true,
    source,
  }
}

describe('two volumes on disks', () => {
  const volumes = ['data', 'plugins']
  const data = {
    ...samplePolicyData(),
    containers: [
      {
        ...Object(samplePolicyData().containers)[0],
        mounts: volumes.map((volume) => ({
          destination: `/${volume}`,
          kind: 'scratch',
          volume,
          read_only: false,
        })),
      },
    ],
  }

  /** @param places Source and mount point of each volume. */
  function request(id: string, ...places: readonly (readonly [string, string])[]): Fields {
    const plain = changed(appRequest(), ['storages'], Object(appRequest().storages).slice(0, 1))
    const mounts = Object(plain.OCI).Mounts.slice(0, 10)
    return places.reduce(
      (made, [source, point], index) =>
        added(
          added(made, ['storages'], disk(source, point)),
          ['OCI', 'Mounts'],
          mount(`/${volumes[index]}`, `${POINT}${point}`, 'bind', ['rbind', 'rprivate', 'rw']),
        ),
      withId(changed(plain, ['OCI', 'Mounts'], mounts), id),
    )
  }
  const [FIRST, SECOND] = ['55'.repeat(32), '66'.repeat(32)]

  it.each<[string, boolean, Fields]>([
    ['the same disks', true, request(SECOND, ['0:0', 'MDow'], ['0:1', 'MDox'])],
    ['disks that changed places', false, request(SECOND, ['0:1', 'MDox'], ['0:0', 'MDow'])],
    ['a new disk for one', false, request(SECOND, ['0:0', 'MDow'], ['0:2', 'MDoy'])],
    ['one disk at another place', false, request(SECOND, ['0:0', 'MDoy'], ['0:1', 'MDox'])],
  ])('a container restart with %s is allowed: %s', async (_, expected, again) => {
    const agent = (await loadAgent())(data)
    const first = request(FIRST, ['0:0', 'MDow'], ['0:1', 'MDox'])
    expect(agent.ask('CreateContainerRequest', first)).toBe(true)
    expect(agent.ask('CreateContainerRequest', again)).toBe(expected)
  })

  it('never share a disk', async () => {
    const agent = (await loadAgent())(data)
    const one = request(FIRST, ['0:0', 'MDow'], ['0:0', 'MDow'])
    const twoPoints = request(FIRST, ['0:0', 'MDow'], ['0:0', 'MDox'])
    for (const shared of [one, twoPoints])
      expect(agent.ask('CreateContainerRequest', shared)).toBe(false)
  })
})

describe('the reason of a refusal', () => {
  const ENV = ['OCI', 'Process', 'Env']
  it.each<[string, Fields, string]>([
    ['a command', changed(appRequest(), ['OCI', 'Process', 'Args'], ['sh']), 'command'],
    [
      'a variable, without its value',
      added(appRequest(), ENV, 'TOKEN=s3cret'),
      'environment, variable TOKEN',
    ],
    [
      'a variable that is missing',
      changed(appRequest(), ENV, [PATH]),
      'environment, missing variable MODE',
    ],
    [
      'a mount',
      added(appRequest(), ['OCI', 'Mounts'], mount('/x', '/y', 'bind', [])),
      'mount /x, mounts',
    ],
    [
      'the name of the image that CRI-O chose',
      underCrioAs('docker.io/acme/app:1.2'),
      'image, image docker.io/acme/app:1.2',
    ],
  ])('names %s', async (_, request, expected) => {
    const agent = (await loadAgent())(samplePolicyData())
    expect(agent.reason(request)).toBe(`container app is not as released: ${expected}`)
  })
})
