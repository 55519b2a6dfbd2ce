import { expect, it } from 'vitest'
import { type Dispute, fallbacksOf } from '../../../../kms/epoch/rules/disputes.ts'

const members = ['0xa', '0xb', '0xc', '0xd'] as const
const [A, B, C] = members
const CLAIMED: Dispute = { since: 0, claimants: new Set([B]), hasSwitched: false, passedOver: 0 }
const NEVER = -1

it.each<[string, Partial<Dispute> & { epoch?: number; isMutual?: true }, number[]]>([
  ['one claimant', {}, [1, 2, 24, NEVER]],
  ['two claimants', { claimants: new Set([B, C]) }, [1, 1, 4, 24]],
  ['a second claimant that is no member', { claimants: new Set([B, '0xe']) }, [1, 2, 24, NEVER]],
  ['a URL that switches keys', { hasSwitched: true }, [1, 1, 4, 24]],
  ['a claimant that is disputed too', { isMutual: true }, [1, 4, 24, NEVER]],
  ['a key that was passed over', { passedOver: 3 }, [1, 2, 24, NEVER]],
  ['such a key in its owner’s turn', { passedOver: 3, epoch: 4 }, [1, 8, 24, NEVER]],
  ['a key that was often passed over', { passedOver: 99, epoch: 4 }, [1, 16, 24, NEVER]],
])('the timeouts until each fallback, with %s', (_, { epoch = 1, isMutual, ...change }, waits) => {
  const disputes = new Map<`0x${string}`, Dispute>([[A, { ...CLAIMED, ...change }]])
  if (isMutual) disputes.set(B, CLAIMED)
  const byAge = Array.from({ length: 50 }, (_, now) =>
    fallbacksOf(disputes, A, { members, tolerance: 1, epoch, attemptMs: 1, now }),
  )
  const kinds = ['unconfirmedKey', 'lastKey', 'noKey', 'noKeyWithoutSpare'] as const
  expect(kinds.map((kind) => byAge.findIndex((fallbacks) => fallbacks[kind]))).toEqual(waits)
})
