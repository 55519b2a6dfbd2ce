/**
 * Selects the share that serves a request (docs/explanation/protocol.md, Epochs). The version at a
 * given time is the same function of the log on every operator.
 *
 * - The version active at time T is the settled output with the greatest `activateAt` not after T.
 * - A future time counts as now, so a client's fast clock cannot select an inactive version.
 * - A time before the grace period maps to the oldest retained version. A time before the DKG has
 *   no version, whereas an imported key also serves times before its import.
 * - An operator without the share of that exact version refuses. It never uses another share.
 *
 * The rest of the operator gets the `KeyService`, which computes with a share and never returns it.
 * @module
 */
import type { Hash32 } from '../../sdk/chain/types.ts'
import { partialSign } from '../../sdk/crypto/bls.ts'
import { delegatePoint, proveDelegated } from '../../sdk/crypto/delegation.ts'
import { DEFAULT_GENERATIONS } from '../../sdk/crypto/generation.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { LruMap } from '../../sdk/lru.ts'
import { versionAt, type Winner } from '../../sdk/protocol/log.ts'
import { isOrigin } from '../../sdk/protocol/terms.ts'
import type { CertifiedOutput, Output } from '../../sdk/protocol/types.ts'
import type { Clock } from './ports.ts'

/** Oldest first. */
export type SettledOutputs = readonly (CertifiedOutput & Partial<Pick<Winner, 'tenures'>>)[]

/** Settled outputs, and the shares this operator holds of them, by output hash. */
export type KeyRing = {
  outputs: SettledOutputs
  shares: ReadonlyMap<Hash32, bigint>
  /** Unix seconds. Versions that were active at this time or later are never erased on purpose. */
  retainedSince: number
}

/** What is public of the key version that serves one request. */
type PublicVersion = {
  /** `activateAt`, Unix seconds: the version number that clients see. */
  version: number
  epoch: number
  output: Output
  hash: Hash32
}

/** `share` is secret. */
export type KeyVersion = PublicVersion & { share: bigint }

/** A version with the operations of delegated decryption (`sdk/crypto/delegation.ts`). */
export type ServedVersion = PublicVersion & {
  delegatePoint(point: Uint8Array): Uint8Array
  proveDelegated(
    points: readonly Uint8Array[],
    partials: readonly Uint8Array[],
    publicShare: Uint8Array | undefined,
  ): Uint8Array
}

/** Partial keys have 48 bytes and are secret. `others`: those of further requested generations. */
export type PartialKeys = Omit<PublicVersion, 'output'> & {
  partial: Uint8Array
  others?: readonly Uint8Array[]
}

type Versions<Version> = {
  /** The active version; `undefined` before the first one, or if its share is not held. */
  active(): Version | undefined
  /**
   * @param unixSeconds - The time the client names; 0 or less means now.
   * @throws KEY_NOT_READY, KEY_VERSION_NOT_FOUND, KEY_SHARE_MISSING
   */
  at(unixSeconds: number): Version
  /** The active public output, whether or not its share is held. */
  activeOutput(): CertifiedOutput | undefined
}

export type KeyService = Versions<ServedVersion> & {
  /**
   * This operator's partial key for an app. Partial keys of the active version are cached in memory
   * until another version becomes active.
   * @param generations - Default: only generation 0.
   * @throws as `at`
   */
  sign(unixSeconds: number, appId: string, generations?: readonly number[]): PartialKeys
}

/** The size of the partial key cache, and the longest id that it holds. App ids are shorter. */
const MAX_PARTIALS = 4096
const MAX_CACHED_ID_LENGTH = 64

/**
 * A version serves a time before its activation only if it is an origin, or if it was active when
 * the grace period began, so that its predecessor was rightly erased.
 */
function servesTime({ output }: CertifiedOutput, time: number, ring: KeyRing): boolean {
  return output.activateAt <= Math.max(time, ring.retainedSince) || isOrigin(output)
}

/** An operator with a slow clock sees a future activation while its peers already serve the key. */
function notActiveYet({ outputs: [first] }: KeyRing, nowSeconds: number): EigenxError {
  const [message, hint] =
    first === undefined
      ? [
          'This operator set has no active key yet.',
          'Key generation may still be running; try again in a minute.',
        ]
      : [
          `This operator has no active key yet: by its clock, the key activates in ${first.output.activateAt - nowSeconds} seconds.`,
          'Try again then. If other operators already serve, this operator’s clock is behind.',
        ]
  return new EigenxError('KEY_NOT_READY', message, {}, { hint })
}

type KeyDeps = { keyRing(): KeyRing; clock: Clock }

export function selectVersions(deps: KeyDeps): Versions<KeyVersion> {
  const now = () => Math.floor(deps.clock() / 1000)
  const activeOutput = (): CertifiedOutput | undefined =>
    deps.keyRing().outputs.findLast(({ output }) => output.activateAt <= now())
  const at = (unixSeconds: number): KeyVersion => {
    const ring = deps.keyRing()
    const time = unixSeconds > 0 ? Math.min(unixSeconds, now()) : now()
    if (activeOutput() === undefined) throw notActiveYet(ring, now())
    const found = versionAt(ring.outputs, time)
    if (found === undefined || !servesTime(found, time, ring))
      throw new EigenxError(
        'KEY_VERSION_NOT_FOUND',
        'This operator retains no key version that was active at that time.',
        { attestationTime: unixSeconds },
      )
    const share = ring.shares.get(found.hash)
    const version = found.output.activateAt
    if (share === undefined)
      throw new EigenxError(
        'KEY_SHARE_MISSING',
        'This operator does not hold a share of the active key version.',
        { version },
        { hint: 'Use the other operators. This one gets a share again in the next epoch.' },
      )
    return { version, epoch: found.output.epoch, output: found.output, hash: found.hash, share }
  }
  return {
    at,
    activeOutput,
    active: () => {
      const current = activeOutput()
      return current !== undefined && deps.keyRing().shares.has(current.hash) ? at(0) : undefined
    },
  }
}

export function withoutShare({ share, ...version }: KeyVersion): ServedVersion {
  return {
    ...version,
    delegatePoint: (point) => delegatePoint(share, point),
    proveDelegated: (...statement) => proveDelegated(share, ...statement),
  }
}

export function createKeyService(deps: KeyDeps): KeyService {
  const { at, active, activeOutput } = selectVersions(deps)
  let cached = { share: 0n, partials: new LruMap<string, Uint8Array>(MAX_PARTIALS) }
  const partialOf = (
    { share, hash }: KeyVersion,
    appId: string,
    generation: number,
  ): Uint8Array => {
    if (hash !== activeOutput()?.hash || appId.length > MAX_CACHED_ID_LENGTH)
      return partialSign(share, appId, generation)
    if (share !== cached.share) cached = { share, partials: new LruMap(MAX_PARTIALS) }
    // Generation 0 has a prefix too: `/app/sign` takes any text for an app id.
    const name = `${generation}:${appId}`
    const partial = cached.partials.get(name) ?? partialSign(share, appId, generation)
    cached.partials.set(name, partial)
    // A copy, because the caller zeroes it.
    return partial.slice()
  }
  return {
    at: (unixSeconds) => withoutShare(at(unixSeconds)),
    sign: (unixSeconds, appId, [first = 0, ...further] = DEFAULT_GENERATIONS) => {
      const key = at(unixSeconds)
      const { version, epoch, hash } = key
      const signed = { version, epoch, hash, partial: partialOf(key, appId, first) }
      const others = further.map((generation) => partialOf(key, appId, generation))
      return others.length === 0 ? signed : { ...signed, others }
    },
    activeOutput,
    active: () => {
      const version = active()
      return version && withoutShare(version)
    },
  }
}
