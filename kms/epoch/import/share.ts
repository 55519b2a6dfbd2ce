/**
 * Imports the key of an older operator set from the shares that its members exported.
 *
 * The log's first epoch is then a reshare without a previous output. Each dealer's constant term is
 * its imported share, with a proof of knowledge. The constant terms must interpolate to the master
 * public key that the attempt's `prev` commits to, which fails if any share is wrong. So one epoch
 * both verifies the old shares and replaces them.
 * @module
 */
import { concatBytes, fromUintBE } from '../../../sdk/bytes.ts'
import type { Hash32 } from '../../../sdk/chain/types.ts'
import { G2_BYTES } from '../../../sdk/crypto/bls.ts'
import { type Group, groupOf } from '../../../sdk/crypto/group.ts'
import type { Rng } from '../../../sdk/crypto/scalars.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { isEigenxError, storeCorrupt } from '../../../sdk/errors.ts'
import { importRoot } from '../../../sdk/protocol/terms.ts'
import type { SecretName, Store, Write } from '../../store/store.ts'
import {
  type ComputeContext,
  chunkedMsm,
  type OpenedDealing,
} from '../arithmetic/check-dealings.ts'
import type { EpochReport } from '../ports.ts'

export type ImportedShare = {
  /** This operator's share of the old set's key: secret. */
  share: bigint
  mpk: Uint8Array
  /** The `prev` of the first epoch. */
  root: Hash32
}

const NAME: SecretName = { kind: 'imported-share', epoch: 0, id: '' }
const SCALAR_BYTES = 32
/**
 * Subsets of dealings to try. With three wrong shares of thirty, all tries fail once in three
 * million times. A later attempt samples other subsets.
 */
const MAX_TRIES = 500

export function importedShareWrite(group: Group, share: bigint, mpk: Uint8Array): Write {
  const value = concatBytes(group.serializeScalar(share), mpk)
  return { type: 'putSecret', name: NAME, value }
}

/** @throws STORE_CORRUPT, STORE_UNAVAILABLE */
export async function readImportedShare(
  { parsePoint, parseScalar }: Group,
  store: Store,
): Promise<ImportedShare | undefined> {
  const bytes = await store.secret(NAME)
  if (bytes === undefined) return undefined
  try {
    if (bytes.length !== SCALAR_BYTES + G2_BYTES) throw new RangeError('length')
    const mpk = bytes.slice(SCALAR_BYTES)
    parsePoint(mpk)
    return { share: parseScalar(bytes.subarray(0, SCALAR_BYTES)), mpk, root: importRoot(mpk) }
  } catch (cause) {
    if (!isEigenxError(cause) && !(cause instanceof RangeError)) throw cause
    throw storeCorrupt('imported-share', 'The stored imported share is invalid.', { cause })
  }
}

/**
 * The dealings whose constant terms are shares of the key that `root` commits to.
 *
 * A failed interpolation does not show which share is wrong. So subsets of size `needed` are tried
 * until one gives the key. Each other dealing is then tested by substituting it into that subset.
 * With w wrong shares of n, C(n-w, needed) of the C(n, needed) subsets give the key.
 * @param needed - The minimum number of dealings in an output.
 * @returns In the order of `opened`; `undefined` if no subset that was tried gives the key.
 */
export async function consistentDealings(
  work: ComputeContext,
  opened: readonly OpenedDealing[],
  needed: number,
  root: Hash32,
): Promise<readonly OpenedDealing[] | undefined> {
  if (opened.length < needed) return undefined
  if ((await keyRootOf(work, opened)) === root) return opened
  for (const found of subsets(opened, needed, work.rng)) {
    await work.pause()
    if ((await keyRootOf(work, found)) !== root) continue
    const consistent = new Set(found)
    for (const other of opened.filter((dealing) => !found.includes(dealing))) {
      await work.pause()
      if ((await keyRootOf(work, [...found.slice(1), other])) === root) consistent.add(other)
    }
    return opened.filter((dealing) => consistent.has(dealing))
  }
  return undefined
}

/** All subsets of this size, or `MAX_TRIES` random ones if there are more. */
function* subsets<T>(items: readonly T[], count: number, rng: Rng): Generator<readonly T[]> {
  if (binomial(items.length, count) <= MAX_TRIES) yield* combinations(items, count)
  else for (let tries = 0; tries < MAX_TRIES; tries++) yield randomSubset(items, count, rng)
}

function* combinations<T>(items: readonly T[], count: number): Generator<readonly T[]> {
  if (count === 0) return yield []
  for (let first = 0; first + count <= items.length; first++)
    for (const rest of combinations(items.slice(first + 1), count - 1))
      yield [items[first] as T, ...rest]
}

export function randomSubset<T>(items: readonly T[], count: number, rng: Rng): readonly T[] {
  const left = [...items]
  return Array.from({ length: count }, () => {
    const at = Number(fromUintBE(rng(16)) % BigInt(left.length))
    return left.splice(at, 1)[0] as T
  })
}

function binomial(n: number, k: number): number {
  let ways = 1
  for (let i = 1; i <= k; i++) ways = (ways * (n - k + i)) / i
  return ways
}

async function keyRootOf(
  work: ComputeContext,
  opened: readonly OpenedDealing[],
): Promise<Hash32 | undefined> {
  const constants = opened.flatMap(({ points }) => points.slice(0, 1))
  if (constants.length !== opened.length || opened.length === 0) return undefined
  const group = groupOf(work.domain)
  const xs = opened.map(({ dealer }) => group.operatorX(dealer))
  const sum = await chunkedMsm(work, constants, sharingOver(group).lagrangeAtZero(xs))
  return importRoot(group.serializePoint(sum))
}

/**
 * Erases the imported share, and those that a migration retained, once the log has their key.
 * @param mpk - Of a settled winner. Shares of a different key are kept: they may be its last ones.
 */
export async function eraseImportedShares(
  { store, report }: { store: Store; report: (report: EpochReport) => void },
  imported: ImportedShare,
  mpk: Uint8Array,
): Promise<void> {
  if (imported.root !== importRoot(mpk)) {
    const event = 'the log has a different master key than the imported share, which is kept'
    return report({ level: 'error', event })
  }
  const names = await store.secretNames(NAME.kind)
  await store.commit(names.map((name) => ({ type: 'eraseSecret', name })))
  report({ level: 'info', event: 'imported share erased' })
}
