/**
 * Key shares of codec version 1 in a migrated store.
 *
 * The set carries its key over by the import epoch (`epoch/import/share.ts`), in which all must deal
 * their shares of one output. Operators stop at different moments, so each retains every share that
 * it held, and the log selects the one to deal.
 * @module
 */
import { equalBytes } from '../../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../../sdk/chain/types.ts'
import { blsGroup } from '../../../sdk/crypto/group.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import type { SecretName } from '../../store/store.ts'
import type { OutputV1 } from './codec-v1.ts'

export function retainedShareName(output: Hash32): SecretName {
  return { kind: 'imported-share', epoch: 0, id: output }
}

/** @returns The share, if it matches the operator's public share in the output. */
export function matchShareV1(
  output: OutputV1,
  operator: Address,
  bytes: Uint8Array | undefined,
): bigint | undefined {
  const index = output.members.findIndex(({ address }) => address === operator.toLowerCase())
  const expected = output.publicShares[index]
  if (bytes === undefined || expected === undefined) return undefined
  return unlessRefused(() => {
    const share = blsGroup.parseScalar(bytes)
    return equalBytes(blsGroup.publicShareOf(share), expected) ? share : undefined
  })
}
