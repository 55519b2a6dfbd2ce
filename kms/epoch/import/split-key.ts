/**
 * Trusted-dealer sharing of a delegation tenant's existing key. `delegation split` writes the file
 * on the machine that has the key, and `kms import` reads it.
 *
 * As in a dealing, each share is encrypted to the key that its operator announces for this tenant.
 * So the file is not secret, and all operators get the same one. Each verifies its share against
 * the Feldman commitment.
 * @module
 */

import * as z from 'zod'
import { parseHex, toHex, tryJson } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { groupOf } from '../../../sdk/crypto/group.ts'
import type { Rng } from '../../../sdk/crypto/scalars.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { requestInvalid, unlessRefused } from '../../../sdk/errors.ts'
import { readJsonDocument } from '../../../sdk/node/documents.ts'
import { MAX_MEMBERS } from '../../../sdk/protocol/codec.ts'
import { openShare, type ShareRoute, sealShare } from '../../../sdk/protocol/dealing.ts'
import {
  diffieHellman,
  parseRistrettoScalar,
  randomRistrettoScalar,
  ristrettoPublicKey,
} from '../../../sdk/protocol/ristretto.ts'
import { importRoot } from '../../../sdk/protocol/terms.ts'
import type { Domain, Member } from '../../../sdk/protocol/types.ts'
import type { Store } from '../../store/store.ts'

type Tenant = NonNullable<Domain['delegation']>

const Bytes = z
  .string()
  .max(200)
  .regex(/^0x([0-9a-f]{2})+$/)
  .transform((text) => parseHex(text) ?? z.NEVER)
const SplitKey = z.object({
  chainId: z.int(),
  contract: z.templateLiteral(['0x', z.string()]),
  /** Points in the protocol's encoding; the first is the public key. */
  commitment: z.array(Bytes).min(1).max(MAX_MEMBERS),
  ephemeral: Bytes,
  shares: z.record(z.string(), Bytes),
})
export type SplitKey = z.output<typeof SplitKey>

const group = groupOf({ delegation: true })
const { evaluatePolynomial, randomPolynomial, shareMatchesCommitment } = sharingOver(group)

const routeOf = ({ contract }: Tenant, mpk: Uint8Array, recipient: Address): ShareRoute => ({
  attemptId: importRoot(mpk),
  dealer: contract,
  recipient,
})

/**
 * @param key - Secret, 32 bytes.
 * @returns The file's text.
 * @throws SHARE_INVALID if the bytes are not a valid key
 */
export function splitKey(
  tenant: Tenant,
  key: Uint8Array,
  { threshold, members }: { threshold: number; members: readonly Member[] },
  rng: Rng,
): string {
  const polynomial = randomPolynomial(group.parseScalar(key), threshold - 1, rng)
  const [mpk = key, ...others] = polynomial.map(group.publicShareOf)
  const ephemeral = randomRistrettoScalar(rng)
  const shares = members.map(({ address, encryptionKey }) => {
    const shared = diffieHellman(ephemeral, encryptionKey)
    if (shared === undefined) throw new RangeError('an encryption key is not a valid point')
    const share = evaluatePolynomial(polynomial, group.operatorX(address))
    return [address, toHex(sealShare(group, shared, routeOf(tenant, mpk, address), share))]
  })
  return JSON.stringify({
    ...tenant,
    commitment: [mpk, ...others].map(toHex),
    ephemeral: toHex(ristrettoPublicKey(ephemeral)),
    shares: Object.fromEntries(shares),
  })
}

/** @returns `undefined` for any other file. */
export function parseSplitKey(text: string): SplitKey | undefined {
  return SplitKey.safeParse(tryJson(text)).data
}

/** @throws EigenxError REQUEST_INVALID if the file has the members of a split key, but is damaged */
export function refuseDamagedSplitKey(text: string): void {
  const { commitment, shares } = Object(tryJson(text))
  const { problem } = readJsonDocument(SplitKey, text)
  if ((commitment ?? shares) !== undefined && problem !== undefined)
    throw requestInvalid('file', `the file of "delegation split" is damaged: ${problem}`)
}

/**
 * Decrypts and verifies this operator's share.
 * @param store - The store of the tenant's key, which has the encryption keys.
 * @throws EigenxError REQUEST_INVALID, STORE_UNAVAILABLE
 */
export async function openSplitKey(
  store: Store,
  operator: Address,
  { commitment, ephemeral, shares, ...tenant }: SplitKey,
): Promise<{ share: bigint; mpk: Uint8Array }> {
  const [mpk] = commitment
  const points = unlessRefused(() => commitment.map(group.parsePoint))
  const sealed = shares[operator]
  if (mpk !== undefined && points !== undefined && sealed !== undefined)
    for (const name of await store.secretNames('encryption-key')) {
      const secret = parseRistrettoScalar((await store.secret(name)) ?? new Uint8Array())
      const shared = secret === undefined ? undefined : diffieHellman(secret, ephemeral)
      const share = shared && openShare(group, shared, routeOf(tenant, mpk, operator), sealed)
      if (share && shareMatchesCommitment(share, group.operatorX(operator), points))
        return { share, mpk }
    }
  throw requestInvalid('file', 'The file has no share that this operator can open.', {
    hint: 'The key was split for other operators, or before this operator had its store. Split it again.',
  })
}
