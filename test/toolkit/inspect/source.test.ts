import { afterAll, expect, test } from 'vitest'
import type { Release } from '../../../sdk/chain/types.ts'
import { releaseLabel } from '../../../toolkit/chain/status.ts'
import { createBundleVerifier } from '../../../toolkit/inspect/sigstore.ts'
import { parseRepository, sourceRow } from '../../../toolkit/inspect/source.ts'
import { PLACEHOLDER_PREFIX } from '../../../toolkit/oci/placeholder.ts'
import { digestOf, says } from './kit.ts'
import { COMMIT, createSigstore, REPOSITORY, startReferrersRegistry } from './sigstore-kit.ts'

const { root, attest } = await createSigstore()
const registry = await startReferrersRegistry()
afterAll(registry.stop)

const imageOf = (version: number) => `${registry.name}@${digestOf(version)}`
const good = await attest(digestOf(1))
const check = async (options: object, images = [imageOf(1)], isWhole = true) =>
  (await sourceRow(images, isWhole, { repositories: [], sigstoreRoot: root, ...options })).row
const repositories = [REPOSITORY]

test.each([
  ['api', 11],
  ['tag', 12],
] as const)('provenance is found by the referrers %s', async (by, version) => {
  registry.attach(digestOf(version), await attest(digestOf(version)), by)
  const row = await check({ repositories }, [imageOf(version)])
  expect(row).toMatchObject(says('passed', REPOSITORY))
  expect(Object.fromEntries(row.details)).toMatchObject({
    commit: COMMIT,
    ref: 'refs/heads/main',
    trigger: 'push',
    workflow: expect.stringContaining('shared/workflows'),
  })
})

test('without a bundle the source is unknown, and fails if a repository is required', async () => {
  expect(await check({})).toMatchObject({ ...says('unknown', 'no build'), required: false })
  expect(await check({ repositories })).toMatchObject(says('failed', 'no build provenance'))
  const bundles = [await attest(digestOf(1), {}, 'https://spdx.dev/Document')]
  expect(await check({ bundles })).toMatchObject(says('unknown', 'no build provenance'))
})

test('a simulated digest is shortened to the digits that differ', async () => {
  const imageDigest = `${PLACEHOLDER_PREFIX}0123456789abcdef`
  const { reason } = await check({ bundles: [] }, [`simulator.invalid/app@${imageDigest}`])
  const release = { rmsReleaseId: 0n, block: { timestamp: 0 }, imageDigest } as Release
  for (const text of [reason, releaseLabel(release)]) expect(text).toContain('sha256:…456789abcdef')
})

test('given bundles are used offline, and every image needs one', async () => {
  const asked = registry.requests()
  expect(await check({ bundles: [good] })).toMatchObject({ result: 'passed' })
  expect(await check({ bundles: [good] }, [imageOf(1), imageOf(2)])).toMatchObject({
    result: 'unknown',
  })
  expect(await check({ bundles: [good] }, [imageOf(1)], false)).toMatchObject({ result: 'unknown' })
  expect(registry.requests()).toBe(asked)
})

const other = await attest(digestOf(2))
const { payload } = good.dsseEnvelope
const messageSignature = {
  signature: good.dsseEnvelope.signatures[0]?.sig,
  messageDigest: { algorithm: 'SHA2_256', digest: 'AAAA' },
}
test.each([
  ['another digest', other, 'another digest'],
  ['another repository', await attest(digestOf(1), { 12: `${REPOSITORY}2` }), 'built from'],
  [
    'another issuer',
    await attest(digestOf(1), { 8: 'https://ci.example' }),
    'not signed by GitHub',
  ],
  ['a self-hosted runner', await attest(digestOf(1), { 11: 'self-hosted' }), 'GitHub-hosted'],
  [
    'a changed statement',
    { ...other, dsseEnvelope: { ...other.dsseEnvelope, payload } },
    'invalid',
  ],
  ['a message signature', { ...good, messageSignature }, 'signs no statement'],
  [
    'no log entry',
    { ...good, verificationMaterial: { ...good.verificationMaterial, tlogEntries: [] } },
    'invalid',
  ],
])('a bundle with %s fails', async (_, bundle, reason) => {
  expect(await check({ bundles: [bundle], repositories })).toMatchObject(says('failed', reason))
})

test('each of many images gets its own source, in their order', async () => {
  const versions = Array.from({ length: 10 }, (_, at) => 100 + at)
  const bundles = await Promise.all(versions.map((one) => attest(digestOf(one), { 13: `${one}` })))
  const options = { repositories, sigstoreRoot: root, bundles: bundles.toReversed() }
  const { row, sources } = await sourceRow(versions.map(imageOf), true, options)
  expect(row).toMatchObject(says('passed', '10 images'))
  expect(sources.map(({ commit }) => Number(commit))).toEqual(versions)
})

test('1,024 images are checked, and one more makes the source unknown', async () => {
  const images = Array.from({ length: 1025 }, (_, at) => `r.example/app${at}@${digestOf(1)}`)
  expect(await check({ bundles: [good] }, images.slice(1))).toMatchObject({ result: 'passed' })
  expect(await check({ bundles: [good] }, images)).toMatchObject(says('unknown', '1024 of 1025'))
})

test('the reason names three images, invalid provenance first, and counts the others', async () => {
  const bundles = [await attest(digestOf(99), { 11: 'self-hosted' })]
  const images = Array.from({ length: 100 }, (_, at) => imageOf(at))
  const { reason } = await check({ bundles, repositories }, images)
  expect(reason).toMatch(
    /^\S+: it was not built on a GitHub-hosted.+ 97 more images did not pass.$/,
  )
  expect(reason.split(registry.name)).toHaveLength(4)
})

test('the embedded trust root loads, and does not trust the mock’s CA', async () => {
  const options = { bundles: [good], sigstoreRoot: undefined }
  expect(await check(options)).toMatchObject(says('unknown', /CA .+ private .+ --sigstore-root/))
  expect(await check({ ...options, repositories })).toMatchObject({ result: 'failed' })
  expect(() => createBundleVerifier({})).toThrow('--sigstore-root')
})

test('repositories are compared in one spelling', () => {
  for (const text of ['Acme/App', `${REPOSITORY}.git`, `${REPOSITORY}/`])
    expect(parseRepository(text)).toBe(REPOSITORY)
  expect(parseRepository('https://example.com/acme/app')).toBeUndefined()
})

test.each(['tlogs', 'ctlogs'] as const)(
  'a log that the root’s %s lack makes the source unknown, and no review accepts the image',
  async (logs) => {
    const sigstoreRoot = { ...root, [logs]: root[logs === 'tlogs' ? 'ctlogs' : 'tlogs'] }
    const options = { bundles: [good], sigstoreRoot, repositories: [] }
    expect(await sourceRow([imageOf(1)], true, options, new Set([imageOf(1)]))).toMatchObject({
      row: says('unknown', /transparency log .+ --sigstore-root/),
      unattested: [],
    })
    expect(await check({ ...options, repositories })).toMatchObject({ result: 'failed' })
  },
)
