import { existsSync, statSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { describeHealth } from '../../../helper/doctor/helper.ts'
import { healthResponse } from '../../../helper/schemas.ts'
import { startHelper } from '../../../helper/socket/serve.ts'
import { createVolumeKeyApp, requestVolumeAccess } from '../../../helper/volume/keys.ts'
import { identityOf, initdataToml, makeCluster, makeHelper, singleOperatorToml } from '../kit.ts'
import { inProcess } from '../socket/in-process.ts'
import { FIXTURE } from './disk-image.ts'

const cluster = makeCluster(1)
const TABLE = '\n[volume]\nname = "data"\nmounts = [{ container = 0, path = "/data" }]\n'
const appKey = Buffer.from(FIXTURE.appKey, 'hex')

/** Nothing listens at the Attestation Agent's socket, so this helper gets no key. */
async function start(table: string, hasFlag: boolean): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-volume-'))
  const [initdata, volumeSocket] = [join(folder, 'initdata'), join(folder, 'volume.sock')]
  const urls = { kmsUrl: 'http://127.0.0.1:1', aaUrl: `unix://${folder}/absent` }
  await writeFile(initdata, initdataToml(singleOperatorToml({ ...urls, cluster }) + table))
  const helper = await startHelper({
    initdataPaths: [initdata],
    socketPath: join(folder, 'eigenx.sock'),
    volumeSocket: hasFlag ? volumeSocket : undefined,
    version: '0',
    log: () => {},
  })
  onTestFinished(() => helper.stop().then(() => rm(folder, { recursive: true })))
  return volumeSocket
}

describe('the volume’s socket', () => {
  it('exists only in a pod with a volume, and only for a guest’s own helper', async () => {
    expect(existsSync(await start('', true))).toBe(false)
    expect(existsSync(await start(TABLE, false))).toBe(false)
  })

  it('the volume’s socket has mode 0600', async () => {
    expect(statSync(await start(TABLE, true)).mode & 0o777).toBe(0o600)
  })

  it('gives `helper volume` the keys in their order, and no error text that could hold one', async () => {
    const config = { name: FIXTURE.name, uid: 0, gid: 0, create: false, mounts: [] }
    const keys = new Map([
      [5, cluster.appKey],
      [0, appKey],
    ])
    const get = vi.fn(async () => identityOf({ ...cluster, generation: 5, keys }))
    const app = inProcess(createVolumeKeyApp(config, { get }))
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-volume-'))
    const path = join(folder, 'volume.sock')
    const server = createServer(async ({ url = '', method = '' }, response) => {
      const own = await app.request(url, { method })
      response.writeHead(own.status).end(await own.text())
    }).listen(path)
    onTestFinished(() => rm(folder, { recursive: true }).then(() => void server.close()))
    const access = await requestVolumeAccess(path)
    expect([access.config, ...access.keys.keys()]).toEqual([config, 5, 0])
    expect(access.keys.get(0)).toEqual(Buffer.from(FIXTURE.volumeKey, 'hex'))
    get.mockRejectedValueOnce(new Error(FIXTURE.appKey))
    await expect(requestVolumeAccess(path)).rejects.toThrow(/^INTERNAL$/)
  })

  it('gives the configured volume’s key of each generation, the active one first', async () => {
    const config = { name: FIXTURE.name, uid: 0, gid: 0, create: true, mounts: [] }
    const keys = new Map([
      [5, cluster.appKey],
      [0, appKey],
    ])
    const identity = identityOf({ ...cluster, generation: 5, keys })
    const app = inProcess(createVolumeKeyApp(config, { get: async () => identity }))
    const response = await app.request('/?name=other', { method: 'POST', body: '{"name":"other"}' })
    expect(await response.json()).toEqual({
      config,
      keys: [
        [5, expect.not.stringMatching(FIXTURE.volumeKey)],
        [0, FIXTURE.volumeKey],
      ],
    })
    // A URL alone, as in an SSRF bug, gets nothing.
    expect((await app.request('/')).status).toBe(404)
    expect((await app.request('/other', { method: 'POST' })).status).toBe(404)
  })
})

describe('the app’s API', () => {
  it('derives other keys from the volume’s name', async () => {
    const { app } = makeHelper(identityOf({ ...cluster, appKey }))
    const requests = {
      GetStorageKey: { name: FIXTURE.name },
      GetKey: { path: FIXTURE.name, algorithm: 'raw' },
    }
    for (const [route, body] of Object.entries(requests)) {
      const headers = { 'eigenx-request': 'true' }
      const response = await app.request(`/${route}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
      expect(response.status).toBe(200)
      expect(await response.text()).not.toContain(FIXTURE.volumeKey)
    }
  })

  it('/health shows how full the volume is, and the doctor repeats a warning', async () => {
    const volume = {
      state: 'open',
      usedBytes: 95 << 20,
      totalBytes: 100 << 20,
      warning: 'Grow it.',
    } as const
    const { app } = makeHelper(identityOf({ ...cluster, appKey }), { volumeStatus: () => volume })
    const health = healthResponse.parse(await (await app.request('/health')).json())
    expect(health.volume).toEqual(volume)
    expect(describeHealth(health)).toContainEqual({
      subject: 'volume',
      state: 'warn',
      text: 'it is mounted: 95.0 MiB of 100.0 MiB used (95%)',
      hint: 'Grow it.',
    })
  })

  it('/health shows a refused volume, and the doctor reports it as a fault', async () => {
    const volume = { state: 'refused', code: 'not-blank', message: 'why', hint: 'remedy' } as const
    const { app } = makeHelper(identityOf({ ...cluster, appKey }), { volumeStatus: () => volume })
    const health = healthResponse.parse(await (await app.request('/health')).json())
    expect(health.volume).toEqual(volume)
    expect(describeHealth(health)).toContainEqual({
      subject: 'volume',
      state: 'bad',
      text: 'not-blank: why',
      hint: 'remedy',
    })
  })
})
