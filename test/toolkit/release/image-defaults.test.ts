/** What the images of a Compose file decide, read from a registry: users, owners and HOSTNAME. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { type Headers, pack } from 'tar-stream'
import { afterAll, describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { readImage } from '../../../toolkit/oci/image.ts'
import { formatDeployment } from '../../../toolkit/release/prepare/deployment.ts'
import { createRegistry, REGISTRY } from '../../cluster/registry.ts'
import { app, convert } from '../compose/kit.ts'
import { checkout } from './kit.ts'

const { server, push: store } = createRegistry()
await once(server.listen(0, '127.0.0.1'), 'listening')
const domain = `127.0.0.1:${(server.address() as AddressInfo).port}`
afterAll(() => void server.close())

const folder = (name: string, uid: number): Headers => ({ name, uid, type: 'directory' })

async function push(config: object, ...layers: Headers[][]): Promise<string> {
  const archives = [[], ...layers].map((entries) => {
    const archive = pack()
    archive.entry({ name: 'etc/passwd' }, 'root:x:0:0::/:\napp:x:1000:1001::/:\n')
    for (const entry of entries) archive.entry(entry, '')
    archive.finalize()
    return buffer(archive)
  })
  const image = { config: { Cmd: ['/app'], ...config }, layers: await Promise.all(archives) }
  return store('app', image).replace(REGISTRY, domain)
}

const podOf = (image: string, keys = ''): string =>
  convert(app(keys).replace('app:1', image)).manifest

async function prepare(pod: string, strict = '0.9', settings = '') {
  const project = checkout({
    'pod.yaml': pod,
    'eigenx.release.toml': `strict = "${strict}"\n[prepare]\nruntime_class = "kata-remote"\n${settings}`,
  })
  const { code, text, said } = await project.prepare()
  expect(code, text + said).toBe(0)
  const { data } = parseInitdata(Buffer.from(project.files['release/initdata.toml'] ?? ''))
  const objects = parseAllDocuments(String(project.files['release/pod.yaml']))
  const { spec } = objects.map((one) => one.toJS()).find(({ kind }) => kind === 'Deployment')
  const containers: { securityContext?: object; env?: { name: string; value: string }[] }[] =
    spec.template.spec.containers
  return {
    said: text + said,
    volume: parseEigenxToml(data['eigenx.toml'] ?? '').volume,
    user: containers[0]?.securityContext,
    hostnames: containers.map(({ env }) => env?.findLast(({ name }) => name === 'HOSTNAME')?.value),
  }
}

describe('users', () => {
  it.each(['app', '"1000"'])('user: %s is looked up in an image with a tag', async (user) => {
    await push({})
    const found = await readImage({ domain, path: 'app' }, undefined, { layers: true })
    const images = { 'app:1': found?.config ?? {} }
    const { securityContext } = convert(app(`user: ${user}`), {}, { images }).container()
    expect(securityContext).toEqual({ runAsUser: 1000, runAsGroup: 1001 })
  })

  it.each([
    [1000, 1001],
    [5, 0],
  ])('user %i gets group %i from an image that is pushed after init', async (uid, gid) => {
    const { user } = await prepare(podOf(await push({}), `user: "${uid}"`))
    expect(user).toMatchObject({ runAsUser: uid, runAsGroup: gid })
  })
})

describe('a new folder of the volume', () => {
  const MOUNT = 'volumes: [/data/]'
  const link: Headers = { name: 'data', type: 'symlink', linkname: 'srv' }

  it.each<[string, Headers[][], number, boolean]>([
    ['an empty folder', [[folder('data', 7)]], 7, false],
    ['a changed owner', [[folder('data', 7)], [folder('data', 8)]], 8, false],
    ['a folder that a later layer implies', [[folder('data', 7)], [{ name: 'data/a' }]], 7, true],
    ['a deleted file', [[{ name: 'data/a' }], [{ name: 'data/.wh.a' }]], 0, false],
    ['a deleted folder', [[folder('data', 7)], [{ name: '.wh.data' }]], 0, false],
    ['a link', [[folder('srv', 7), link]], 7, false],
  ])('follows an image with %s', async (_, layers, uid, hasFiles) => {
    const { volume, said } = await prepare(podOf(await push({}, ...layers), MOUNT))
    expect(volume?.mounts).toMatchObject([{ uid }])
    expect(said.includes('VOLUME_HIDES_FILES')).toBe(hasFiles)
    expect(said).not.toContain('VOLUME_OWNER')
  })

  it('gets the image’s owner also if it is the whole volume', async () => {
    const image = await push({}, [folder('data', 7)])
    const pod = formatDeployment(image, [], { volume: { path: '/data', isBlock: false } })
    expect((await prepare(pod)).volume?.uid).toBe(7)
  })

  it('belongs to a container’s user other than root', async () => {
    const pod = podOf(await push({ User: 'app' }, [folder('data', 7)]), MOUNT)
    expect((await prepare(pod)).volume?.mounts).toMatchObject([{ uid: 1000 }])
  })

  it('stays root’s without strict 0.9, with a warning', async () => {
    const { volume, said } = await prepare(podOf(await push({}, [folder('data', 7)]), MOUNT), '0.8')
    expect(volume).toMatchObject({ uid: 0, mounts: [{ uid: 0 }] })
    expect(said).toContain('VOLUME_OWNER')
  })
})

describe('HOSTNAME', () => {
  const NODE = { Env: ['NODE_VERSION=22'] }

  it.each([
    [NODE, '', '0.0.0.0'],
    [{ Entrypoint: ['/nodejs/bin/node'] }, '', '0.0.0.0'],
    [{}, 'command: sh -c "cd web && npm start"', '0.0.0.0'],
    [NODE, 'environment: { HOSTNAME: own }', 'own'],
    [{ Env: [...NODE.Env, 'HOSTNAME=::'] }, '', undefined],
    [{ Cmd: ['node_exporter'] }, '', undefined],
  ])('of the image %j with %j is set to %s', async (config, keys, value) => {
    expect((await prepare(podOf(await push(config), keys))).hostnames).toEqual([value])
  })

  it('is set for an app of init --image only behind the HTTPS sidecar', async () => {
    const image = await push(NODE)
    const pod = formatDeployment(image, [], { ports: ['3000/tcp'] })
    const https = `guarded_start = true\ndeclared_ports_only = true\nhttps = "app.example.com"\nhttps_image = "${image}"`
    expect((await prepare(pod)).hostnames).toEqual([undefined])
    expect((await prepare(pod, '0.9', https)).hostnames).toEqual(['0.0.0.0', undefined])
  })

  it('stays unset without strict 0.9, with a warning', async () => {
    const { hostnames, said } = await prepare(podOf(await push(NODE)), '0.8')
    expect(hostnames).toEqual([undefined])
    expect(said).toContain('LISTEN_ADDRESS')
  })
})
