/** What a running app serves at its well-known path, and the key proofs in that response. Pure. @module */
import * as z from 'zod'
import { verifyKeyProof } from '../../sdk/browser.ts'
import { bytesToHex, tryJson } from '../../sdk/bytes.ts'
import { unlessRefused } from '../../sdk/errors.ts'

const MAX_PROOFS = 16

const WellKnown = z.object({
  version: z.literal(1),
  appId: z.string().regex(/^0x[0-9a-fA-F]{40}$/),
  attestation: z.looseObject({
    initdata: z.object({ algorithm: z.string().max(16), digest: z.string().max(128) }),
  }),
  proofs: z
    .array(z.object({ kind: z.string(), key: z.string(), signature: z.string() }))
    .max(MAX_PROOFS),
  /** Unsigned, so only a verified connection vouches for them. A URL must fit into a CAA record. */
  acmeAccounts: z
    .array(
      z.object({ generation: z.int(), url: z.string().regex(/^https:\/\/[\w.:/%~=-]{1,240}$/) }),
    )
    .max(MAX_PROOFS)
    .optional()
    .catch(undefined),
})
type WellKnown = z.infer<typeof WellKnown>

export const parseWellKnown = (body: Uint8Array): WellKnown | undefined =>
  WellKnown.safeParse(tryJson(body)).data

/** A response, with the connection that delivered it. */
export type Visit = {
  nonce: string
  document: WellKnown
  host: string
  /** SubjectPublicKeyInfo of the server's certificate, DER. */
  spki: Uint8Array
  /** Why the certificate is not valid for the host. Never set for loopback. */
  certificateProblem: string | undefined
}

/** @returns The kind of the signer's valid proof of that key, which is `kind` or `kind-imported`. */
export function findProofKind(
  { proofs }: WellKnown,
  signer: { appId: string; masterPublicKey: string; generation: number },
  kind: string,
  key: Uint8Array,
): string | undefined {
  return proofs.find(
    (proof) =>
      [kind, `${kind}-imported`].includes(proof.kind) &&
      proof.key === bytesToHex(key) &&
      unlessRefused(() => verifyKeyProof({ ...signer, proof })),
  )?.kind
}
