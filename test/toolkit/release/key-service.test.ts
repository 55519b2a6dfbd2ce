/** The decision on facts. test/e2e/operator-faults.long.test.ts compares it with real pods. */
import { expect, test } from 'vitest'
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import type { Health } from '../../../kms/peer/health.ts'
import {
  assessCollateral,
  assessGas,
  assessMemberList,
  assessProviders,
} from '../../../kms/telemetry/dependencies.ts'
import { PLATFORMS, type Platform } from '../../../sdk/wire/platforms.ts'
import {
  listProblems,
  summariseReports,
  toReport,
} from '../../../toolkit/network/operator-reports.ts'
import type { OperatorFacts } from '../../../toolkit/network/operator-state.ts'
import { describeProbe } from '../../../toolkit/release/publish/bootstrap-probe.ts'
import { decideKeyService } from '../../../toolkit/release/publish/key-service.ts'
import { probeOf, REGISTRY, readyOperator } from './service-kit.ts'

type Fault = Partial<OperatorFacts>
const NOW = 1_000_000
const FLAGS = { enforcesInitdata: true, bindsInitdata: false, hardenedBoot: true }
const health = (changes: Partial<Health>) => ({
  health: { operator: '', finality: null, ...changes },
})
const loaded = (kind: string, name: string, expiresAt = NOW) =>
  health({ collateral: [{ kind, name, expiresAt }] })
const finality = (block: number, seenSecondsAgo = 0) =>
  health({ finality: { block, seenSecondsAgo, lagSeconds: 0 } })
const providers = (...problems: (string | undefined)[]) =>
  health({
    dependencies: assessProviders(
      problems.map((problem) => ({ isKnown: true, problem })),
      1,
    ),
  })

function decide(
  faults: Fault[],
  platform: Platform = 'snp',
  settings: PublishedPolicy['settings'] = {},
  isCutOff = false,
) {
  const { method, guests } = PLATFORMS[platform]
  const policy = {
    methods: [method],
    guests: [{ platform: guests, registers: {}, ...FLAGS }],
    settings,
  }
  return decideKeyService({
    operators: [0, 1, 2, 3].map((at) => ({ ...readyOperator(`op${at}`, policy), ...faults[at] })),
    publicEnv: { EIGENX_TEE_METHODS: method, EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot' },
    appController: REGISTRY,
    threshold: 3,
    nowSeconds: NOW,
    finalBlock: 10n,
    isCutOff,
  })
}

test.each<[string, string, Fault]>([
  ['not-ready', 'refused', { probe: probeOf({ whyNot: 'no share' }) }],
  ['insecure', 'refused', { probe: { kind: 'insecure' } }],
  ['app-not-allowed', 'refused', { app: { kind: 'not-allowed' } }],
  ['other-registry', 'refused', health({ appController: '0x77' })],
  ['too-old', 'refused', { features: [] }],
  ['unreachable', 'unconfirmed', { probe: { kind: 'cached', problem: '' } }],
  ['unreachable', 'unconfirmed', { app: { kind: 'failed', problem: '' } }],
  ['unreachable', 'unconfirmed', { health: undefined }],
  ['no-providers', 'unconfirmed', providers('timeout')],
  ['catching-up', 'unconfirmed', { app: { kind: 'busy' } }],
  ['catching-up', 'unconfirmed', { probe: probeOf({ epoch: 1, outputHash: '0x01' }) }],
  ['catching-up', 'unconfirmed', finality(9)],
])('%s is tolerated at one of four operators, and gives %s at two (%#)', (code, verdict, fault) => {
  expect(decide([fault])).toMatchObject({
    verdict: 'ready',
    summary: expect.stringMatching(/^3 of 4/),
    obstacles: [{ operator: 'op0', code }],
  })
  expect(decide([fault, fault]).verdict).toBe(verdict)
})

test('different faults add up', () => {
  const policy = { methods: [], guests: [], settings: {} }
  expect(decide([{ policy }, { app: { kind: 'not-allowed' } }]).verdict).toBe('refused')
})

test('a spare provider’s failure and an old poll are no obstacles', () => {
  expect(
    decide([providers('timeout', undefined), finality(9, 50), finality(10)]).obstacles,
  ).toEqual([])
})

test('ready operators confirm nothing if no bootstrap URL works', () => {
  expect(decide([], 'snp', {}, true).verdict).toBe('unconfirmed')
})

test('an outage gets no advice to publish a release', () => {
  expect(describeProbe([{ url: '', problem: '', isNotReady: true }]).join()).not.toContain(
    'publish',
  )
  expect(describeProbe([{ url: '', problem: '' }]).join()).toContain('publish')
})

const CRL = { require_crl: true }
const NEED = { kind: 'amd-crl', what: '', setting: '', done: false, optional: false } as const
test.each<[Platform, string, PublishedPolicy['settings'], Fault]>([
  ['snp', 'ready', {}, health({ collateral: [] })],
  ['snp', 'ready', CRL, loaded('amd-crl', 'Genoa vcek')],
  ['snp', 'refused', CRL, loaded('amd-crl', 'Genoa vcek', NOW - 1)],
  ['snp', 'ready', { ...CRL, crl_grace_days: 1 }, loaded('amd-crl', 'Genoa vcek', NOW - 1)],
  ['snp', 'refused', { ...CRL, products: ['Turin'] }, loaded('amd-crl', 'Genoa vcek')],
  [
    'snp',
    'unconfirmed',
    CRL,
    health({ dependencies: [assessCollateral({ needs: [NEED], expiries: [], warnDays: 1 }, NOW)] }),
  ],
  ['gcp-snp-vtpm', 'ready', CRL, loaded('amd-crl', 'Milan vcek')],
  ['gcp-snp-vtpm', 'refused', CRL, loaded('amd-crl', 'Genoa vcek')],
  ['gcp-snp-vtpm', 'refused', CRL, loaded('amd-crl', 'Milan vlek')],
  ['tdx', 'ready', CRL, loaded('tdx-collateral', '')],
  ['tdx', 'unconfirmed', {}, loaded('tdx-collateral', '', NOW - 1)],
])('collateral: a release for %s is %s (%#)', (platform, verdict, settings, fault) => {
  expect(decide([fault, fault], platform, settings).verdict).toBe(verdict)
})

test('network status counts the operators’ own member lists and problems', () => {
  const reportOf = (memberListHash: string | undefined, balance: number) =>
    toReport(
      health({ memberListHash, dependencies: [assessGas({ balance, year: 1 })] }).health,
      'file',
    )
  const reports = {
    a: reportOf('file', 1),
    b: reportOf('old', 0),
    c: reportOf(undefined, 1),
    d: null,
  }
  const [list] = assessMemberList({ unlisted: [], missing: [], otherKey: [] })
  expect(Object.fromEntries(summariseReports(reports, list))).toMatchObject({
    members: expect.stringMatching(/^1 of 4 operators run the file’s list/),
    gas: 'PROBLEM at 1, ok at 2, unknown at 1 of 4 operators',
  })
  expect(listProblems(reports.a, true)).toEqual([])
  expect(listProblems(reports.b, true).join()).toMatch(/add ETH.*not the file’s/)
  expect(listProblems(reports.c, true)).toEqual(['runs NO exact member list'])
})

test.each(['Genoa vcek', 'Milan vlek'])('CRLs for Milan vcek and for %s do not add up', (name) => {
  const [milan, other] = [loaded('amd-crl', 'Milan vcek'), loaded('amd-crl', name)]
  expect(decide([milan, milan, milan, other], 'snp', CRL).verdict).toBe('ready')
  expect(decide([milan, milan, other, other], 'snp', CRL)).toMatchObject({
    verdict: 'unconfirmed',
    warnings: [expect.stringContaining('AMD CRL')],
  })
})
