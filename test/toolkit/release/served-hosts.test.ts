/** `publish` and `status --check` confirm a release only if some host suits the release and the operators. */
import { expect, test } from 'vitest'
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { PLATFORMS, type Platform } from '../../../sdk/wire/platforms.ts'
import { whyPodIsRefused } from '../../../toolkit/release/publish/guest-refusals.ts'
import { decideByPolicies } from './service-kit.ts'

type Settings = PublishedPolicy['settings']
const FLAGS = { enforcesInitdata: true, bindsInitdata: false, hardenedBoot: true }
const [AWS, AZURE, GCP] = ['aws-snp-nitrotpm', 'az-snp-vtpm', 'gcp-snp-vtpm'] as const
const GENOA = { products: ['Genoa'] }
const floor = (product: string) => ({ EIGENX_TEE_MINIMUM_SNP_TCB: `${product}=snp1` })
const machines = (list: string) => ({ EIGENX_TEE_MACHINES: list })
const statuses = (list: string) => ({ EIGENX_TEE_TDX_STATUSES: list })
const paravisors = (...list: string[]): Settings => ({ 'azure.id_key_digests': list })

/** All operators list one guest, and all are needed. */
function assess(platform: Platform, operators: Settings[], env: object) {
  const { method, guests } = PLATFORMS[platform]
  const policyOf = (settings: Settings): PublishedPolicy => ({
    methods: [method],
    guests: [{ platform: guests, registers: {}, requireSecureBoot: false, ...FLAGS }],
    settings,
  })
  const policies = new Map(operators.map((settings, at) => [`op${at}`, policyOf(settings)]))
  return decideByPolicies({ EIGENX_TEE_METHODS: method, ...env }, policies, policies.size, 0)
}

test.each<[Platform, string, Settings[], object]>([
  [AWS, 'processor', [GENOA], {}],
  [GCP, 'processor', [{}], floor('Genoa')],
  [GCP, 'processor', [{ 'gcp_vtpm.products': ['Genoa'] }], {}],
  ['snp', 'processor', [GENOA], floor('Milan')],
  ['snp', 'processor', [GENOA, { products: ['Turin'] }], {}],
  [GCP, 'signing key', [{ signers: ['VLEK'] }], {}],
  [AZURE, 'signing key', [{ signers: ['VLEK'] }], {}],
  [GCP, 'machine', [{}], machines('my-project')],
  ['snp', 'machine', [{}], machines('123456789012')],
  ['snp', 'machine', [{ chip_ids: ['a'.repeat(128)] }], machines('b'.repeat(128))],
  ['tdx', 'machine', [{}], machines('a'.repeat(128))],
  ['tdx', 'TCB status', [{ 'tdx.statuses': ['UpToDate'] }], statuses('uptodate')],
  [AZURE, 'paravisor', [paravisors('a'), paravisors('b')], {}],
])('%s is not confirmed without a common %s (%#)', (platform, what, operators, env) => {
  expect(assess(platform, operators, env)).toMatchObject({
    verdict: 'unconfirmed',
    warnings: expect.arrayContaining([expect.stringContaining(`no ${what}`)]),
  })
})

test.each<[Platform, Settings[], object]>([
  [AWS, [{ signers: ['VLEK'], chip_ids: ['a'.repeat(128)] }], machines('i-0123456789abcdef0')],
  [GCP, [GENOA], { ...floor('Milan'), ...machines('123456789012') }],
  ['snp', [GENOA, { chip_ids: [] }], { ...floor('Genoa'), ...machines('A'.repeat(128)) }],
  [
    'tdx',
    [{ ...GENOA, 'tdx.statuses': ['UpToDate'] }],
    { ...floor('Milan'), ...statuses('UpToDate') },
  ],
  [AZURE, [paravisors('a', 'b'), paravisors('b')], {}],
])(
  '%s is confirmed if one kind of host satisfies the pins and every operator',
  (platform, operators, env) => {
    expect(assess(platform, operators, env).verdict).toBe('ready')
  },
)

test.each<[Settings, Record<string, string>, RegExp]>([
  [{}, {}, /^$/],
  [{ self_asserted_needs_opt_in: true }, { EIGENX_TEE_MIN_BINDING: 'report_data' }, /^$/],
  [{ self_asserted_needs_opt_in: true }, {}, /enforces_initdata/],
  [{}, { EIGENX_TEE_KEY_GENERATIONS: '1' }, /report_data = "v1"/],
  [{}, { EIGENX_TEE_MIN_BINDING: 'launch' }, /enforces_initdata/],
  [{}, { EIGENX_TEE_REFUSE_MARKS: 'unvouched-image' }, /enforces_initdata/],
  [{}, { EIGENX_TEE_REFUSE_MARKS: 'self-asserted-initdata' }, /enforces_initdata/],
  [{ accept_report_data_v1: false }, {}, /report_data = "v1"/],
])(
  'with the settings %j and the pins %j, the refusal of an unvouched guest matches %s',
  (settings, publicEnv, reason) => {
    const method = 'eigenx-snp'
    const guest = {
      platform: 'snp',
      method,
      registers: {},
      ...FLAGS,
      enforcesInitdata: false,
    } as const
    const policy = {
      methods: [method],
      guests: [guest],
      settings: { allow_self_asserted_initdata: true, ...settings },
    }
    expect(
      whyPodIsRefused(policy, guest, {
        publicEnv,
        pod: { method, reportData: 'v1' },
        nowSeconds: 0,
      })?.message ?? '',
    ).toMatch(reason)
  },
)

test('a release that allows only owner signatures gets a warning and no confirmation', () => {
  expect(assess('snp', [{}], { EIGENX_TEE_METHODS: 'ecdsa' })).toMatchObject({
    verdict: 'unconfirmed',
    warnings: [expect.stringContaining('no pod gets a key')],
  })
})
