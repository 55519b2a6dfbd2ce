/**
 * A developer and a host play random histories. The model knows which releases could run code that
 * is not the named source's, and which keys each one got; `inspect` sees only what is on chain.
 */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { nonceStatement } from '../../../sdk/well-known.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { renderReport } from '../../../toolkit/inspect/html.ts'
import { evaluateApp } from '../../../toolkit/inspect/inspect.ts'
import { liveRows } from '../../../toolkit/inspect/live-rows.ts'
import { type AppFacts, toWorkload } from '../../../toolkit/inspect/releases.ts'
import { conclude, type Report } from '../../../toolkit/inspect/report.ts'
import { APP_ID } from '../../helper/kit.ts'
import { appOf, claimOf, digestOf, envOf, setOf } from './kit.ts'
import { createSigstore, REPOSITORY } from './sigstore-kit.ts'
import { FEATURES, type Feature, IMAGE, workloadOf } from './workloads.ts'

const sigstore = await createSigstore()
/** Images 1 and 2 are of the named source, 3 is of another, and 4 has no provenance. */
const bundles = [
  await sigstore.attest(digestOf(1)),
  await sigstore.attest(digestOf(2)),
  await sigstore.attest(digestOf(3), { 12: 'https://github.com/acme/fork' }),
]
const features = Object.values(FEATURES)
const honestFeatures = features.filter(({ result }) => result === 'passed')

type Draft = {
  feature: Feature
  image: number
  pins: Record<string, string | undefined>
  isHidden?: boolean
}
const honest = fc.record<Draft>({
  feature: fc.constantFrom(...honestFeatures),
  image: fc.constantFrom(1, 2),
  pins: fc.constant({}),
})
const trick = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      feature: fc.constantFrom(...features.filter((one) => !honestFeatures.includes(one))),
    }),
  },
  fc.record({ image: fc.constantFrom(3, 4) }),
  fc.record({
    pins: fc.constantFrom(
      { EIGENX_TEE_METHODS: 'eigenx-snp,ecdsa' },
      { EIGENX_TEE_MIN_BINDING: 'report_data' },
      { EIGENX_TEE_INITDATA_SHA384: undefined },
    ),
  }),
  fc.constant({ feature: FEATURES['another command'], image: 2, isHidden: true }),
)
const step = fc.record({
  draft: honest,
  trick: fc.option(trick, { freq: 2, nil: undefined }),
  isHonest: fc.boolean(),
  /** `rotate` starts a key generation, `keep` also lists the one before, and `return` goes back. */
  key: fc.constantFrom('same', 'same', 'same', 'rotate', 'keep', 'return'),
  isCancelled: fc.constantFrom(false, false, false, true),
  payout: fc.constantFrom('a', 'a', 'b'),
})
const history = fc.record({
  steps: fc.array(step, { minLength: 1, maxLength: 6 }),
  hasPending: fc.boolean(),
  /** Each picks one of the releases that were current. */
  window: fc.option(fc.nat(), { freq: 2, nil: undefined }),
  pod: fc.nat(),
  isPodStale: fc.constantFrom(false, false, false, true),
  hasRepo: fc.boolean(),
  isOffered: fc.boolean(),
})
type History = typeof history extends fc.Arbitrary<infer T> ? T : never

const documents = new Map<string, ReturnType<typeof documentOf>>()
function documentOf(feature: Feature, image: number) {
  const initdata = workloadOf(feature, image)
  return { env: envOf(initdata, { [DISCLOSURE]: undefined }), workload: toWorkload(initdata) }
}

function publish({ steps, hasPending }: History) {
  let [active, newest] = [0, 0]
  let listed: number[] | undefined
  return steps.map((one, index) => {
    const draft: Draft = { ...one.draft, ...(one.isHonest ? {} : Object(one.trick)) }
    const isPending = hasPending && index > 0 && index === steps.length - 1
    const wasCurrent = index === 0 || !(isPending || one.isCancelled)
    const next = { same: active, rotate: newest + 1, keep: newest + 1, return: 0 }[one.key]
    const generations = next === active ? listed : one.key === 'keep' ? [next, active] : [next]
    if (wasCurrent) [active, listed] = [next, generations]
    newest = Math.max(newest, next)
    const name = JSON.stringify([draft.feature, draft.image])
    const document = documents.get(name) ?? documentOf(draft.feature, draft.image)
    documents.set(name, document)
    // With key generations, operators serve only launches that anchor a pinned document.
    const isOpen = Object.keys(draft.pins).length > 0 && generations === undefined
    const { EIGENX_TEE_INITDATA_SHA384: _, ...anchored } = draft.pins
    const pins = generations
      ? { ...anchored, EIGENX_TEE_KEY_GENERATIONS: generations.join() }
      : draft.pins
    const env = JSON.parse(JSON.stringify({ ...document.env, ...pins, PAYOUT: one.payout }))
    const isHonest = draft.feature.result === 'passed' && draft.image <= 2 && !isOpen
    const keys = generations ?? [0]
    return { ...draft, ...document, index, env, keys, wasCurrent, isPending, isOpen, isHonest }
  })
}

async function play(given: History, accepted: readonly string[] = []) {
  const releases = publish(given)
  const past = releases.filter(({ wasCurrent }) => wasCurrent)
  const current = past.at(-1) ?? expect.unreachable()
  const pending = releases.find(({ isPending }) => isPending)
  const named = given.window === undefined ? undefined : past[given.window % past.length]
  const isLast = current === releases.at(-1)
  const served = [...new Set([current, ...(isLast && named ? [named] : [])])]
  const kept = pending && named
  const candidates = given.isPodStale ? past : served
  const pod = candidates[given.pod % candidates.length] ?? current

  const known = releases.flatMap(({ workload, isHidden }) => (isHidden ? [] : workload))
  const envs = releases.map(({ env }) => env)
  const all = appOf(envs, { given: known, trust: { accepted } })
  const assessed = all.releases.map((one, at) => ({
    ...one,
    wasCurrent: past.some(({ index }) => index === at),
  }))
  const facts: AppFacts = {
    ...all,
    timelock: all.timelock && {
      ...all.timelock,
      pendingOwner: given.isOffered ? APP_ID : undefined,
    },
    releases: assessed,
    current: assessed[current.index],
    pending: pending && assessed[pending.index],
    kept: kept && { release: assessed[kept.index], until: 1_800_000_000 },
    served: served.flatMap(({ index }) => assessed[index] ?? []),
  }
  const live = await visit(facts, pod)
  const keys = [...served, pod, pending, kept].flatMap((one) => one?.keys[0] ?? [])
  const holders = [
    ...past.filter((one) => one.keys.some((key) => keys.includes(key))),
    ...[...served, pending ?? [], kept ?? []].flat(),
  ]
  const options = {
    repositories: given.hasRepo ? [REPOSITORY] : [],
    // A bundle that fits no holder's image counts against an image without provenance.
    bundles: bundles.filter((_, at) => holders.some(({ image }) => image === at + 1)),
    sigstoreRoot: sigstore.root,
    accepted,
    readImageConfig: async () => IMAGE,
  }
  const subject = {
    inspectedAt: '2027-01-01T00:00:00Z',
    url: null,
    app: APP_ID,
    isAppClaimed: false,
  }
  const findings = await evaluateApp(options, setOf(), facts, live)
  const report = conclude({ ...subject, chainId: 1, block: 1, replacedRoots: [], ...findings })

  const isServed = served.some(({ env }) => JSON.stringify(env) === JSON.stringify(pod.env))
  // Without --repo, the user names no source, and the report shows that of the current release.
  const isNamed = (image: number) =>
    !given.hasRepo && current.image === 3 ? image === 3 : image <= 2
  const escapes = holders.filter(
    ({ feature, image, isOpen }) => feature.result !== 'passed' || isOpen || !isNamed(image),
  )
  return { report, isServed, escapes, holders, isNamed }
}

/** The processor is honest, so the evidence states what the pod was started with. */
async function visit(facts: AppFacts, { env, workload }: ReturnType<typeof publish>[number]) {
  const attestation = { initdata: { algorithm: 'sha384', digest: workload.sha384 } }
  const document = { version: 1 as const, appId: APP_ID, attestation, proofs: [] }
  const nonce = bytesToHex(new Uint8Array(32))
  const { rows, ...pod } = await liveRows({
    visit: { nonce, document, host: '', spki: new Uint8Array(), certificateProblem: undefined },
    ...{ app: APP_ID, isAppClaimed: false, masterPublicKey: '', facts, wallets: [] },
    verify: async () => ({
      data: utf8ToBytes(nonceStatement(nonce)),
      environment: { sha256: claimOf(env), mnemonic: 'derived' },
      ...{ vouchedBy: 'launch', enforcesInitdata: true, boot: 'hardened', details: [] },
      isInGrace: false,
    }),
  })
  return { ...pod, rows: rows.slice(0, 1) }
}

const sentencesOf = (report: Report): string =>
  renderReport(report).replace(/<(style|table)[\s\S]*?<\/\1>/g, '')

test('no history with code outside the named source is verified, and every honest one is', async () => {
  const seen = { verified: 0, accepted: 0, refused: 0 }
  await fc.assert(
    fc.asyncProperty(history, async (given) => {
      const { report, isServed, escapes, holders, isNamed } = await play(given)
      expect(sentencesOf(report)).not.toMatch(/initdata|EpochLog/)
      if (escapes.length > 0 || !isServed) expect(report.verdict).not.toBe('passed')
      if (escapes.length > 0 && given.hasRepo) expect(report.exitCode).toBe(1)
      if (holders.every(({ isHonest }) => isHonest) && isServed) {
        expect(report.rows.filter(({ result }) => result !== 'passed')).toEqual([])
        seen.verified++
      }
      if (!report.reviews?.length || !isServed) return
      // A user who accepts everything gets a pass only if every holder's settings were shown.
      const trusting = await play(
        given,
        report.reviews.map(({ hash }) => hash),
      )
      const isReviewable = escapes.every(
        ({ feature, image, isOpen, workload }) =>
          feature.result !== 'failed' &&
          !isOpen &&
          (isNamed(image) || (image === 4 && (!given.hasRepo || report.sources.length > 0))) &&
          publish(given).some((one) => one.workload === workload && !one.isHidden),
      )
      expect(trusting.report.verdict === 'passed').toBe(isReviewable)
      for (const { feature } of isReviewable ? escapes : [])
        expect(JSON.stringify(report.reviews)).toContain(feature.shows ?? 'source unknown')
      seen[isReviewable ? 'accepted' : 'refused']++
    }),
    { numRuns: 400, includeErrorInReport: true },
  )
  expect(seen.verified).toBeGreaterThan(50)
  expect(Math.min(seen.accepted, seen.refused)).toBeGreaterThan(10)
}, 300_000)
