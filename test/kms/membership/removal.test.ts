/** The guard of `network remove`, on written reports. holders.long.twin.test.ts uses real operators. */
import { expect, it } from 'vitest'
import type { MembershipDeps, OperatorReport } from '../../../kms/membership/deps.ts'
import { warnOfNewSeats } from '../../../kms/membership/new-seats.ts'
import { checkRemoval, warnOfDeregistered } from '../../../kms/membership/removal.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { thresholdOf } from '../../../sdk/crypto/bls.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { ADMISSION } from '../../../sdk/protocol/admission.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import { CONFIG_BLOCK, DOMAIN, GENESIS } from '../../sdk/protocol/kit.ts'

/** Operators are letters. Unless a row says otherwise, all members run, hold a share and are established. */
type Network = {
  /** Of the active output. */
  members: string
  /** At the latest block, and at the final one. */
  registered?: string
  final?: string
  down?: string
  withoutShare?: string
  barred?: string
  newcomers?: string
  leaving?: string
  removable?: number
  /** The members of an output that waits for activation, and its threshold. */
  next?: [holders: string, threshold: number]
  /** They run an earlier release, or claim that any number may be removed. */
  earlier?: string
  inflating?: string
}

const addresses = (letters = '') =>
  [...letters].map((one): Address => `0x${one.charCodeAt(0).toString(16).repeat(20)}`)

function depsOf(network: Network): MembershipDeps {
  const { members, registered = members, final = registered, newcomers = '', next } = network
  const is = (letters: string | undefined, one: Address) => addresses(letters).includes(one)
  const output = {
    ...GENESIS,
    admission: ADMISSION,
    members: addresses(members).map((address) => ({ ...Object(GENESIS.members[0]), address })),
    publicShares: addresses(members).map(() => GENESIS.mpk),
    threshold: thresholdOf(members.length || 1),
  }
  const body = members && encodeCertifiedBody({ output, certificate: { signatures: [] } })
  const established = addresses(members).filter((one) => !is(newcomers, one))
  const reportOf = (one: Address): OperatorReport => {
    const { removable = Math.floor(established.length / 3) } = network
    const removals = { established, removable: is(network.inflating, one) ? 9 : removable }
    return {
      outputHash: '0x',
      epoch: 0,
      shareHeld: is(members, one) && !is(network.withoutShare, one),
      protocol: {
        latest: next && { epoch: 1, shareHeld: is(next[0], one), threshold: next[1] },
        barred: is(network.barred, one),
        removals: is(network.earlier, one) ? undefined : removals,
        ...{ newcomers: addresses(newcomers), leaving: addresses(network.leaving) },
        ...{ waiting: [], nextActivation: null },
      },
    }
  }
  const ifUp = <T>(address: Address, value: T): T => {
    if (!is(network.down, address)) return value
    throw new EigenxError('CHAIN_DISAGREES', 'down', { what: 'operator' })
  }
  const operators = addresses(final).map((address) => {
    return {
      address,
      socket: 'http://127.0.0.1:1',
      signingKey: { curve: 'ecdsa' as const, address },
    }
  })
  const set = { ...DOMAIN, operators, block: CONFIG_BLOCK }
  return {
    domain: DOMAIN,
    membership: { current: async () => set, at: async () => set },
    peers: { push: async () => 'accepted' },
    sleep: async () => undefined,
    fetchOutput: async ({ address }) => ifUp(address, body || undefined),
    fetchReport: async ({ address }) => ifUp(address, reportOf(address)),
  }
}

const remove = (letters: string, network: Network) =>
  checkRemoval(
    depsOf(network),
    addresses(network.registered ?? network.members),
    addresses(letters),
  )
const [FOUR, FIVE, SIX, NINE] = ['abcd', 'abcde', 'abcdef', 'abcdefghi']

it.each<[string, string, Network]>([
  ['a third of the members', 'ab', { members: SIX }],
  ['members that are down', 'ef', { members: SIX, down: 'ef' }],
  ['an operator that is not registered', 'z', { members: FOUR, down: FOUR }],
  ['an operator of a set that is too small for a key', 'a', { members: '', registered: 'abc' }],
  ['a replacement that never ran', 'e', { members: FOUR, registered: FIVE, down: 'de' }],
  ['a member that has announced its leave', 'a', { members: SIX, leaving: 'a', removable: 0 }],
  [
    'a member of a set that serves no registry clients',
    'a',
    { members: SIX, registered: `${NINE}j` },
  ],
  ['a barred member', 'e', { members: FIVE, barred: 'de' }],
  ['a member, if enough others may deal', 'f', { members: SIX, barred: 'e' }],
  ['a newcomer', 'f', { members: SIX, newcomers: 'f', removable: 0 }],
  [
    'a newcomer while the limit is exceeded',
    'g',
    { members: 'abcdefg', registered: 'bcdefg', newcomers: 'g', removable: 0 },
  ],
  ['a member of operators that know no limit', 'a', { members: SIX, earlier: SIX, removable: 0 }],
])('%s can be removed', (_, letters, network) =>
  expect(remove(letters, network)).resolves.toBeUndefined(),
)

const LIMIT = 'the removal limit allows'
it.each<[string, string, Network, string]>([
  ['nobody could count the shares', 'a', { members: SIX, down: SIX }, 'No operator responds'],
  ['no reshare could follow', 'a', { members: FOUR }, '3 operators would remain, and a reshare'],
  ['no DKG could follow', 'a', { members: '', registered: FOUR }, '3 operators would remain'],
  ['a small set has a key', 'a', { members: 'abc' }, '2 operators would remain'],
  ['pods would get no key', 'a', { members: SIX, down: 'ef' }, '3 of them report a share'],
  ['one of the removed holds a share', 'af', { members: SIX, withoutShare: 'ef' }, '3 of them'],
  [
    'only the next output would survive',
    'a',
    { members: SIX, registered: NINE, withoutShare: 'ef', next: [SIX, 4] },
    '3 of them',
  ],
  ['a barred member could not deal', 'a', { members: FIVE, barred: 'e' }, 'needs 4 dealers, and 3'],
  ['the next output would be lost', 'a', { members: SIX, next: [FOUR, 4] }, '3 of them report'],
  [
    'clients that read the registry would get no key',
    'a',
    { members: SIX, registered: 'abcdefghi' },
    '5 of them report a share of the master key, which needs 6',
  ],
  [
    'a running reshare would be lost',
    'a',
    { members: FOUR, registered: FIVE, down: 'e' },
    'may be under way',
  ],
  [
    'too few established members would stay',
    'ab',
    { members: SIX, newcomers: 'ef' },
    'would have 3',
  ],
  [
    'a reshare may follow the latest block',
    'a',
    { members: FOUR, registered: FIVE, final: FOUR },
    'may be under way',
  ],
  [
    'a reshare may follow the final block',
    'a',
    { members: SIX, final: 'abcdefg', down: 'fg' },
    'may be under way',
  ],
  ['another member is leaving', 'a', { members: FIVE, leaving: 'b' }, 'would have 3'],
  ['its share would stay valid', 'ab', { members: NINE, removable: 1 }, `${LIMIT} 1`],
  [
    'earlier removals count',
    'b',
    { members: NINE, registered: NINE.slice(1), removable: 1 },
    LIMIT,
  ],
  ['a newcomer goes with it', 'ai', { members: NINE, newcomers: 'i', removable: 0 }, LIMIT],
  ['only a minority reports no limit', 'f', { members: SIX, removable: 0, inflating: 'ab' }, LIMIT],
  ['the removed report no limit', 'ab', { members: SIX, removable: 0, inflating: 'abc' }, LIMIT],
  ['most run an earlier release', 'f', { members: SIX, removable: 0, earlier: FOUR }, LIMIT],
])('a removal is refused if %s', (_, letters, network, message) =>
  expect(remove(letters, network)).rejects.toThrow(message),
)

const [OLD, SUCCESSOR] = addresses('az') as [Address, Address]
const replaceDeregistered = (network: Network) =>
  warnOfDeregistered(depsOf(network), addresses(network.registered), OLD, SUCCESSOR)

it.each<[string, Network]>([
  ['one of four', { members: FOUR, registered: 'bcd' }],
  ['one of five', { members: FIVE, registered: 'bcde' }],
  ['its successor has just registered', { members: FOUR, registered: 'bcdz', final: FOUR }],
  ['the reshare is over', { members: 'bcdz', registered: 'bcdz', newcomers: 'z', removable: 0 }],
])('a deregistered operator is replaced without a warning: %s', (_, network) =>
  expect(replaceDeregistered(network)).resolves.toBeUndefined(),
)

it.each<[string, Network, string]>([
  ['the second of four in a week', { members: FOUR, registered: 'bcd', newcomers: 'd' }, 'have 3'],
  ['two of five', { members: FIVE, registered: 'cde' }, '3 of them report a share'],
  ['two of five, not final', { members: FIVE, registered: 'cde', final: FIVE }, '3 of them'],
  ['over the removal limit', { members: SIX, registered: 'bcdef', removable: 0 }, LIMIT],
  ['a needed dealer', { members: FIVE, registered: 'bcde', barred: 'e' }, 'needs 4 dealers'],
  ['nobody responds', { members: FOUR, registered: 'bcd', down: FOUR }, 'No operator responds'],
])('the warning advises a deregistered operator’s return: %s', async (_, network, reason) => {
  const warning = await replaceDeregistered(network)
  expect(warning).toContain(reason)
  expect(warning).toContain(`network allow ${OLD}`)
  expect(warning).not.toContain('--force')
})

it('the warning does not advise the return of an operator without a share', async () => {
  const warning = await replaceDeregistered({ members: 'bcde', registered: 'de' })
  expect(warning).toContain('3 operators would remain')
  expect(warning).not.toContain('network allow')
})

it.each([
  [7, 0, /^$/],
  [ADMISSION.leastMembers - 1, 1, /^$/],
  [0, 5, /need 4 shares\.$/],
  [5, 1, /at most 1 of the other 5 may fail/],
  [4, 1, /tolerance is ZERO/],
  [ADMISSION.leastMembers, 4, /too few shares/],
])('with %i members, the warning about %i new seats matches %s', (present, joining, warning) => {
  expect(warnOfNewSeats(present, joining) ?? '').toMatch(warning)
})
