/** The app's own rules: users have balances, and withdraw them. Replace this file with your rules. */
import { type Address, getAddress } from 'viem'
import type { Store } from './store.ts'

/** Amounts are wei in decimal, because JSON has no bigint. */
export type Ledger = {
  balances: Record<Address, string>
  /** The amount of each request that was applied. */
  applied: Record<string, string>
}

export const EMPTY_LEDGER: Ledger = { balances: {}, applied: {} }

export type Request = {
  kind: 'credit' | 'withdraw'
  /**
   * The same in every attempt, and in every pod. A user signs the id of a withdrawal. Take the id of
   * a credit from its cause, such as the hash of a finalized deposit, in lower case.
   */
  id: string
  user: Address
  amount: bigint
}

/**
 * Applies a request at most once. Authenticate the whole request first. Repeat the call with the same
 * id until the result is `final`: an error does not prove that nothing was paid. A withdrawal above the
 * vault's daily limit never becomes final, so refuse that amount first.
 */
export async function handle(store: Store<Ledger>, request: Request): Promise<'pending' | 'final'> {
  const { kind, id, amount } = request
  if (kind !== 'credit' && kind !== 'withdraw') throw new Error('the kind of request is unknown')
  if (typeof id !== 'string' || !/^[a-z0-9-]{1,100}$/.test(id))
    throw new Error('the id must have 1 to 100 lower-case letters, digits or hyphens')
  if (typeof amount !== 'bigint' || amount <= 0n)
    throw new Error('the amount must be a positive bigint')
  const user = getAddress(request.user)
  // One user cannot use up another user's id.
  const key = `${kind} ${user} ${id}`
  const isApplied = ({ applied }: Ledger): boolean => {
    if (applied[key] === undefined) return false
    if (applied[key] !== String(amount)) throw new Error('the id was used for another amount')
    return true
  }

  if (isApplied(await store.read())) return 'final'
  await store.submit((ledger) => {
    if (isApplied(ledger)) return undefined
    const balance = BigInt(ledger.balances[user] ?? 0) + (kind === 'credit' ? amount : -amount)
    if (balance < 0n) throw new Error('the balance is too low')
    ledger.balances[user] = String(balance)
    ledger.applied[key] = String(amount)
    return kind === 'withdraw' ? [{ to: user, amount }] : []
  })
  return 'pending'
}
