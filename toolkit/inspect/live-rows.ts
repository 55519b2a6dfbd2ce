/**
 * The rows that follow from a running app's response: Live, Connection and Wallet. No I/O.
 * A release is "served" while operators give keys to its pods. A pod's configuration is its
 * initdata, and a release "pins" the digests of those that it allows.
 * @module
 */

import { isDeepStrictEqual } from 'node:util'
import { base58 } from '@scure/base'
import { bytesToHex, parseHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { hashEnvironment } from '../../sdk/crypto/environment-claim.ts'
import { tlsProofKey } from '../../sdk/crypto/key-proof.ts'
import { type EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { nonceStatement } from '../../sdk/well-known.ts'
import { encodePublicEnv } from '../../sdk/wire/secrets.ts'
import { activeOf } from '../chain/generations.ts'
import { refusesUnhardenedBoot } from '../chain/pins.ts'
import { declaredEnv } from '../chain/release-info.ts'
import { formatCaaRecord } from '../live/caa.ts'
import { findProofKind, type Visit } from '../live/response.ts'
import type { Attested, Signer, VerifyEvidence } from './evidence.ts'
import type { AppFacts, Assessed } from './releases.ts'
import { type Detail, type Row, row } from './report.ts'

export type LiveInput = {
  visit: Visit
  /** Lower case. */
  app: string
  isAppClaimed: boolean
  masterPublicKey: string
  facts: Pick<AppFacts, 'served' | 'releases'>
  wallets: readonly string[]
  verify: VerifyEvidence
}

/** @returns The bytes of an EVM or Solana address, and the kind of its proof. */
export function parseWallet(text: string): { kind: string; key: Uint8Array } | undefined {
  const evm = text.startsWith('0x') ? parseHex(text, 20) : undefined
  if (evm !== undefined) return { kind: 'evm', key: evm }
  const key = /^[1-9A-HJ-NP-Za-km-z]{32,44}$/.test(text) ? base58.decode(text) : undefined
  return key?.length === 32 ? { kind: 'solana', key } : undefined
}

/** The rows when there is no response to verify. */
export function unverifiedRows(reason: string, wallets: readonly string[]): Row[] {
  return [required('Live', 'unknown', reason), ...dependentRows(wallets)]
}

function dependentRows(wallets: readonly string[]): Row[] {
  const reason = 'It cannot be verified without a valid attestation.'
  return [
    required('Connection', 'unknown', reason),
    row('Wallet', 'unknown', reason, { required: wallets.length > 0 }),
  ]
}

/** The rows and, if the pod is verified, its key generation and release. */
export type LiveResult = { rows: Row[]; generation?: number; release?: string }

export async function liveRows(input: LiveInput): Promise<LiveResult> {
  const { visit, facts, masterPublicKey, wallets } = input
  const { algorithm, digest } = visit.document.attestation.initdata
  const isPinnedBy = ({ pins, workloads }: Assessed): boolean =>
    (algorithm === 'sha384' && pins.includes(digest)) ||
    workloads.some((workload) => workload.digest === `${algorithm}:${digest}`)
  const served = facts.served.filter(isPinnedBy)
  const all = facts.releases.filter(isPinnedBy)
  // The response's digest only selects among releases on chain, and is verified below.
  const release = (served[0] ?? all.at(-1) ?? facts.served[0])?.release
  const generation = release === undefined ? 0 : activeOf(release)
  const signer = { appId: visit.document.appId, masterPublicKey, generation }
  const { running, mnemonic, ...live } = await liveRow(input, signer, { served, all })
  if (live.result !== 'passed') return { rows: [live, ...dependentRows(wallets)] }
  const kindOf: KindOf = (kind, key) => findProofKind(visit.document, signer, kind, key)
  const connection = connectionRow(input, kindOf, mnemonic)
  const details = connection.result === 'passed' ? describeAccounts(input, running) : []
  const rows = [live, { ...connection, details }, walletRow(input, kindOf)]
  return { rows, generation, release: String(running?.id) }
}

/** The second encoding is the helper's own, where Go operators do not authenticate the environment. */
function hasEnvironment({ release }: Assessed, sha256: string): boolean {
  if (release === undefined) return false
  const { encryptedEnv, publicEnv: values } = release
  return [encodePublicEnv(values), JSON.stringify(values)].some(
    (publicEnv) => hashEnvironment({ encryptedEnv, publicEnv }) === sha256,
  )
}

const valuesOf = ({ release }: Assessed): unknown =>
  release && [release.encryptedEnv, declaredEnv(release)]

/** The releases that pin the pod's initdata: those that operators serve now, and all on chain. */
type PinningReleases = Record<'served' | 'all', readonly Assessed[]>
/** A row that has passed also has the pod's release and the source of its mnemonic. */
type LiveRow = Row & { running?: Assessed; mnemonic?: string }

const UNHARDENED = 'The network file does not list this guest image with hardened_boot'

const failedRow = (reason: string, details: Detail[] = []): Row =>
  required('Live', 'failed', reason, { details })
const unknownRow = (reason: string, details: Detail[]): Row =>
  required('Live', 'unknown', reason, { details })

/**
 * Checks that fresh evidence shows a pod of this app, with the configuration (initdata) of a release
 * that operators serve.
 * @param pinning - The releases that pin the initdata which the pod reports.
 */
async function liveRow(
  { visit, app, facts, verify }: LiveInput,
  signer: Signer,
  pinning: PinningReleases,
): Promise<LiveRow> {
  if (signer.appId.toLowerCase() !== app)
    return failedRow(`The server says that it is another app, ${signer.appId}.`)

  const attested = await verify(signer, visit.document.attestation).catch((error: unknown) => {
    if (!isEigenxError(error)) throw error
    return error
  })
  if (isEigenxError(attested)) return refusedEvidenceRow(attested, signer)

  const isFresh = bytesToHex(attested.data) === bytesToHex(utf8ToBytes(nonceStatement(visit.nonce)))
  if (!isFresh) return failedRow('The attestation is for another nonce, so it may be a replay.')

  // Self-asserted initdata fails, because the pod could have named any configuration.
  if (attested.vouchedBy === 'self')
    return failedRow(
      'The network file does not list this guest image as one that proves its configuration.',
    )

  const { algorithm, digest } = visit.document.attestation.initdata
  const details: Detail[] = [...attested.details, ['initdata', `${algorithm}:${digest}`]]
  const allServed = facts.served
  const isPinnedByServedRelease = pinning.served.length > 0
  if (!isPinnedByServedRelease) return unservedInitdataRow(pinning, allServed, algorithm, details)

  // The pod provably got the right initdata, but whether its guest image obeys it may be unknown.
  if (!attested.enforcesInitdata) {
    const reason = 'The network file does not list this guest image as enforcing its configuration.'
    return unknownRow(reason, details)
  }

  const [newestServed] = allServed
  return runningReleaseRow(attested, pinning, newestServed, details)
}

function refusedEvidenceRow(
  { code, shortMessage }: Pick<EigenxError, 'code' | 'shortMessage'>,
  signer: Signer,
): Row {
  if (code === 'COLLATERAL_UNAVAILABLE')
    return required('Live', 'unknown', `The evidence cannot be verified: ${shortMessage}.`)
  return failedRow(
    code === 'APP_ID_MISMATCH'
      ? `The attestation is not signed with this app’s key (generation ${signer.generation}) under this network’s master key.`
      : `The evidence is refused (${code}).`,
    [['cause', shortMessage]],
  )
}

function unservedInitdataRow(
  pinning: PinningReleases,
  allServed: readonly Assessed[],
  algorithm: string,
  details: Detail[],
): Row {
  const unserved = pinning.all.at(-1)
  if (unserved !== undefined)
    return failedRow(`The pod runs release ${unserved.id}, which operators do not serve now.`)

  // Pins are SHA-384 digests. Any other digest can be compared only with a known document.
  // A release without pins rules out no configuration.
  const mayMatch = allServed.some(
    ({ pins, workloads }) =>
      pins.length === 0 || (algorithm !== 'sha384' && workloads.length < pins.length),
  )
  if (!mayMatch) return failedRow('The pod runs a configuration that no served release pins.')

  const reason = 'The evidence is genuine, but the release has no configuration to compare it with.'
  return unknownRow(reason, details)
}

/** Finds the served release whose values and secrets the pod has, and checks how the pod booted. */
function runningReleaseRow(
  attested: Attested,
  pinning: PinningReleases,
  newestServed: Assessed | undefined,
  evidenceDetails: Detail[],
): LiveRow {
  const { environment } = attested
  if (environment === undefined) {
    const reason = 'The attestation does not say which values and secrets the pod has.'
    return unknownRow(reason, evidenceDetails)
  }
  const { sha256, mnemonic } = environment
  const details: Detail[] = [...evidenceDetails, ['environment', sha256], ['mnemonic', mnemonic]]

  const withSameEnvironment = pinning.all.filter((release) => hasEnvironment(release, sha256))
  // Publishing a release again, to disclose it or to close its window, changes nothing for a pod.
  // So the pod counts as running any served release with the values that it booted with.
  const running = pinning.served.find((served) =>
    withSameEnvironment.some((release) => isDeepStrictEqual(valuesOf(release), valuesOf(served))),
  )
  if (running === undefined)
    return failedRow(
      withSameEnvironment[0] === undefined
        ? 'The pod has values or secrets that are not those of any release.'
        : `The pod still has the values and secrets of release ${withSameEnvironment[0].id}, which operators do not serve now.`,
      details,
    )

  if (attested.boot === 'refused') return failedRow(`${UNHARDENED}, which the network requires.`)
  if (attested.boot !== 'hardened' && refusesUnhardenedBoot(running.release?.publicEnv ?? {}))
    return failedRow(`${UNHARDENED}, which release ${running.id} requires.`)

  const warnings = listHostWarnings(attested)
  if (running !== newestServed)
    warnings.push(`Release ${running.id} is the previous one, and still in its rollout window.`)
  const reason = `Fresh evidence from a listed guest image shows a pod of release ${running.id}.`
  return { ...required('Live', 'passed', reason, { details, warnings }), running, mnemonic }
}

function listHostWarnings(attested: Attested): string[] {
  const warnings: string[] = []
  if (attested.isInGrace)
    warnings.push(
      'The host’s firmware or microcode is out of date, and lacks security fixes. The host passes only because of the network’s grace period.',
    )
  if (attested.boot !== 'hardened')
    warnings.push(`${UNHARDENED}, so its host may be able to run code in it and get the app key.`)
  return warnings
}

type KindOf = (kind: string, key: Uint8Array) => string | undefined

/** @param mnemonic - Its source, as the pod attests it. */
function connectionRow({ visit, isAppClaimed }: LiveInput, kindOf: KindOf, mnemonic?: string): Row {
  const { host, spki, certificateProblem, document } = visit
  const toRow = (result: Row['result'], reason: string): Row =>
    required('Connection', result, reason, {
      warnings: certificateProblem
        ? [`Browsers refuse this certificate (${certificateProblem}).`]
        : [],
    })
  if (!document.proofs.some(({ kind }) => kind === 'tls' || kind === 'tls-imported'))
    return toRow('unknown', 'The app proves no TLS key.')
  const domains = [host, host.replace(/^[^.]+\./, '*.')]
  const kind = domains.map((domain) => kindOf('tls', tlsProofKey(domain, spki))).find(Boolean)
  if (kind === undefined)
    return toRow(
      'failed',
      `The TLS key of this connection is not the app’s key for ${host}: TLS may end at a proxy.`,
    )
  if (kind !== 'tls')
    return toRow('failed', 'The TLS key comes from an imported mnemonic, which its author knows.')
  // A proof from before the import stays valid, and the derived mnemonic may have leaked.
  if (mnemonic !== 'derived')
    return toRow('failed', 'The TLS key comes from a mnemonic that the pod no longer uses.')
  // Any app can prove a key for any domain. Only a CA or the user ties the domain to this app.
  if (certificateProblem !== undefined && isAppClaimed)
    return toRow('unknown', `Nothing ties ${host} to this app: name the app with --app.`)
  return toRow('passed', `TLS for ${host} ends inside the app, at a key that it proved.`)
}

/** Only for a connection that has passed, because the accounts are unsigned. */
function describeAccounts(
  { visit, isAppClaimed, facts }: LiveInput,
  running: Assessed | undefined,
): Detail[] {
  const { acmeAccounts = [] } = visit.document
  if (acmeAccounts.length === 0) return []
  // Until the record exists, the host can serve an app of its own with a valid certificate.
  if (isAppClaimed) return [['CAA record', 'not shown: name your app with --app']]
  // The previous release may have a key that has leaked.
  if (running !== facts.served[0])
    return [['CAA record', 'not shown: this pod does not run the newest release']]
  return acmeAccounts.flatMap(({ generation, url }): Detail[] => [
    ['ACME account', `${url} (key generation ${generation})`],
    ['CAA record (needed, not checked)', formatCaaRecord(visit.host, url)],
  ])
}

function walletRow({ visit, wallets }: LiveInput, kindOf: KindOf): Row {
  const offered = visit.document.proofs.flatMap(({ kind, key }) => {
    if (/^evm(-imported)?$/.test(kind)) return `0x${key}`
    const bytes = /^solana(-imported)?$/.test(kind) ? parseHex(key, 32) : undefined
    return bytes === undefined ? [] : base58.encode(bytes)
  })
  const addresses = wallets.length > 0 ? wallets : offered
  const found = addresses.map((address) => {
    const wallet = parseWallet(address)
    return { address, kind: wallet && kindOf(wallet.kind, wallet.key) }
  })
  const toRow = (result: Row['result'], reason: string): Row =>
    row('Wallet', result, reason, {
      required: wallets.length > 0,
      details: found.map(({ address, kind }): Detail => [kind ?? 'not proven', address]),
    })
  const unproven = found.find(({ kind }) => kind === undefined)
  if (unproven !== undefined)
    return toRow('failed', `The app does not prove that ${unproven.address} is its address.`)
  const imported = found.find(({ kind }) => kind?.endsWith('-imported'))
  if (imported !== undefined)
    return toRow(
      'failed',
      `${imported.address} comes from an imported mnemonic, which its author knows.`,
    )
  return found.length === 0
    ? toRow('unknown', 'The app proves no address.')
    : toRow('passed', 'Derived from the app’s key, not imported.')
}

const required: typeof row = (name, result, reason, extras) =>
  row(name, result, reason, { ...extras, required: true })
