import { afterAll, expect, test } from 'vitest'
import { sourceRow } from '../../../toolkit/inspect/source.ts'
import { createProvenanceReader } from '../../../toolkit/oci/referrers.ts'
import { listen } from '../../helper/kit.ts'
import { digestOf, says } from './kit.ts'
import { BUNDLE_TYPE, REPOSITORY, startReferrersRegistry } from './sigstore-kit.ts'

const EMPTY = 'application/vnd.oci.empty.v1+json'
const registry = await startReferrersRegistry()
const { store, resources } = registry
afterAll(registry.stop)

const digest = digestOf(1)
const provenance = { name: 'provenance' }
const manifestOf = (blob: object, fields: object = { artifactType: BUNDLE_TYPE }) =>
  store('manifests', { layers: [{ digest: store('blobs', blob) }], ...fields })
const good = { digest: manifestOf(provenance), artifactType: EMPTY }

/** @param api - What the referrers API responds. */
function read(manifests: unknown[], api: number | string = 404) {
  resources.set(`referrers/${digest}`, api)
  resources.set(`manifests/${digest.replace(':', '-')}`, JSON.stringify({ manifests }))
  return createProvenanceReader()({ domain: new URL(registry.url).host, path: 'app', digest })
}

test.each([EMPTY, undefined, null, ''])(
  'a referrer with the artifactType %j is classified by its manifest',
  async (artifactType) => {
    const annotations = { 'dev.sigstore.bundle.predicateType': 'https://spdx.dev/Document' }
    const entries = [
      manifestOf({ name: 'other artifact' }, { artifactType: 'application/spdx+json' }),
      manifestOf({ name: 'other predicate' }, { artifactType: BUNDLE_TYPE, annotations }),
      good.digest,
    ].map((one) => ({ digest: one, artifactType }))
    expect(await read(entries)).toEqual({ bundles: [provenance] })
  },
)

test.each([400, 405, 406, '{"manifests":[]}', '<html>'])(
  'the fallback tag is read if the referrers API responds with %s',
  async (api) => expect(await read([good], api)).toEqual({ bundles: [provenance] }),
)

test('a denied request is reported, and not taken for a missing API', async () => {
  expect(await read([good], 403)).toEqual({ bundles: [], fault: expect.stringContaining('403') })
})

test('a deleted, malformed or unreadable referrer does not hide the others', async () => {
  expect(await read([{ digest: digestOf(2) }, { digest: 'x' }, 7, good])).toEqual({
    bundles: [provenance],
  })
  resources.set(`manifests/${digestOf(3)}`, 403)
  expect(await read([{ digest: digestOf(3) }, good])).toEqual({
    bundles: [provenance],
    fault: expect.stringContaining('403'),
  })
})

test('at most 32 referrers and 8 bundles are read, those with the type of a bundle first', async () => {
  const fault = expect.stringContaining('--bundle')
  const deleted = Array(32).fill({ digest: digestOf(2) })
  expect(await read([...deleted, good])).toEqual({ bundles: [], fault })
  const typed = Array(9).fill({ ...good, artifactType: BUNDLE_TYPE })
  expect(await read([...deleted, ...typed])).toEqual({ bundles: Array(8).fill(provenance), fault })
})

const checkImages = async (url: string, length: number) => {
  const images = Array.from({ length }, (_, at) => `${new URL(url).host}/app@${digestOf(at)}`)
  return (await sourceRow(images, true, { repositories: [] })).row
}

test('a registry gets at most 8 requests at a time', async () => {
  let [open, most] = [0, 0]
  const server = await listen((_, response) => {
    most = Math.max(most, ++open)
    setTimeout(() => {
      open--
      response.writeHead(404).end()
    }, 5)
  })
  const row = await checkImages(server.url, 24).finally(server.stop)
  expect(row).toMatchObject(says('unknown', '21 more images'))
  expect(most).toBeLessThanOrEqual(8)
})

test('a registry that never responded is not tried for each image', async () => {
  const server = await listen(({ socket }) => socket.end('not HTTP\r\n\r\n'))
  const row = await checkImages(server.url, 100).finally(server.stop)
  expect(row).toMatchObject(says('unknown', '97 more images'))
  expect(server.requests()).toBeLessThan(100)
})

test('an image of a registry that refuses connections does not fail, and stays reviewable', async () => {
  const stopped = await startReferrersRegistry()
  await stopped.stop()
  const images = [`${stopped.name}@${digest}`]
  const check = (...repositories: string[]) =>
    sourceRow(images, true, { repositories }, new Set(images))
  expect((await check(REPOSITORY)).row).toMatchObject({
    ...says('unknown', 'cannot be reached'),
    required: true,
  })
  expect(await check()).toMatchObject({ unattested: images, outages: new Map() })
})
