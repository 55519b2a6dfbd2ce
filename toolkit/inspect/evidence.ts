/**
 * Verifies an app's attestation under the network file's reference values, and fetches the VCEK, CRLs
 * or DCAP collateral that the evidence lacks.
 * @module
 */

import { AMD_ANCHORS } from '../../certs/amd/anchors.ts'
import { createSnpRevocationMemory, openSnpCrl } from '../../certs/amd/crl.ts'
import { SNP_LISTS } from '../../certs/amd/crl-names.ts'
import { vcekUrl } from '../../certs/amd/vcek.ts'
import { type AttestedData, verifyAttestation } from '../../certs/attestation.ts'
import { cloudAnchorsOf } from '../../certs/cloud-tpm/roots.ts'
import { INTEL_ANCHORS } from '../../certs/intel/anchors.ts'
import type { TdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { recogniseEvidence } from '../../certs/kinds.ts'
import { findMissingVcek } from '../../certs/missing-vcek.ts'
import { TEE_NAMES } from '../../certs/platforms.ts'
import {
  appraiseEvidence,
  bindEvidence,
  type EvidenceTrust,
  platformOfClaims,
} from '../../certs/verify.ts'
import { CERTIFICATE_LIMIT } from '../../certs/x509/pem.ts'
import { factsOf } from '../../kms/authorize/pod.ts'
import { settingsAt } from '../../kms/authorize/validity.ts'
import type { Anchors } from '../../kms/collateral/anchors.ts'
import { DownloadError, download } from '../../kms/collateral/download.ts'
import { fetchSnpCrl, fetchTdxCollateral } from '../../kms/collateral/services.ts'
import type { KmsConfig } from '../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../kms/config/to-policy.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError, unlessRefused } from '../../sdk/errors.ts'
import { isLoopbackUrl } from '../../sdk/loopback.ts'
import type { Detail } from './report.ts'

export type Signer = { appId: string; masterPublicKey: string; generation: number }

/** @throws EigenxError as `verifyAttestation` */
export type VerifyEvidence = (
  signer: Signer,
  attestation: Readonly<Record<string, unknown>>,
) => Promise<Attested>

export type Attested = Pick<AttestedData, 'data' | 'vouchedBy' | 'environment'> & {
  enforcesInitdata: boolean
  /** `refused`: the image is not listed with `hardened_boot`, and the network requires that. */
  boot: 'hardened' | 'unhardened' | 'refused'
  /** The host's TCB is out of date, and passes only because of a grace period. */
  isInGrace: boolean
  details: Detail[]
}

type Crl = Parameters<typeof openSnpCrl>[0]
type Collateral = { crls: readonly Crl[]; tdx?: TdxCollateral | undefined }
/** The AMD product or Intel platform whose collateral a verification has asked for. */
type Wanted = { product?: string; fmspc?: string }
type OnLookup = (lookup: Wanted) => void
type Services = KmsConfig['collateral']
type Policy = ReturnType<typeof settingsAt>

export function createEvidenceVerifier(
  config: KmsConfig,
  anchors: Anchors,
  now: () => Date,
): VerifyEvidence {
  return async (signer, attestation) => {
    const certificates = await fetchMissingVcek(attestation.evidence, config.collateral, anchors)

    const verifyWith = (collateral: Collateral, onLookup?: OnLookup): Attested => {
      const nowSeconds = Math.floor(now().getTime() / 1000)
      const policy = settingsAt(decisionSettings(config), nowSeconds)
      const trust = createTrust(anchors, collateral, nowSeconds, onLookup)
      const input = { ...signer, attestation, certificates, trust, policy, nowSeconds }
      return describeAttested(verifyAttestation(input), policy, nowSeconds)
    }

    // Only the verifier knows which collateral the evidence needs. So try without any, note what
    // the verifier looks up, and fetch that for a second attempt.
    const wanted: Wanted = {}
    try {
      return verifyWith({ crls: [] }, (lookup) => Object.assign(wanted, lookup))
    } catch (error) {
      if (!lacksCollateral(error)) throw error
    }
    return verifyWith(await fetchCollateral(wanted, config.collateral, anchors))
  }
}

function createTrust(
  anchors: Anchors,
  { crls, tdx }: Collateral,
  nowSeconds: number,
  onLookup?: OnLookup,
): EvidenceTrust {
  return {
    anchors: anchors.snp,
    ...cloudAnchorsOf(anchors),
    revocation: {
      memory: createSnpRevocationMemory(),
      lists: (product) => {
        onLookup?.({ product })
        return crls.map((crl) => openSnpCrl(crl, anchors.snp, new Map(), nowSeconds))
      },
    },
    tdx: {
      anchors: anchors.tdx,
      sources: {
        findCollateral: ({ fmspc }) => {
          onLookup?.({ fmspc })
          return tdx
        },
      },
    },
  }
}

function describeAttested(
  { data, vouchedBy, claims, initdata, environment }: AttestedData,
  policy: Policy,
  nowSeconds: number,
): Attested {
  const { measurement } = factsOf(claims)
  const details: Detail[] = [['hardware', TEE_NAMES[platformOfClaims(claims)]]]
  if (measurement !== undefined) details.push(['measurement', measurement])

  // The evidence has passed already. It is appraised again only to learn of a grace period.
  let isInGrace = false
  appraiseEvidence(claims, policy, nowSeconds, [], () => {
    isInGrace = true
  })

  const bound = bindEvidence(claims, initdata, policy)
  const bootIfUnhardened = policy.requireHardenedBoot ? 'refused' : 'unhardened'
  return {
    data,
    vouchedBy,
    ...(environment && { environment }),
    enforcesInitdata: bound.imageEnforcesInitdata,
    boot: bound.imageHasHardenedBoot ? 'hardened' : bootIfUnhardened,
    isInGrace,
    details,
  }
}

function lacksCollateral(error: unknown): boolean {
  const lacksCrl = isEigenxError(error) && Object(error.details).check === 'snp.crl.present'
  return lacksCrl || isEigenxError(error, 'COLLATERAL_UNAVAILABLE')
}

// The vendors' services have no collateral for a devnet's simulated chips.
const queriesAmd = (services: Services, anchors: Anchors): boolean =>
  anchors.snp === AMD_ANCHORS || isLoopbackUrl(services.amdUrl)
const queriesIntel = (services: Services, anchors: Anchors): boolean =>
  anchors.tdx === INTEL_ANCHORS || isLoopbackUrl(services.intelUrl)

/** @returns The first candidate that AMD has. Empty if the evidence needs none, or is malformed. */
async function fetchMissingVcek(
  text: unknown,
  services: Services,
  anchors: Anchors,
): Promise<Uint8Array[]> {
  const ids = unlessRefused(() => {
    const evidence = recogniseEvidence(utf8ToBytes(String(text))).parse()
    return findMissingVcek(evidence, anchors.snp)?.ids
  })
  if (ids === undefined) return []
  if (!queriesAmd(services, anchors)) throw notAtKds('VCEK')

  const options = { timeoutMs: services.timeoutMs }
  for (const id of ids) {
    const url = vcekUrl(id, services.amdUrl)
    const response = await download(url, CERTIFICATE_LIMIT, options).catch(ignoreFailedDownload)
    if (response !== undefined) return [response.body]
  }
  throw notAtKds('VCEK')
}

async function fetchCollateral(
  wanted: Wanted,
  services: Services,
  anchors: Anchors,
): Promise<Collateral> {
  const options = { timeoutMs: services.timeoutMs }

  const crls: Crl[] = []
  const lists = queriesAmd(services, anchors) ? SNP_LISTS : []
  for (const list of lists.filter(({ product }) => product === wanted.product)) {
    const der = await fetchSnpCrl(list, services, options).catch(ignoreFailedDownload)
    if (der !== undefined) crls.push({ ...list, der })
  }
  if (wanted.product !== undefined && crls.length === 0) throw notAtKds('CRL')

  if (!queriesIntel(services, anchors) || wanted.fmspc === undefined) return { crls }
  return {
    crls,
    tdx: await fetchTdxCollateral(wanted.fmspc, services, options).catch(ignoreFailedDownload),
  }
}

const notAtKds = (files: string): EigenxError =>
  new EigenxError('COLLATERAL_UNAVAILABLE', `it needs a ${files}, and the AMD KDS gave none`, {
    files,
  })

function ignoreFailedDownload(error: unknown): undefined {
  if (error instanceof DownloadError || isEigenxError(error)) return undefined
  throw error
}
