/** Lets commands read a release from the operators when the RPC providers have pruned its event. @module */

import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import type { AppReleases } from '../../sdk/chain/app-releases.ts'
import { readOperatorSet } from '../../sdk/chain/operators.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import { fetchReleaseCopy, withEventFallback } from '../../sdk/chain/release-copies.ts'
import { isRegistryV2 } from '../../sdk/chain/release-record.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, refusalAsNothing } from '../../sdk/errors.ts'

type SetContracts = Pick<
  EigenxConfig['operators'],
  'avs' | 'operatorSetId' | 'allocationManager' | 'keyRegistrar'
>

/** Only version 2 of the app registry has the hashes that verify an operator's copy. */
export function withStoredReleases(
  reader: ChainReader,
  appController: Address,
  { avs, operatorSetId, allocationManager = avs, keyRegistrar = avs }: SetContracts,
): ChainReader {
  if (!isRegistryV2(appController)) return reader
  const contracts = { avs, operatorSetId, allocationManager, keyRegistrar }
  return withEventFallback(reader, appController, {
    find: async (place) => {
      const set = await readOperatorSet(reader, contracts).catch(refusalAsNothing())
      const urls = set?.operators.map(({ socket }) => socket).filter((url) => url !== '')
      return urls && (await fetchReleaseCopy(reader, place, urls))
    },
  })
}

/** A plan needs the releases on chain. @throws EigenxError CHAIN_*, RELEASE_NOT_FOUND */
export function requireReadable({ unavailable: cause }: AppReleases): void {
  if (cause === undefined) return
  throw new EigenxError(cause.code, cause.shortMessage, cause.details, {
    hint: 'Nothing was sent. Use RPC providers that keep old events. "release upgrade --replace-secrets" publishes without comparing.',
    cause,
  })
}
