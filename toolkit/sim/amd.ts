/**
 * A simulated AMD PKI with one processor. Its reports verify only under its own roots.
 *
 * It stands in for AMD (ARK, ASK, ASVK), the chip (VCEK) and the firmware of a host. It uses
 * AMD's names, key sizes and algorithms, so that the production verifier accepts its output.
 * @module
 */

import { p384 } from '@noble/curves/nist.js'
import { fitDigest } from '../../certs/binding/anchor.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import 'reflect-metadata'
import { KeyObject } from 'node:crypto'
import {
  BasicConstraintsExtension,
  Extension,
  type JsonName,
  KeyUsageFlags,
  KeyUsagesExtension,
} from '@peculiar/x509'
import { IA5String, Integer } from 'asn1js'
import { parseAaSnpEvidence } from '../../certs/amd/agent-json.ts'
import type { SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { SIGNATURE_HALF, SIGNED_SIZE } from '../../certs/amd/report.ts'
import { bytesToHex, toBase64Url } from '../../sdk/bytes.ts'
import authorityKey from './amd-authority.json' with { type: 'json' }
import {
  type Launch,
  makeCertificate,
  type Processor,
  signRaw,
  YEAR_SECONDS,
} from './certificates.ts'
// A healthy guest on a patched host, with the members of the `sev` crate in their order.
import healthyReport from './snp-report.json' with { type: 'json' }

export const RSA = {
  name: 'RSA-PSS',
  modulusLength: 4096,
  publicExponent: Uint8Array.of(1, 0, 1),
  hash: 'SHA-384',
} as const
export const PSS = { name: 'RSA-PSS', hash: 'SHA-384', saltLength: 48 } as const

/** The launch digest of the simulated guest image, 48 bytes in hex. */
export const SIMULATED_MEASUREMENT = bytesToHex(Uint8Array.from(healthyReport.measurement))

export type AmdHost = {
  processor: 'Milan' | 'Genoa'
  minimumTcb?: { snp: number; microcode: number }
}
const MODELS = {
  Milan: { id: 0x01, name: 'Milan-B0' },
  Genoa: { id: 0x11, name: 'Genoa' },
} as const

/** AMD 56860, POLICY: bit 19 permits debugging, which lets the host read guest memory. */
const DEBUG = 1 << 19
/** AMD 56860, KEY_INFO: SIGNING_KEY is bits 2 to 4. */
const SIGNED_BY_VLEK = 1 << 2

/**
 * All three CAs of every devnet share one key, because generating one takes seconds. The key is
 * public, like the chain's development accounts, and no operator outside a devnet trusts it.
 */
async function readAuthority(): Promise<CryptoKeyPair> {
  const { kty, n, e } = authorityKey
  const [privateKey, publicKey] = await Promise.all([
    crypto.subtle.importKey('jwk', authorityKey, RSA, true, ['sign']),
    crypto.subtle.importKey('jwk', { kty, n, e }, RSA, true, ['verify']),
  ])
  return { privateKey, publicKey }
}

/** As on hardware, one chip at one TCB always has the same key, so a stored VCEK stays valid. */
async function deriveChipKey(): Promise<CryptoKeyPair> {
  const secret = new Uint8Array(
    await crypto.subtle.digest('SHA-384', Uint8Array.from(healthyReport.chip_id)),
  )
  const point = p384.getPublicKey(secret, false)
  const jwk = {
    kty: 'EC',
    crv: 'P-384',
    x: toBase64Url(point.subarray(1, 49)),
    y: toBase64Url(point.subarray(49)),
  }
  const load = (key: JsonWebKey, usage: KeyUsage): Promise<CryptoKey> =>
    crypto.subtle.importKey('jwk', key, { name: 'ECDSA', namedCurve: 'P-384' }, true, [usage])
  return {
    privateKey: await load({ ...jwk, d: toBase64Url(secret) }, 'sign'),
    publicKey: await load(jwk, 'verify'),
  }
}

/** Where operators get the VCEK. With `kds` the evidence has none, as under Kata on bare metal. */
export type VcekSource = 'evidence' | 'kds'

export type Amd = Processor & {
  anchors: SnpTrustAnchors
  /** What its KDS serves, by path and query. */
  vceks: ReadonlyMap<string, Uint8Array>
}

type Chip = {
  processor: AmdHost['processor']
  tcb: typeof healthyReport.reported_tcb
  kind: 'VCEK' | 'VLEK'
  /** Only with a VLEK. */
  cspId: string | undefined
  keys: CryptoKeyPair
}

/**
 * @param now - Unix seconds; certificates begin a day earlier.
 * @param cspId - Of a cloud that signs with a VLEK and masks the chip ID, as AWS does.
 */
export async function createAmd(
  now: number,
  vcekSource: VcekSource = 'evidence',
  cspId?: string,
  { processor, minimumTcb }: AmdHost = { processor: 'Milan' },
): Promise<Amd> {
  const tcb = { ...healthyReport.reported_tcb, ...minimumTcb }
  const kind = cspId === undefined ? 'VCEK' : 'VLEK'
  const [authority, keys] = await Promise.all([readAuthority(), deriveChipKey()])
  const chip: Chip = { processor, tcb, kind, cspId, keys }
  const { ark, ask, asvk, leaf } = await issueCertificates(authority, chip, now)

  const attest: Amd['attest'] = (launch, reportData) => {
    const report = makeReport(chip, launch, reportData)
    const toEvidence = (signature: ReportSignature) =>
      JSON.stringify({
        attestation_report: { ...report, signature },
        cert_chain: vcekSource === 'kds' ? null : [{ cert_type: kind, data: [...leaf] }],
      })

    // The agent returns the report's fields as JSON, but the firmware signs their binary
    // encoding. Parsing evidence with a blank signature yields that encoding.
    const unsigned = toEvidence({ r: repeat(0, SIGNATURE_HALF), s: repeat(0, SIGNATURE_HALF) })
    const encoded = parseAaSnpEvidence(unsigned).report
    return toEvidence(signReport(encoded, KeyObject.from(keys.privateKey)))
  }

  return {
    vceks: new Map(kind === 'VCEK' ? [[kdsPathOf(chip), leaf]] : []),
    anchors: new Map([[processor, [{ ark, ask, asvk }]]]),
    attest,
  }
}

/**
 * The root (ARK) certifies the ASK, which issues VCEKs, and the ASVK, which issues VLEKs.
 * @param authority - One key pair, which stands for all three.
 */
async function issueCertificates(authority: CryptoKeyPair, chip: Chip, now: number) {
  const { processor, kind } = chip
  const certify = (
    subject: string,
    issuer: string,
    serialNumber: string,
    publicKey: CryptoKey,
    extensions: Extension[],
  ) =>
    makeCertificate({
      serialNumber,
      subject: amdName(subject),
      issuer: amdName(issuer),
      notBefore: now - DAY_SECONDS,
      notAfter: now + 7 * YEAR_SECONDS,
      publicKey,
      signingKey: authority.privateKey,
      signingAlgorithm: PSS,
      extensions,
    })
  const certifyAuthority = (subject: string, serialNumber: string, pathLength?: number) =>
    certify(subject, `ARK-${processor}`, serialNumber, authority.publicKey, [
      new BasicConstraintsExtension(true, pathLength, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
    ])

  const leafIssuer = kind === 'VCEK' ? `SEV-${processor}` : `SEV-VLEK-${processor}`
  const [ark, ask, asvk, leaf] = await Promise.all([
    certifyAuthority(`ARK-${processor}`, '010000'),
    certifyAuthority(`SEV-${processor}`, '010001', 0),
    certifyAuthority(`SEV-VLEK-${processor}`, '010101', 0),
    // AMD's leaves have the serial 0, which the generator does not write.
    certify(`SEV-${kind}`, leafIssuer, '01', chip.keys.publicKey, leafExtensions(chip)),
  ])
  return { ark, ask, asvk, leaf }
}

function leafExtensions({ processor, tcb, cspId }: Chip): Extension[] {
  // AMD 57230: the levels that the extensions 3.1 to 3.8 of OID 1.3.6.1.4.1.3704.1 name.
  const certified = [tcb.bootloader, tcb.tee, tcb.snp, 0, 0, 0, 0, tcb.microcode]
  return [
    amdExtension('1', new Integer({ value: 0 }).toBER()),
    amdExtension('2', new IA5String({ value: MODELS[processor].name }).toBER()),
    ...certified.map((value, i) => amdExtension(`3.${i + 1}`, new Integer({ value }).toBER())),
    cspId === undefined
      ? amdExtension('4', Uint8Array.from(healthyReport.chip_id))
      : amdExtension('5', new IA5String({ value: cspId }).toBER()),
  ]
}

function kdsPathOf({ processor, tcb }: Chip): string {
  const hwid = bytesToHex(Uint8Array.from(healthyReport.chip_id))
  const levels = `blSPL=${tcb.bootloader}&teeSPL=${tcb.tee}&snpSPL=${tcb.snp}&ucodeSPL=${tcb.microcode}`
  return `/vcek/v1/${processor}/${hwid}?${levels}`
}

/** The fields of an attestation report, before it is signed. */
function makeReport(
  { processor, tcb, kind }: Chip,
  { digest, debug, measurement, idKeyDigest }: Launch,
  reportData: Uint8Array,
) {
  return {
    ...healthyReport,
    cpuid_mod_id: MODELS[processor].id,
    current_tcb: tcb,
    reported_tcb: tcb,
    committed_tcb: tcb,
    launch_tcb: tcb,
    ...(kind === 'VLEK' && { key_info: SIGNED_BY_VLEK, chip_id: repeat(0, 64) }),
    policy: debug ? healthyReport.policy | DEBUG : healthyReport.policy,
    ...(measurement && { measurement: [...measurement] }),
    ...(idKeyDigest && { id_key_digest: [...idKeyDigest] }),
    report_data: [...reportData],
    host_data: [...fitDigest(digest, 32)],
  }
}

export function amdExtension(id: string, value: BufferSource): Extension {
  return new Extension(`1.3.6.1.4.1.3704.1.${id}`, false, value)
}

export function amdName(commonName: string): JsonName {
  return [
    { OU: ['Engineering'] },
    { C: ['US'] },
    { L: ['Santa Clara'] },
    { ST: ['CA'] },
    { O: ['Advanced Micro Devices'] },
    { CN: [commonName] },
  ]
}

const repeat = (byte: number, length: number): number[] => Array(length).fill(byte)

type ReportSignature = { r: number[]; s: number[] }

/** As the firmware does: r and s little-endian, each padded to 72 bytes. */
export function signReport(report: Uint8Array, key: KeyObject): ReportSignature {
  const signature = signRaw('sha384', report.subarray(0, SIGNED_SIZE), key)
  const half = signature.length / 2
  const padding = repeat(0, SIGNATURE_HALF - half)
  return {
    r: [...signature.slice(0, half).reverse(), ...padding],
    s: [...signature.slice(half).reverse(), ...padding],
  }
}
