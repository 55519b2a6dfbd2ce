/** A registry's failure neither accuses an app nor verifies it. */
import { afterAll, afterEach, describe, expect, test } from 'vitest'
import { parseImageReference } from '../../../policy/image.ts'
import type { ReadImageConfig } from '../../../toolkit/assessment/overrides.ts'
import { formatReport } from '../../../toolkit/inspect/text.ts'
import { readImage } from '../../../toolkit/oci/image.ts'
import { inspect, releaseOf, variables } from './apps.ts'
import { digestOf, says } from './kit.ts'
import { createSigstore, REPOSITORY, startReferrersRegistry } from './sigstore-kit.ts'
import { imageOf } from './workloads.ts'

const { root, attest } = await createSigstore()
const { name, store, attach, resources, stop } = await startReferrersRegistry()
afterAll(stop)

const config = store('blobs', { architecture: 'amd64', os: 'linux', config: { Cmd: ['/app'] } })
const APP = store('manifests', { config: { digest: config }, layers: [] })
const [DB, FORGED] = [digestOf(8), digestOf(9)]
const bundle = await attest(APP)
attach(APP, bundle)
const [forged, stray] = [await attest(FORGED, { 11: 'self-hosted' }), await attest(digestOf(6))]
attach(FORGED, forged)
const PROVENANCE = `blobs/${store('blobs', bundle)}`
const healthy = new Map(resources)
afterEach(() => {
  resources.clear()
  for (const entry of healthy) resources.set(...entry)
})

/** Adds a first referrer, which the registry does not deliver. */
function attachUnread(digest: string, response: number | string = 500): void {
  const index = JSON.parse(String(resources.get(`referrers/${digest}`)))
  index.manifests.unshift({ ...index.manifests[0], digest: digestOf(7) })
  resources
    .set(`referrers/${digest}`, JSON.stringify(index))
    .set(`manifests/${digestOf(7)}`, response)
}

function podOf(...digests: string[]) {
  const images = digests.map((digest) => `${name}@${digest}`)
  const imageConfigs = Object.fromEntries(images.map((image) => [image, { cmd: ['/app'] }]))
  return releaseOf(
    images.map((image) => ({ image })),
    {},
    { imageConfigs, guardedStart: true },
  )
}
const [HONEST, DISHONEST] = [podOf(APP, DB), podOf(APP, FORGED)]

describe.each([
  { strict: true, repositories: [REPOSITORY] },
  { strict: true, repositories: [] },
  { strict: false, repositories: [REPOSITORY] },
])('with %j', (flags) => {
  async function run(accepted: string[] = [], release = HONEST) {
    const { report, title, hashes } = await inspect([release], {
      ...{ ...flags, accepted, bundles: undefined, sigstoreRoot: root },
      readImageConfig: async (image) =>
        (await readImage(image, undefined, { layers: false }))?.config,
    })
    const source = report.rows.find((row) => row.name === 'Source')
    return { ...report, title, source, offered: hashes.filter((one) => !accepted.includes(one)) }
  }
  let first: ReturnType<typeof run> | undefined
  const accept = async () => {
    first ??= run()
    return (await first).offered
  }
  const unknown = (status: number) => ({
    ...{ title: 'Not fully verified', exitCode: 1, offered: [] },
    source: says('unknown', status === 0 ? 'cannot be reached' : `HTTP ${status}`),
  })

  test.each([
    ['the referrers', 429, `referrers/${APP}`],
    ['the referrers', 408, `referrers/${APP}`],
    ['the bundle', 503, PROVENANCE],
    ['the bundle', 0, PROVENANCE],
    ['the image’s configuration', 0, `blobs/${config}`],
    ['the image’s configuration', 520, `blobs/${config}`],
  ])('Source is unknown if the request for %s gets %i', async (_, status, resource) => {
    const accepted = await accept()
    resources.set(resource, status)
    const result = await run(accepted)
    expect(result).toMatchObject(unknown(status))
    expect(result.rows.filter((row) => row.needsReview)).toEqual([])
    expect(result.unattested?.join()).not.toContain(APP)
  })

  test('an image whose digest is already accepted needs no registry', async () => {
    const accepted = await accept()
    resources.set(`referrers/${DB}`, 429)
    expect(await run(accepted)).toMatchObject({ title: 'Verified', exitCode: 0 })
    expect(await run()).toMatchObject(unknown(429))
  })

  test('an image of a private registry can be reviewed', async () => {
    const offered = await accept()
    resources.set(`referrers/${DB}`, 403)
    expect(await run()).toMatchObject({ title: 'Needs review', offered })
  })

  test('another image’s failure wins', async () => {
    resources.set(`referrers/${APP}`, 429)
    expect(await run([], DISHONEST)).toMatchObject({
      source: says('failed', 'GitHub-hosted'),
      offered: [],
    })
  })

  test.each([
    ['an invalid bundle', forged],
    ['another digest’s bundle', stray],
  ])('%s beside an unread one is unknown, even with an accepted digest', async (_, wrong) => {
    resources.delete(`referrers/${FORGED}`)
    const { offered } = await run([], DISHONEST)
    attach(FORGED, wrong)
    expect(await run(offered, DISHONEST)).toMatchObject({ title: 'Verification failed' })
    attachUnread(FORGED)
    expect(await run(offered, DISHONEST)).toMatchObject(unknown(500))
    resources.set(`manifests/${digestOf(7)}`, 421)
    const unsettled = { exitCode: 1, source: { result: 'unknown' } }
    expect(await run(offered, DISHONEST)).toMatchObject(unsettled)
  })

  test('a valid bundle after an unread one gives no new hash', async () => {
    const accepted = await accept()
    // The unread bundle may name another repository or commit, and so lead to another hash.
    attachUnread(APP)
    expect(await run()).toMatchObject(unknown(500))
    expect(await run(accepted)).toMatchObject({ title: 'Verified', exitCode: 0 })
  })

  if (flags.repositories.length === 0) return
  test.each([
    ['is unreachable', 0, 'cannot be reached'],
    ['sends an unknown status', 421, 'HTTP 421'],
  ])('a registry that %s does not fail --repo', async (_, status, reason) => {
    const accepted = await accept()
    for (const digest of [APP, DB]) resources.set(`referrers/${digest}`, status)
    const expected = { exitCode: 1, source: says('unknown', reason) }
    const result = await run(accepted)
    expect(result).toMatchObject(expected)
    expect(await run([...accepted, ...result.offered])).toMatchObject(expected)
  })

  test('accepted digests do not replace --repo', async () => {
    resources.delete(`referrers/${APP}`)
    const { offered, title } = await run()
    expect(title).toBe('Verification failed')
    resources.set(`referrers/${APP}`, 429)
    expect(await run(offered)).toMatchObject(unknown(429))
  })
})

test.each([0, 500, 'a damaged manifest'])(
  'without flags, an unread bundle (%s) does not verify an image with an invalid one',
  async (response) => {
    attachUnread(FORGED, response)
    const options = { strict: false, repositories: [], bundles: undefined, sigstoreRoot: root }
    const { report } = await inspect([DISHONEST], options)
    const source = report.rows.find((row) => row.name === 'Source')
    expect(source).toMatchObject({ result: 'unknown', required: true })
    expect(report.exitCode).toBe(1)
  },
)

test.each([
  [true, 429],
  [true, 404],
  [false, 429],
])(
  'an unread configuration that may hide a removed variable is named (strict: %s, HTTP %i)',
  async (strict, status) => {
    const pod = {
      command: ['/other'],
      workingDir: '/srv',
      securityContext: { runAsUser: 7, runAsGroup: 7 },
      ...variables({ PATH: '/bin' }),
    }
    const release = releaseOf([pod], {}, { imageConfigs: { [imageOf(1)]: {} } })
    const first = await inspect([release], { strict, readImageConfig: async () => ({}) })
    const run = (readImageConfig: ReadImageConfig) =>
      inspect([release], { strict, accepted: first.hashes, readImageConfig })
    const removed = await run(async () => ({ env: ['NODE_OPTIONS=--require=/login.js'] }))
    expect(removed.title).toBe('Needs review')
    resources.set(`blobs/${config}`, status)
    const reference = parseImageReference(`${name}@${APP}`) ?? expect.unreachable()
    const unread = await run(
      async () => (await readImage(reference, undefined, { layers: false }))?.config,
    )
    expect(unread.title).toBe('Verified')
    const print = ({ report }: typeof first) => formatReport(report, (_, text) => text, true).join()
    expect(print(unread)).toContain('The configuration of 1 image could not be read')
    expect(print(removed)).not.toContain('could not be read')
  },
)
