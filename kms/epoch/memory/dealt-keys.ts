/**
 * Stores each member's newest encryption key record of the proposals that this node accepted. An
 * output names keys but not their sequence numbers, so without this record a restarted dealer could
 * not tell an erased key from a new one. It is beside the head, so that an earlier version still
 * opens the store.
 *
 * A replaced record stays while an output or an open attempt names its key, so that a member that is
 * unreachable can be proposed with its key of the last output. A member's newest record comes last.
 * @module
 */
import * as z from 'zod'
import { equalBytes, tryJson } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { storeCorrupt } from '../../../sdk/errors.ts'
import { type EncryptionKeyRecord, type Proposal, recordsOf } from '../../../sdk/protocol/terms.ts'
import type { SecretName, Store, Write } from '../../store/store.ts'
import { KEEP_STORE_HINT } from '../../store/versions.ts'
import type { Runtime } from './commit.ts'
import { address, bytes, count, writeJson } from './json-fields.ts'

export type DealtKeys = ReadonlyMap<Address, EncryptionKeyRecord>

const NAME: SecretName = { kind: 'dealt-keys', epoch: 0, id: '' }

const Stored = z.array(
  z.strictObject({
    operator: address,
    encryptionKey: bytes(32),
    sequence: count,
    signature: bytes(),
  }),
)

/** @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function readDealtKeys(store: Store): Promise<DealtKeys> {
  return byOperator(await readKeyRecords(store))
}

/** All stored records, including replaced ones. @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function readKeyRecords(store: Store): Promise<readonly EncryptionKeyRecord[]> {
  const value = await store.secret(NAME)
  const stored = value === undefined ? [] : Stored.safeParse(tryJson(value)).data
  if (stored === undefined)
    throw storeCorrupt(NAME.kind, 'The stored record of encryption keys cannot be read.', {
      hint: KEEP_STORE_HINT,
    })
  return stored
}

export function byOperator(records: readonly EncryptionKeyRecord[]): DealtKeys {
  return new Map(records.map((record) => [record.operator, record]))
}

/** @param proposal - Accepted, so its keys are no older than the stored ones or the last output's. */
export async function dealtKeyWrites(
  { deps, state }: Runtime,
  proposal: Proposal,
): Promise<Write[]> {
  const stored = await readKeyRecords(deps.store)
  const [before, named] = [byOperator(stored), byOperator(recordsOf(proposal))]
  const { members, leaves } = proposal.terms
  const operators = [...members.map((one) => one.address), ...leaves.map((one) => one.operator)]
  const after = operators.flatMap((operator) => named.get(operator) ?? before.get(operator) ?? [])
  const isSame = after.every(({ operator, signature }) =>
    equalBytes(signature, before.get(operator)?.signature ?? new Uint8Array()),
  )
  if (isSame) return []
  const { log, attempts } = state()
  const inUse = [...log.winners.map((one) => one.output), ...attempts.map((one) => one.terms)]
  const replaced = stored.filter(({ operator, encryptionKey }) => {
    const isThisKey = (other: { encryptionKey: Uint8Array }): boolean =>
      equalBytes(other.encryptionKey, encryptionKey)
    return (
      after.some((newest) => newest.operator === operator && !isThisKey(newest)) &&
      inUse.some((terms) => terms.members.some((one) => one.address === operator && isThisKey(one)))
    )
  })
  return [{ type: 'putSecret', name: NAME, value: writeJson([...replaced, ...after]) }]
}
