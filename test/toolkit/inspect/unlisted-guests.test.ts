import { expect, test } from 'vitest'
import type { Guest } from '../../../kms/config/guests.ts'
import type { PublishedPolicy } from '../../../kms/config/published-policy.ts'
import { historyRow, pendingRow } from '../../../toolkit/inspect/chain-rows.ts'
import { createGuestCheck } from '../../../toolkit/inspect/unlisted-guests.ts'
import { appOf, envOf, initdataOf, says, setOf } from './kit.ts'

const NOW = Date.parse('2027-01-01') / 1000
const hex = (digit: string): string => digit.repeat(96)
const guest = (digit: string, more: Partial<Guest> = {}): Guest => ({
  ...{ platform: 'snp', registers: { value: hex(digit) } },
  ...{ enforcesInitdata: true, bindsInitdata: false, hardenedBoot: true, ...more },
})
const tdx = (registers = {}): Guest =>
  guest('', { platform: 'tdx', registers: { mrtd: hex('d'), ...registers } })
const policy = (...guests: Guest[]): PublishedPolicy => ({
  methods: ['eigenx-snp', 'eigenx-tdx'],
  guests: [guest('a'), ...guests],
  settings: {},
})
const pins = (digits: string) => ({ EIGENX_TEE_MEASUREMENTS: [...digits].map(hex).join() })
const three = (one?: PublishedPolicy) => [one, one, one, policy()]
const [A, B] = [policy(), policy(guest('b'))]
const HARDENED = { EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot' }
const RETIRED = policy(guest('b', { until: '2026-01-01' }))
const COMING = policy(guest('b', { from: '2028-01-01' }))
const SOFT = policy(guest('b', { hardenedBoot: false }))
const azure = (settings = {}, more: Partial<Guest> = {}): PublishedPolicy => ({
  methods: ['az-snp-vtpm'],
  guests: [guest('', { platform: 'azure', registers: { pcr4: hex('4') }, ...more })],
  settings: { 'azure.id_key_digests': [hex('1')], 'azure.mrtds': [], ...settings },
})
const WITH_TDX = {
  ...azure({ 'azure.mrtds': [hex('2')] }),
  methods: ['az-snp-vtpm', 'az-tdx-vtpm'],
}
const RTMR_LIST = { ...policy(tdx()), settings: { 'tdx.rtmr1': [hex('1')] } }
const ANY_BOOT = azure({ 'azure.require_secure_boot': false })

test.each<[string, boolean, PublishedPolicy, (PublishedPolicy | undefined)[], object]>([
  ['a pinned guest that the file lacks', true, A, three(B), pins('ab')],
  ['that pin in upper case', true, A, three(B), pins('B')],
  ['the paravisor of the file', false, azure(), three(azure()), {}],
  ['another paravisor', true, azure(), three(azure({ 'azure.id_key_digests': [hex('2')] })), {}],
  ['a paravisor for a method that the file lacks', true, azure(), three(WITH_TDX), {}],
  [
    'a paravisor for an excluded method',
    false,
    azure(),
    three(WITH_TDX),
    { EIGENX_TEE_METHODS: 'az-snp-vtpm' },
  ],
  ['Secure Boot that only the file requires', true, azure(), three(ANY_BOOT), {}],
  [
    'an image that the file exempts from Secure Boot',
    false,
    azure({}, { requireSecureBoot: false }),
    three(ANY_BOOT),
    {},
  ],
  ['any paravisor', true, azure(), three(azure({ 'azure.id_key_digests': [] })), {}],
  [
    'a second paravisor',
    true,
    azure(),
    three(azure({ 'azure.id_key_digests': [hex('1'), hex('2')] })),
    {},
  ],
  ['an unhardened guest that the release admits', true, A, three(SOFT), {}],
  [
    'a guest that nobody trusts with initdata',
    false,
    A,
    three(policy(guest('b', { enforcesInitdata: false }))),
    {},
  ],
  ['an RTMR list that the operators have too', false, RTMR_LIST, three(RTMR_LIST), {}],
  [
    'a guest that only the operators trust with initdata, where self-asserted initdata is allowed',
    true,
    {
      ...policy(guest('b', { enforcesInitdata: false })),
      settings: { allow_self_asserted_initdata: true },
    },
    three(B),
    {},
  ],
  ['no pin', true, A, three(B), {}],
  ['only listed pins', false, A, three(B), pins('a')],
  ['fewer operators than the threshold', false, A, [A, A, B, B], pins('ab')],
  ['different unlisted guests', true, A, [A, B, B, policy(guest('c'))], {}],
  ['a silent operator that completes the threshold', true, A, [A, B, B, undefined], pins('b')],
  [
    'a silent operator that completes the threshold for a listed MRTD with any kernel',
    true,
    policy(tdx({ rtmr1: hex('1') })),
    [A, policy(tdx()), policy(tdx()), undefined],
    pins('d'),
  ],
  ['silent operators and no pin', true, A, three(), {}],
  ['silent operators and listed pins', false, A, three(), pins('a')],
  ['a guest that the operators retired', false, A, three(RETIRED), pins('b')],
  ['a guest that only the file retired', true, RETIRED, three(B), pins('b')],
  ['a guest that the operators will serve', true, A, three(COMING), pins('b')],
  ['a coming guest of the file', false, COMING, three(COMING), pins('b')],
  ['a guest that only the operators call hardened', true, SOFT, three(B), HARDENED],
  ['an unhardened guest that the release refuses', false, A, three(SOFT), HARDENED],
  [
    'a guest that only the operators trust with initdata',
    true,
    policy(guest('b', { enforcesInitdata: false })),
    three(B),
    {},
  ],
  [
    'a listed MRTD with any kernel',
    true,
    policy(tdx({ rtmr1: hex('1') })),
    three(policy(tdx())),
    pins('d'),
  ],
  ['an RTMR list that only the file has', true, RTMR_LIST, three(policy(tdx())), {}],
  [
    'a method that the release excludes',
    false,
    A,
    three(policy(tdx())),
    { EIGENX_TEE_METHODS: 'eigenx-snp' },
  ],
])('with %s, an unlisted guest may get the key: %s', (_, isFound, file, policies, env) => {
  expect(createGuestCheck(file, policies, 3, NOW)({ ...env }) !== undefined).toBe(isFound)
})

test('an earlier or pending release that admits an unlisted guest sets the exit code', () => {
  const set = { ...setOf(), findUnlistedGuests: createGuestCheck(A, three(B), 3, NOW) }
  const initdata = initdataOf(1)
  const [listed, unlisted] = [envOf(initdata, pins('a')), envOf(initdata, pins('ab'))]
  const unmet = { ...says('unknown', 'snp-bbbbbbbbbbbb'), required: true }
  expect(historyRow(appOf([listed]), set, [0]).result).toBe('passed')
  expect(historyRow(appOf([unlisted, listed]), set, [0])).toMatchObject(unmet)
  expect(pendingRow(appOf([listed], { pending: unlisted }), set)).toMatchObject(unmet)
})

test('with silent operators, only a pin names an unlisted guest', () => {
  const check = createGuestCheck(A, three(), 3, NOW)
  expect([check(pins('ab')), check({})]).toMatchObject([{ isNamed: true }, { isNamed: false }])
})

test('an operator with /app/sign completes the threshold for an unlisted guest', () => {
  const check = (...open: boolean[]) => createGuestCheck(A, [A, B, B, A], 3, NOW, open)({})?.isNamed
  expect([check(), check(true), check(false, true)]).toEqual([undefined, true, undefined])
})
