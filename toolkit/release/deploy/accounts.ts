/**
 * The ACME accounts for an app's CAA records. The host chooses the server that responds, so the app id,
 * the master public key, the key generation and the domain all come from the release. Pure.
 * @module
 */
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { tlsProofKey } from '../../../sdk/crypto/key-proof.ts'
import { findProofKind, type Visit } from '../../live/response.ts'

/** @returns The accounts' URLs, or why the response does not show them. */
export function verifyAccounts(
  { document, spki }: Visit,
  domain: string,
  { appId, operators, keyGenerations = [0], mnemonic }: EigenxConfig,
): string[] | string {
  const [generation = 0] = keyGenerations
  const { masterPublicKey } = operators
  if (masterPublicKey === undefined) return 'eigenx.toml has no operators.master_public_key.'
  const signer = { appId, masterPublicKey, generation }
  const kind = findProofKind(document, signer, 'tls', tlsProofKey(domain, spki))
  if (kind === undefined)
    return `The server’s TLS key is not this app’s key for ${domain}. The load balancer must pass TCP through, and must not end TLS.`
  // A proof from before a change of the mnemonic stays valid, and the old mnemonic may have leaked.
  if (kind !== (mnemonic === 'imported' ? 'tls-imported' : 'tls'))
    return `The server’s TLS key comes from ${kind === 'tls' ? 'the derived' : 'an imported'} mnemonic, which the setting "mnemonic" of eigenx.toml does not name.`
  // The account key of an older generation may have leaked too.
  const urls = keyGenerations
    .filter((one) => one >= generation)
    .map((one) => document.acmeAccounts?.find((account) => account.generation === one)?.url)
  return urls.every((url) => url !== undefined)
    ? urls
    : 'The sidecar has no account at the CA yet. "eigenx-tee logs" shows the cause.'
}
