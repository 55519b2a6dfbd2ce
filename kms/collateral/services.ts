/**
 * Clients of Intel's PCS and AMD's KDS. Nothing is verified here.
 *
 * Sources: Intel SGX and TDX Provisioning Certification Service API, version 4 (Get TDX TCB Info,
 * Get TDX QE Identity, Get PCK CRL; issuer chains come URL-encoded in a header); AMD 57230 (VCEK
 * Certificate and KDS Interface Specification), CRL.
 * @module
 */

import type { SnpListName } from '../../certs/amd/crl-names.ts'
import { decodeBinaryText } from '../../certs/evidence/binary-text.ts'
import {
  type SignedText,
  splitSignedResponse,
  type TdxCollateral,
} from '../../certs/intel/collateral-bundle.ts'
import { CRL_LIMIT } from '../../certs/x509/crl.ts'
import { parsePemChain } from '../../certs/x509/pem.ts'
import { parseUtf8 } from '../../sdk/bytes.ts'
import type { HttpResponse } from '../../sdk/http/node-http.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { DownloadError, type DownloadOptions, download } from './download.ts'

export type Services = Pick<
  KmsConfig['collateral'],
  'intelUrl' | 'intelRootCrlUrl' | 'amdUrl' | 'intelChannel'
>

const JSON_LIMIT = 128 * 1024
/** Hex doubles the size. */
const CRL_TEXT_LIMIT = 2 * CRL_LIMIT + 2
const CHAIN_LENGTH = 3

/** @throws DownloadError; EVIDENCE_MALFORMED if a response does not follow the API. */
export async function fetchTdxCollateral(
  fmspc: string,
  services: Services,
  options: DownloadOptions,
): Promise<TdxCollateral> {
  const { intelRootCrlUrl, intelChannel } = services
  const base = services.intelUrl.replace(/(?<!\/)\/+$/, '')
  const update = `update=${intelChannel}`
  const [tcbInfo, qeIdentity, pckCrl, rootCrl] = await Promise.all([
    download(
      `${base}/tdx/certification/v4/tcb?fmspc=${fmspc.toUpperCase()}&${update}`,
      JSON_LIMIT,
      options,
    ),
    download(`${base}/tdx/certification/v4/qe/identity?${update}`, JSON_LIMIT, options),
    download(
      `${base}/sgx/certification/v4/pckcrl?ca=platform&encoding=der`,
      CRL_TEXT_LIMIT,
      options,
    ),
    download(intelRootCrlUrl, CRL_TEXT_LIMIT, options),
  ])
  return {
    tcbInfo: readSigned(tcbInfo, 'tcbInfo', 'TCB-Info-Issuer-Chain'),
    qeIdentity: readSigned(qeIdentity, 'enclaveIdentity', 'SGX-Enclave-Identity-Issuer-Chain'),
    rootCrl: readCrl(rootCrl),
    pckCrl: readCrl(pckCrl),
    pckCrlIssuerChain: readChain(pckCrl, 'SGX-PCK-CRL-Issuer-Chain'),
  }
}

/** @returns DER. @throws DownloadError */
export async function fetchSnpCrl(
  { product, kind }: SnpListName,
  { amdUrl }: Services,
  options: DownloadOptions,
): Promise<Uint8Array> {
  const url = `${amdUrl.replace(/(?<!\/)\/+$/, '')}/${kind.toLowerCase()}/v1/${product}/crl`
  return readCrl(await download(url, CRL_LIMIT, options))
}

/** Intel's PCS sends DER. A PCCS sends hex, and older ones PEM whatever was requested. */
function readCrl({ body }: HttpResponse): Uint8Array {
  const text = parseUtf8(body) ?? ''
  const pem = /^\s*-----BEGIN X509 CRL-----([^-]+)-----END X509 CRL-----\s*$/.exec(text)?.[1]
  return decodeBinaryText(pem ?? text) ?? body
}

function readSigned(
  response: HttpResponse,
  member: Parameters<typeof splitSignedResponse>[1],
  header: string,
): SignedText {
  const signed = splitSignedResponse(parseUtf8(response.body) ?? '', member)
  return { ...signed, issuerChain: readChain(response, header) }
}

function readChain({ headers }: HttpResponse, name: string): Uint8Array[] {
  let text: string
  try {
    text = decodeURIComponent(headers?.[name.toLowerCase()]?.toString() ?? '')
  } catch {
    text = ''
  }
  const chain = parsePemChain(text, CHAIN_LENGTH)
  if (chain === undefined) throw new DownloadError(`no ${name}`)
  return chain
}
