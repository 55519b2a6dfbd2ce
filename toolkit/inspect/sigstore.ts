/**
 * Verifies a Sigstore bundle of GitHub's build provenance, offline. Load it only when there is a
 * bundle: the libraries take 1 MB.
 *
 * The embedded trust root is the target `trusted_root.json` of Sigstore's public TUF repository
 * (https://tuf-repo-cdn.sigstore.dev, Apache-2.0), as @sigstore/tuf 4.0.2 ships it. The certificate
 * extensions are defined in Fulcio's "Sigstore OID information".
 * @module
 */
import { bundleFromJSON } from '@sigstore/bundle'
import { TrustedRoot } from '@sigstore/protobuf-specs'
import {
  type SignedEntity,
  type Signer,
  toSignedEntity,
  toTrustMaterial,
  Verifier,
} from '@sigstore/verify'
import { fromBER, Utf8String } from 'asn1js'
import PUBLIC_ROOT from '../../certs/roots/sigstore-trusted-root.json' with { type: 'json' }
import { UsageError } from '../io.ts'
import type { ImageSource } from './report.ts'

const GITHUB_ISSUER = 'https://token.actions.githubusercontent.com'
const FULCIO = '1.3.6.1.4.1.57264.1'
const EXTENSIONS = { issuer: 8, workflow: 9, runner: 11, repository: 12, commit: 13 } as const

/** @returns Who signed the bundle's statement, or why the bundle is refused. */
export type VerifyBundle = (bundle: unknown) => Omit<ImageSource, 'image'> | string

/** @param roots - A parsed `trusted_root.json`, or a list of which any may vouch. @throws UsageError */
export function createBundleVerifier(roots: unknown = PUBLIC_ROOT): VerifyBundle {
  const verifiers = (Array.isArray(roots) && roots.length > 0 ? roots : [roots]).map(openRoot)
  return (bundle) => {
    let signer: Signer
    try {
      const parsed = bundleFromJSON(bundle)
      // A message signature beside the envelope would be verified in its place.
      if (parsed.content.$case !== 'dsseEnvelope') return 'its Sigstore bundle signs no statement'
      signer = verifyWithAny(verifiers, toSignedEntity(parsed))
    } catch (error) {
      return `its Sigstore bundle is invalid (${error instanceof Error ? error.message : error})`
    }
    const read = (name: keyof typeof EXTENSIONS): string => {
      const id = `${FULCIO}.${EXTENSIONS[name]}`
      const found = signer.identity?.oids?.find(({ oid }) => oid?.id.join('.') === id)
      const value = found && fromBER(new Uint8Array(found.value)).result
      return value instanceof Utf8String ? value.getValue() : ''
    }
    if (read('issuer') !== GITHUB_ISSUER) return 'its provenance was not signed by GitHub Actions'
    if (read('runner') !== 'github-hosted') return 'it was not built on a GitHub-hosted runner'
    // With a reusable workflow, the certificate's subject names another repository than this.
    return { repository: read('repository'), commit: read('commit'), workflow: read('workflow') }
  }
}

function verifyWithAny(verifiers: readonly Verifier[], entity: SignedEntity): Signer {
  const problems = new Set<unknown>()
  for (const verifier of verifiers)
    try {
      return verifier.verify(entity)
    } catch (error) {
      problems.add(error instanceof Error ? error.message : error)
    }
  throw new Error([...problems].join('; '))
}

/** GitHub's instance for private repositories has a timestamp authority, but no logs. */
function openRoot(root: unknown): Verifier {
  try {
    const material = toTrustMaterial(TrustedRoot.fromJSON(root))
    if (material.certificateAuthorities.length === 0) throw new RangeError('no authority')
    return new Verifier(material, {
      tlogThreshold: Math.min(material.tlogs.length, 1),
      ctlogThreshold: Math.min(material.ctlogs.length, 1),
      timestampThreshold: 1,
    })
  } catch {
    throw new UsageError('--sigstore-root: expected a Sigstore trusted_root.json')
  }
}
