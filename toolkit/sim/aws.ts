/**
 * A simulated Nitro PKI, whose NitroTPM documents verify only under its own root. It has the chain,
 * extensions and CBOR layout of AWS's documents.
 * @module
 */
import { DAY_SECONDS } from '../../sdk/time.ts'
import { launchPcrs, simulatedPcr } from './pcrs.ts'
import 'reflect-metadata'
import { KeyObject } from 'node:crypto'
import {
  BasicConstraintsExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
} from '@peculiar/x509'
import { encode } from 'cborg'
import type { AwsTrustAnchors } from '../../certs/aws/anchors.ts'
import { PROTECTED_HEADER, signedBytes } from '../../certs/aws/document.ts'
import { concatBytes } from '../../sdk/bytes.ts'
import { makeCertificate, makeKeys, signRaw, YEAR_SECONDS } from './certificates.ts'

export const SIMULATED_INSTANCE = 'i-0123456789abcdef0'
const REGION = 'us-east-2'
export const SIMULATED_CSP_ID = `CN=cc-${REGION}.amazonaws.com`
const LEAF_SECONDS = 3 * 3600
const INDEFINITE_MAP = { start: 0xbf, end: 0xff } as const

/** PCR 4 of the simulated guest image, in hex. */
export const SIMULATED_PCR4: string = simulatedPcr('sha384', 4)

/** @param digest - The initdata's digest; empty for an image that does not measure it. */
export const bootPcrs = (digest: Uint8Array): Uint8Array[] => launchPcrs('sha384', { digest })

/** A certificate with its key. `chain` starts with the root and ends with the certificate. */
export type NitroSigner = { name: string; key: CryptoKey; chain: readonly Uint8Array[] }

export type DocumentFields = {
  pcrs: readonly Uint8Array[]
  userData: Uint8Array | undefined
  instanceId?: string
  /** Unix seconds. @default now */
  at?: number
}

export type Nitro = {
  anchors: AwsTrustAnchors
  zone: NitroSigner
  /** Every document has a new instance CA and leaf, as if its instance had just started. */
  attest: (fields: DocumentFields) => Promise<Uint8Array>
}

/** @param now - Unix seconds. */
export async function createNitro(now: number): Promise<Nitro> {
  // AWS renews its regional CAs within days; these outlast a devnet.
  const period = { notBefore: now - DAY_SECONDS, notAfter: now + YEAR_SECONDS }
  const root = await certify(undefined, 'aws.nitro-enclaves', period, asAuthority())
  const region = await certify(root, `${REGION}.aws.nitro-enclaves`, period, asAuthority(2))
  const zone = await certify(region, `zonal.${REGION}.aws.nitro-enclaves`, period, asAuthority(1))
  return {
    anchors: { roots: root.chain },
    zone,
    attest: async (fields) => {
      const { instanceId = SIMULATED_INSTANCE, at = Math.floor(Date.now() / 1000) } = fields
      const day = { notBefore: at - 60, notAfter: at - 60 + DAY_SECONDS }
      const name = `${instanceId}.${REGION}.aws`
      const instance = await certify(zone, `${name}.nitro-enclaves`, day, asAuthority(0))
      const hours = { notBefore: at - 3, notAfter: at + LEAF_SECONDS }
      const leaf = await certify(instance, name, hours, asLeaf())
      return signDocument(documentMembers({ ...fields, instanceId, at }, leaf), leaf)
    },
  }
}

export const asAuthority = (pathLength?: number): Extension[] => [
  new BasicConstraintsExtension(true, pathLength, true),
  new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
]

export const asLeaf = (): Extension[] => [
  new BasicConstraintsExtension(false, undefined, true),
  new KeyUsagesExtension(KeyUsageFlags.digitalSignature | KeyUsageFlags.nonRepudiation, false),
]

/** @param issuer - `undefined` for a root. */
export async function certify(
  issuer: NitroSigner | undefined,
  commonName: string,
  period: { notBefore: number; notAfter: number },
  extensions: Extension[],
): Promise<NitroSigner> {
  const { publicKey, privateKey } = await makeKeys('P-384')
  const name = `C=US, ST=Washington, L=Seattle, O=Amazon, OU=AWS, CN=${commonName}`
  const der = await makeCertificate({
    serialNumber: '01',
    subject: name,
    issuer: issuer?.name ?? name,
    ...period,
    publicKey,
    signingKey: issuer?.key ?? privateKey,
    signingAlgorithm: { name: 'ECDSA', hash: 'SHA-384' },
    extensions,
  })
  return { name, key: privateKey, chain: [...(issuer?.chain ?? []), der] }
}

export function documentMembers(
  { pcrs, userData, instanceId, at }: Required<DocumentFields>,
  { chain }: NitroSigner,
): [string, unknown][] {
  return Object.entries({
    module_id: `${instanceId}-tpm0000000000000000`,
    digest: 'SHA384',
    timestamp: 1000 * at,
    nitrotpm_pcrs: new Map(pcrs.entries()),
    certificate: chain.at(-1),
    cabundle: chain.slice(0, -1),
    public_key: null,
    user_data: userData ?? null,
    nonce: null,
  })
}

export function signDocument(members: readonly [string, unknown][], leaf: NitroSigner): Uint8Array {
  const payload = concatBytes(
    Uint8Array.of(INDEFINITE_MAP.start),
    ...members.flat().map((item) => encode(item)),
    Uint8Array.of(INDEFINITE_MAP.end),
  )
  const signature = signRaw('sha384', signedBytes(payload), KeyObject.from(leaf.key))
  return Uint8Array.from(encode([PROTECTED_HEADER, new Map(), payload, signature]))
}
