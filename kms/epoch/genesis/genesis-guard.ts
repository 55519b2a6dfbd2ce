/**
 * Prevents a second DKG for a set that already has a master key.
 *
 * While the log has no winner, every read passes through here before the state machine sees it.
 * Where the set has a key already (`existing-key.ts`), the operator's root names that key. It then
 * proposes, accepts and posts only an epoch that imports it, whatever `epoch.genesis` says.
 * @module
 */
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { blsGroup } from '../../../sdk/crypto/group.ts'
import { isCertifiedInOtherVersion } from '../../../sdk/protocol/codec.ts'
import { importRoot } from '../../../sdk/protocol/terms.ts'
import type { Domain, LogEntry } from '../../../sdk/protocol/types.ts'
import type { Store } from '../../store/store.ts'
import { type ImportedShare, importedShareWrite } from '../import/share.ts'
import type { EpochReport, MembershipPort, SignerPort } from '../ports.ts'
import { certifiedOutputV1, isNewerEntryOfOperator } from './existing-key.ts'
import { matchShareV1, retainedShareName } from './shares-v1.ts'

/** The `prev` of the first epoch, and this operator's share of that key. */
export type Origin = { root: Hash32; imported: ImportedShare | undefined }

type GuardDeps = {
  domain: Domain
  membership: MembershipPort
  store: Store
  signer: SignerPort
  report: (report: EpochReport) => void
}

/** @returns A function that inspects log entries and updates `origin`. */
export function createGenesisGuard(
  deps: GuardDeps,
  origin: Origin,
): (entries: readonly LogEntry[]) => Promise<void> {
  /** Epochs of the newest version 1 output, and of the one whose share is selected. */
  let [newest, selected] = [-1, -1]
  let hasReported = false
  const refuseGenesis = (root: Hash32, { epoch, body }: LogEntry, hint: string): void => {
    origin.root = root
    if (hasReported) return
    hasReported = true
    const event = `genesis refused: the log has a master key of codec version ${body[0]}`
    deps.report({ level: 'warn', event, epoch, detail: { hint } })
  }
  return async (entries) => {
    // The sort is stable: of two entries of one epoch, the first in the log won.
    const others = entries
      .filter(({ body }) => isCertifiedInOtherVersion(body))
      .sort((a, b) => b.epoch - a.epoch)
    if (others.length === 0) return
    const current = await deps.membership.current()
    const retained = new Set((await deps.store.secretNames('imported-share')).map(({ id }) => id))
    for (const entry of others) {
      const { epoch, outputHash } = entry
      if (epoch <= (retained.has(outputHash) ? selected : newest)) continue
      const output = await certifiedOutputV1(deps, current, entry)
      if (output === undefined) continue
      const root = importRoot(output.mpk)
      const bytes = await deps.store.secret(retainedShareName(outputHash))
      const share = matchShareV1(output, deps.signer.operator, bytes)
      if (share !== undefined) {
        await deps.store.commit([importedShareWrite(blsGroup, share, output.mpk)])
        origin.imported = { share, mpk: output.mpk, root }
        selected = epoch
      }
      // A share of a certified output outranks any entry that this operator had no part in.
      if (share !== undefined || selected < 0) refuseGenesis(root, entry, RESHARE_HINT)
      newest = Math.max(newest, epoch)
    }
    const newer = others.find((entry) => isNewerEntryOfOperator(current, entry))
    if (newer !== undefined && newest < 0 && origin.imported === undefined)
      refuseGenesis(UNREADABLE_ROOT, newer, 'Upgrade eigenx-tee to the release that the set runs.')
  }
}

const RESHARE_HINT =
  'The set reshares that key once a threshold of operators runs with migrated stores or backups: see docs/how-to/earlier-versions.md.'

/** Names no key, so no epoch can follow it. */
const UNREADABLE_ROOT: Hash32 = `0x${'ff'.repeat(32)}`
