/**
 * Verifies a Sigstore bundle of GitHub's build provenance, offline. Load it only when there is a
 * bundle: the libraries take 1 MB.
 *
 * The embedded trust root is the target `trusted_root.json` of Sigstore's public TUF repository
 * (https://tuf-repo-cdn.sigstore.dev, Apache-2.0), as @sigstore/tuf 4.0.2 ships it. The certificate
 * extensions are defined in Fulcio's "Sigstore OID information".
 * @module
 */
import { type Bundle, bundleFromJSON } from '@sigstore/bundle'
import { TrustedRoot } from '@sigstore/protobuf-specs'
import {
  type SignedEntity,
  type Signer,
  type TrustMaterial,
  toTrustMaterial,
  Verifier,
} from '@sigstore/verify'
import { fromBER, Utf8String } from 'asn1js'
import PUBLIC_ROOT from '../../certs/roots/sigstore-trusted-root.json' with { type: 'json' }
import { UsageError } from '../io.ts'
import { findUnsupported, toLoggedEntity } from './rekor.ts'
import type { ImageSource } from './report.ts'

const GITHUB_ISSUER = 'https://token.actions.githubusercontent.com'
const FULCIO = '1.3.6.1.4.1.57264.1'
const EXTENSIONS = {
  issuer: 8,
  workflow: 9,
  runner: 11,
  repository: 12,
  commit: 13,
  ref: 14,
  trigger: 20,
} as const
const NOT_GITHUB = 'its provenance was not signed by GitHub Actions'
const ROOT_HINT = 'give the output of `gh attestation trusted-root` with --sigstore-root'

export type Build = Omit<ImageSource, 'image'>
export type Refusal = {
  /**
   * `failed`: the bundle is invalid, or not that of a GitHub-hosted build. `untrusted`: another trust
   * root may verify it. `unsupported`: a later version may verify it.
   */
  kind: 'failed' | 'untrusted' | 'unsupported'
  reason: string
}

/** @returns The build that signed the bundle's statement, or why the bundle is refused. */
export type VerifyBundle = (bundle: unknown) => Build | Refusal

type Certificate = TrustMaterial['certificateAuthorities'][number]['certChain'][number]
type Root = { material: TrustMaterial; verifier: Verifier }

/** @param roots - A parsed `trusted_root.json`, or a list of which any may vouch. @throws UsageError */
export function createBundleVerifier(roots: unknown = PUBLIC_ROOT): VerifyBundle {
  const opened = (Array.isArray(roots) && roots.length > 0 ? roots : [roots]).map(openRoot)
  return (bundle) => {
    try {
      return verifyBundle(bundleFromJSON(bundle), opened)
    } catch (error) {
      return failed(`its Sigstore bundle is invalid (${messageOf(error)})`)
    }
  }
}

const failed = (reason: string): Refusal => ({ kind: 'failed', reason })
const messageOf = (error: unknown): string => String(error instanceof Error ? error.message : error)

function verifyBundle(bundle: Bundle, roots: readonly Root[]): Build | Refusal {
  // A message signature beside the envelope would be verified in its place.
  if (bundle.content.$case !== 'dsseEnvelope')
    return failed('its Sigstore bundle signs no statement')
  const format = findUnsupported(bundle)
  if (format !== undefined)
    return {
      kind: 'unsupported',
      reason: `this version of eigenx-tee cannot verify a Sigstore bundle with ${format}`,
    }
  const entity = toLoggedEntity(bundle, bundle.content.dsseEnvelope)
  if (entity.key.$case !== 'certificate') return failed(NOT_GITHUB)
  memoizeCertificate(entity.key.certificate)
  const { issuer } = entity.key.certificate
  const issuing = roots.filter(({ material }) =>
    material.certificateAuthorities.some(({ certChain }) =>
      certChain.some(({ subject }) => subject.equals(issuer)),
    ),
  )
  if (issuing.length === 0)
    return {
      kind: 'untrusted',
      reason: `the CA of its provenance is not in the trust root (for a private repository, ${ROOT_HINT})`,
    }
  const isKnown = (kind: 'tlogs' | 'ctlogs', id: Buffer): boolean =>
    issuing.some(({ material }) => material[kind].some(({ logID }) => logID.equals(id)))
  const stamps = entity.key.certificate.extSCT?.signedCertificateTimestamps ?? []
  if (
    !entity.tlogEntries.every(({ logId }) => isKnown('tlogs', logId.keyId)) ||
    !stamps.every(({ logID }) => isKnown('ctlogs', logID))
  )
    return {
      kind: 'untrusted',
      reason: `the transparency log of its provenance is not in the trust root (if the log is new, ${ROOT_HINT})`,
    }
  return readBuild(verifyWithAny(issuing, entity))
}

function verifyWithAny(roots: readonly Root[], entity: SignedEntity): Signer {
  const problems = new Set<string>()
  for (const { verifier } of roots)
    try {
      return verifier.verify(entity)
    } catch (error) {
      problems.add(messageOf(error))
    }
  throw new Error([...problems].join('; '))
}

function readBuild({ identity }: Signer): Build | Refusal {
  const read = (name: keyof typeof EXTENSIONS): string => {
    const id = `${FULCIO}.${EXTENSIONS[name]}`
    const found = identity?.oids?.find(({ oid }) => oid?.id.join('.') === id)
    const value = found && fromBER(new Uint8Array(found.value)).result
    return value instanceof Utf8String ? value.getValue() : ''
  }
  if (read('issuer') !== GITHUB_ISSUER) return failed(NOT_GITHUB)
  if (read('runner') !== 'github-hosted')
    return failed('it was not built on a GitHub-hosted runner')
  return {
    // With a reusable workflow, the certificate's subject names another repository than this.
    repository: read('repository'),
    commit: read('commit'),
    ref: read('ref'),
    trigger: read('trigger'),
    workflow: read('workflow'),
  }
}

/** GitHub's instance for private repositories has a timestamp authority, but no logs. */
function openRoot(root: unknown): Root {
  try {
    const material = toTrustMaterial(TrustedRoot.fromJSON(root))
    if (material.certificateAuthorities.length === 0) throw new RangeError('no authority')
    for (const { certChain } of [
      ...material.certificateAuthorities,
      ...material.timestampAuthorities,
    ])
      certChain.forEach(memoizeCertificate)
    const verifier = new Verifier(material, {
      tlogThreshold: Math.min(material.tlogs.length, 1),
      ctlogThreshold: Math.min(material.ctlogs.length, 1),
      timestampThreshold: 1,
    })
    return { material, verifier }
  } catch {
    throw new UsageError('--sigstore-root: expected a Sigstore trusted_root.json')
  }
}

/**
 * For each timestamp of each bundle, the library encodes the root's certificates and verifies their
 * signatures again, which takes most of its time. Neither result depends on the bundle or the date.
 */
function memoizeCertificate(certificate: Certificate): void {
  const der = certificate.root.toDER()
  certificate.root.toDER = () => der
  const verify = certificate.verify.bind(certificate)
  const byIssuer = new WeakMap<Certificate, boolean>()
  certificate.verify = (issuer = certificate) => {
    const isSigned = byIssuer.get(issuer) ?? verify(issuer)
    byIssuer.set(issuer, isSigned)
    return isSigned
  }
}
