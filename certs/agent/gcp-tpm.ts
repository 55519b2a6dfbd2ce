/**
 * Evidence on Compute Engine: the SNP report, and a quote of the vTPM that names the report.
 *
 * A quote over an attacker's report would lend the attacker this image's identity. So quotes are
 * available only through `collect`, which fetches the report itself.
 *
 * The TPM's NV memory outlives a boot from another disk, so its content is untrusted.
 * @module
 */
import { type KeyObject, verify } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { readEnvironment } from '../../sdk/environment.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { type HttpExchange, requestBytes } from '../../sdk/http/node-http.ts'
import type { CloudRoots } from '../cloud-tpm/types.ts'
import { GCP_ANCHORS, parseGcpRoots } from '../gcp/anchors.ts'
import { LEAF, parseGcpCertificate, readIssuerUrl } from '../gcp/certificate.ts'
import { verifyGcpChain } from '../gcp/chain.ts'
import { GCP_METHOD, type GcpTpmEvidence, gcpExtraData } from '../gcp/wire.ts'
import { CERTIFICATE_LIMIT, parseCertificatePem } from '../x509/pem.ts'
import { protocolError } from './evidence.ts'
import type { EvidenceSource } from './rest.ts'
import { quotePcrs, readNv } from './tpm-commands.ts'
import { withTpm } from './tpm-device.ts'

/** Where Google stores the certificate and the template of the P-256 attestation key. */
export const NV_INDEX = { certificate: 0x01c1_0002, template: 0x01c1_0003 } as const
/**
 * The simulator's variables: a TPM's socket, and a PEM file with an intermediate and its root. The
 * helper's environment is part of the measured image, whereas the initdata comes from the host.
 */
export const GCP_VARIABLES = { device: 'EIGENX_GCP_TPM', chain: 'EIGENX_GCP_CHAIN' } as const
const SOURCE = 'vTPM'
const STORAGE = 'Google Cloud Storage'
const TIMEOUT_MS = 10_000

/** @throws EigenxError AGENT_UNREACHABLE, AGENT_PROTOCOL, TIMEOUT */
export type GcpTpm = (extraData: Uint8Array) => Promise<GcpTpmEvidence>

export type GcpTpmOptions = { device?: string; exchange?: HttpExchange; anchors?: CloudRoots }

type Identity = Pick<GcpTpmEvidence, 'certificate' | 'intermediate'> & {
  template: Uint8Array
  key: KeyObject
}

export function withGcpTpm(
  source: EvidenceSource,
  attest: GcpTpm = createGcpTpm(),
): EvidenceSource {
  return {
    ...source,
    collect: async (reportData, carrier) => {
      const evidence = await source.collect(reportData, carrier)
      if (evidence.tee !== 'snp')
        throw protocolError(`${GCP_METHOD} needs an SEV-SNP report`, {
          hint: 'Use an N2D machine type with GCP_CONFIDENTIAL_TYPE=SEV_SNP.',
        })
      return { ...evidence, tee: GCP_METHOD, gcpTpm: await attest(gcpExtraData(evidence.report)) }
    },
  }
}

export function createGcpTpm(options: GcpTpmOptions = {}): GcpTpm {
  const { device = readEnvironment(GCP_VARIABLES.device) || '/dev/tpmrm0' } = options
  let identity: Identity | undefined
  const attest: GcpTpm = async (extraData) => {
    identity ??= await readIdentity(device, options)
    const { template, key, ...certificates } = identity
    const quoted = await withTpm(device, (tpm) => quotePcrs(tpm, template, extraData))
    if (!verify('sha256', quoted.quote, { key, dsaEncoding: 'ieee-p1363' }, quoted.signature))
      throw protocolError('the key of the stored template is not the certified attestation key', {
        source: SOURCE,
        hint: 'Replace the instance.',
      })
    return { ...quoted, ...certificates }
  }
  // One call at a time: the first call fetches the intermediate for all.
  let last: Promise<unknown> = Promise.resolve()
  return (extraData) => {
    const evidence = last
      .then(() => attest(extraData))
      .catch((cause: unknown) => {
        throw explain(cause, device)
      })
    last = evidence.catch(() => undefined)
    return evidence
  }
}

async function readIdentity(
  device: string,
  { exchange = requestBytes, anchors = GCP_ANCHORS }: GcpTpmOptions,
): Promise<Identity> {
  const { certificate, template } = await withTpm(device, async (tpm) => ({
    certificate: await readNv(tpm, NV_INDEX.certificate),
    template: await readNv(tpm, NV_INDEX.template),
  }))
  const url = readIssuerUrl(parseGcpCertificate(certificate, LEAF))
  const file = readEnvironment(GCP_VARIABLES.chain)
  const [simulated, ...roots] = file ? parseGcpRoots(await readFile(file, 'utf8')).roots : []
  const intermediate = simulated ?? (await download(url, exchange))
  const { key } = verifyGcpChain({ certificate, intermediate }, simulated ? { roots } : anchors)
  return { certificate, intermediate, template, key }
}

/** `exchange` follows no redirect. */
async function download(url: string, exchange: HttpExchange): Promise<Uint8Array> {
  const unreachable = (reason: string, cause?: unknown): never => {
    throw new EigenxError(
      'AGENT_UNREACHABLE',
      `the vTPM's intermediate certificate cannot be fetched: ${reason}`,
      { endpoint: STORAGE },
      {
        hint: 'The podVM needs HTTPS to *.storage.googleapis.com, through Cloud NAT or Private Google Access.',
        cause,
      },
    )
  }
  const { status, body } = await exchange({
    method: 'GET',
    url,
    timeoutMs: TIMEOUT_MS,
    maxBytes: CERTIFICATE_LIMIT,
    peer: STORAGE,
  }).catch((cause: unknown) =>
    unreachable(isEigenxError(cause) ? cause.shortMessage : 'the request failed', cause),
  )
  if (status !== 200) unreachable(`HTTP ${status}`)
  return parseCertificatePem(Buffer.from(body).toString('latin1')) ?? body
}

function explain(cause: unknown, device: string): EigenxError {
  if (!isEigenxError(cause))
    return new EigenxError(
      'AGENT_UNREACHABLE',
      `${device} cannot be used (${Object(cause).code})`,
      { endpoint: SOURCE },
      {
        hint: 'The instance needs a vTPM, and the helper must run in the image, not in a container.',
        cause,
      },
    )
  return cause.code.startsWith('AGENT_')
    ? cause
    : protocolError(cause.shortMessage, { source: SOURCE, cause })
}
