/**
 * A test Intel CA that issues TDX quotes and collateral, valid or falsified. The simulator's
 * counterpart, `toolkit/sim/intel.ts`, issues only valid ones.
 * @module
 */

import { createHash, KeyObject } from 'node:crypto'
import type { Extension } from '@peculiar/x509'
import type { TdReport } from '../../../certs/evidence/types.ts'
import type { TdxTrustAnchors } from '../../../certs/intel/anchors.ts'
import type { TdxCollateral } from '../../../certs/intel/collateral-bundle.ts'
import type { PckExtension } from '../../../certs/intel/pck.ts'
import { encodeWireTdxEvidence } from '../../../certs/intel/wire.ts'
import { encodeCertificatePem } from '../../../certs/x509/pem.ts'
import { concatBytes, toBase64, utf8ToBytes } from '../../../sdk/bytes.ts'
import { DAY_SECONDS } from '../../../sdk/time.ts'
import { makeKeys, signRaw, YEAR_SECONDS } from '../../../toolkit/sim/certificates.ts'
import { isoDate, pckExtension, pointOf, SIM_PCK } from '../../../toolkit/sim/intel.ts'
import documents from '../../../toolkit/sim/tdx-collateral.json' with { type: 'json' }
import {
  type CertificateFields,
  type CrlFields,
  makeCrl,
  makeIntelCertificate,
} from './tdx-certificates.ts'
import {
  encodeQeReport,
  encodeQuote,
  encodeSigned,
  healthyQuote,
  type TdxQuoteFields,
} from './tdx-quote.ts'

export type Json = { [name: string]: unknown }

export type TdxRole = 'root' | 'platformCa' | 'pck' | 'tcbSigner' | 'attestation'
export type TdxKeys = Readonly<Record<TdxRole, CryptoKeyPair>>

export const TDX_NAMES = {
  root: 'Intel SGX Root CA',
  platformCa: 'Intel SGX PCK Platform CA',
  pck: 'Intel SGX PCK Certificate',
  tcbSigner: 'Intel SGX TCB Signing',
} as const

type Override<T> = (fields: T) => Partial<T> | Promise<Partial<T>>

/** Each changes one step of honest issuing. */
export type TdxIssueOptions = {
  version?: 4 | 5
  tdVersion?: '1.0' | '1.5'
  /** Unix seconds; the authority's own time by default. */
  at?: number
  report?: Partial<TdReport>
  quote?: Override<TdxQuoteFields>
  sgx?: Partial<PckExtension>
  certificates?: Partial<Record<Exclude<TdxRole, 'attestation'>, Override<CertificateFields>>>
  /** Leaf, Platform CA, root, as they go into the quote. */
  chain?: (certificates: Uint8Array[]) => Uint8Array[]
  /** Other keys than those that the certificates name. */
  signWith?: {
    quote?: CryptoKey
    qeReport?: CryptoKey
    tcbInfo?: CryptoKey
    qeIdentity?: CryptoKey
  }
  /** REPORTDATA of the quoting enclave. */
  bindKey?: (binding: Uint8Array) => Uint8Array
  tcbInfo?: (honest: Json) => Json
  qeIdentity?: (honest: Json) => Json
  /** Changes the JSON text before it is signed. */
  tcbInfoText?: (text: string) => string
  qeIdentityText?: (text: string) => string
  rootCrl?: Override<CrlFields>
  pckCrl?: Override<CrlFields>
  collateral?: (honest: TdxCollateral) => TdxCollateral
  /** The CCEL that the agent returns with the quote. */
  eventLog?: Uint8Array
}

export type IssuedTdxEvidence = {
  quote: Uint8Array
  collateral: TdxCollateral
  /** The Attestation Agent's response. */
  aaJson: () => string
  /** What is sent to an operator. */
  wire: () => Uint8Array
}

export type TdxAuthority = {
  anchors: TdxTrustAnchors
  keys: TdxKeys
  now: number
  issue: (options?: TdxIssueOptions) => Promise<IssuedTdxEvidence>
}

/** @param input.now - Unix seconds; certificates and documents begin a day earlier. */
export async function createTdxAuthority({ now }: { now: number }): Promise<TdxAuthority> {
  const [root, platformCa, pck, tcbSigner, attestation] = await Promise.all([
    makeKeys('P-256'),
    makeKeys('P-256'),
    makeKeys('P-256'),
    makeKeys('P-256'),
    makeKeys('P-256'),
  ])
  const keys = { root, platformCa, pck, tcbSigner, attestation }
  const anchor = await makeIntelCertificate(rootFields(now, keys))
  const deps: Deps = { now, keys, root: anchor, certificates: new Map(), collateral: new Map() }
  return {
    anchors: { roots: [anchor] },
    keys,
    now,
    issue: (options = {}) => issue(deps, options),
  }
}

type Deps = {
  now: number
  keys: TdxKeys
  root: Uint8Array
  /** The honest parts, which are slow to issue and to verify. */
  certificates: Map<string, Promise<Uint8Array>>
  collateral: Map<number, Promise<TdxCollateral>>
}

/** The options that leave the collateral honest. */
const QUOTE_OPTIONS: readonly string[] = [
  'version',
  'tdVersion',
  'at',
  'report',
  'quote',
  'sgx',
  'chain',
  'bindKey',
  'eventLog',
] satisfies (keyof TdxIssueOptions)[]

/** @returns A copy, which a test may change. */
async function memoize<K, V>(
  cache: Map<K, Promise<V>>,
  key: K,
  make: () => Promise<V>,
): Promise<V> {
  const making = cache.get(key) ?? make()
  cache.set(key, making)
  return structuredClone(await making)
}

async function issue(deps: Deps, options: TdxIssueOptions): Promise<IssuedTdxEvidence> {
  const at = options.at ?? deps.now
  const certificates = await makeCertificates(deps, options)
  const quote = makeQuote(deps.keys, certificates, options)
  const make = () => makeCollateral(deps, certificates, at, options)
  const isHonest = Object.keys(options).every((name) => QUOTE_OPTIONS.includes(name))
  const collateral = await (isHonest ? memoize(deps.collateral, at, make) : make())
  return {
    quote,
    collateral,
    aaJson: () => encodeAaTdxJson(quote, options.eventLog),
    wire: () => encodeWireTdxEvidence({ quote, collateral }),
  }
}

/** In the agent's order of members. */
function encodeAaTdxJson(quote: Uint8Array, eventLog?: Uint8Array): string {
  return JSON.stringify({
    cc_eventlog: eventLog === undefined ? null : toBase64(eventLog),
    quote: toBase64(quote),
  })
}

type Certificates = Record<Exclude<TdxRole, 'attestation'>, Uint8Array>

function rootFields(now: number, keys: TdxKeys): CertificateFields {
  return {
    subject: TDX_NAMES.root,
    issuer: TDX_NAMES.root,
    organization: 'Intel Corporation',
    serial: '22',
    notBefore: now - YEAR_SECONDS,
    notAfter: now + 20 * YEAR_SECONDS,
    publicKey: keys.root.publicKey,
    signingKey: keys.root.privateKey,
    signingHash: 'SHA-256',
    pathLength: 1,
    extensions: [],
    edit: (extensions) => extensions,
  }
}

async function makeCertificates(deps: Deps, options: TdxIssueOptions): Promise<Certificates> {
  const { now, keys } = deps
  const make = async (
    role: Exclude<TdxRole, 'attestation'>,
    serial: string,
    issuer: 'root' | 'platformCa',
    rest: Partial<CertificateFields>,
  ) => {
    const fields: CertificateFields = {
      ...rootFields(now, keys),
      subject: TDX_NAMES[role],
      issuer: TDX_NAMES[issuer],
      serial,
      notBefore: now - DAY_SECONDS,
      notAfter: now + 7 * YEAR_SECONDS,
      publicKey: keys[role].publicKey,
      signingKey: keys[issuer].privateKey,
      ...rest,
    }
    const override = options.certificates?.[role]
    if (override === undefined && (role !== 'pck' || options.sgx === undefined))
      return memoize(deps.certificates, role, () => makeIntelCertificate(fields))
    return makeIntelCertificate({ ...fields, ...(await override?.(fields)) })
  }
  return {
    root:
      options.certificates?.root === undefined
        ? deps.root
        : await make('root', '22', 'root', { notAfter: now + 20 * YEAR_SECONDS, pathLength: 1 }),
    platformCa: await make('platformCa', '33', 'root', { pathLength: 0 }),
    tcbSigner: await makeLeaf(make, 'tcbSigner', '44', 'root', []),
    pck: await makeLeaf(make, 'pck', '55', 'platformCa', [
      pckExtension({ ...SIM_PCK, ...options.sgx }),
    ]),
  }
}

/** A leaf has no path length. */
function makeLeaf<R>(
  make: (
    role: R,
    serial: string,
    issuer: 'root' | 'platformCa',
    rest: object,
  ) => Promise<Uint8Array>,
  role: R,
  serial: string,
  issuer: 'root' | 'platformCa',
  extensions: Extension[],
): Promise<Uint8Array> {
  return make(role, serial, issuer, { extensions, pathLength: undefined })
}

function makeQuote(
  keys: TdxKeys,
  certificates: Certificates,
  options: TdxIssueOptions,
): Uint8Array {
  const version = options.version ?? 4
  const honest = healthyQuote(version, options.tdVersion ?? (version === 4 ? '1.0' : '1.5'))
  const base = { ...honest, report: { ...honest.report, ...options.report } }
  const overrides = options.quote?.(base)
  if (overrides instanceof Promise) throw new Error('a quote is made at once')
  const fields: TdxQuoteFields = { ...base, ...overrides }
  const attestationKey = pointOf(keys.attestation.publicKey)
  const digest = createHash('sha256').update(attestationKey).update(fields.authData).digest()
  const binding = concatBytes(Uint8Array.from(digest), new Uint8Array(32))
  const qeReport = encodeQeReport({
    ...fields.qe,
    reportData: options.bindKey?.(binding) ?? binding,
  })
  const signed = encodeSigned(fields)
  const { root, platformCa, pck } = certificates
  const chain = [pck, platformCa, root]
  return encodeQuote(signed, fields, {
    signature: signP256(signed, options.signWith?.quote ?? keys.attestation.privateKey),
    attestationKey,
    qeReport,
    qeSignature: signP256(qeReport, options.signWith?.qeReport ?? keys.pck.privateKey),
    pem: (options.chain?.(chain) ?? chain).map(encodeCertificatePem).join(''),
  })
}

async function makeCollateral(
  { keys }: Deps,
  certificates: Certificates,
  at: number,
  options: TdxIssueOptions,
): Promise<TdxCollateral> {
  const { root, platformCa, tcbSigner } = certificates
  const period = {
    issueDate: isoDate(at - DAY_SECONDS),
    nextUpdate: isoDate(at + 29 * DAY_SECONDS),
  }
  const tcbInfo = { ...documents.tcbInfo, ...period }
  const qeIdentity = { ...documents.qeIdentity, ...period }
  const text = (json: Json, edit: ((text: string) => string) | undefined) => {
    const written = JSON.stringify(json)
    return edit?.(written) ?? written
  }
  const signed = (document: string, key: CryptoKey | undefined) => ({
    text: document,
    signature: signP256(utf8ToBytes(document), key ?? keys.tcbSigner.privateKey),
    issuerChain: [tcbSigner, root],
  })
  const crl = async (
    issuer: 'root' | 'platformCa',
    days: number,
    override: Override<CrlFields> | undefined,
  ) => {
    const fields: CrlFields = {
      issuer: TDX_NAMES[issuer],
      number: 1,
      thisUpdate: at - DAY_SECONDS,
      nextUpdate: at + days * DAY_SECONDS,
      revoked: [],
      signingKey: keys[issuer].privateKey,
      edit: (extensions) => extensions,
    }
    return makeCrl({ ...fields, ...(await override?.(fields)) })
  }
  const { signWith } = options
  const honest: TdxCollateral = {
    tcbInfo: signed(
      text(options.tcbInfo?.(tcbInfo) ?? tcbInfo, options.tcbInfoText),
      signWith?.tcbInfo,
    ),
    qeIdentity: signed(
      text(options.qeIdentity?.(qeIdentity) ?? qeIdentity, options.qeIdentityText),
      signWith?.qeIdentity,
    ),
    rootCrl: await crl('root', 300, options.rootCrl),
    pckCrl: await crl('platformCa', 29, options.pckCrl),
    pckCrlIssuerChain: [platformCa, root],
  }
  return options.collateral?.(honest) ?? honest
}

function signP256(bytes: Uint8Array, key: CryptoKey): Uint8Array {
  return signRaw('sha256', bytes, KeyObject.from(key))
}
