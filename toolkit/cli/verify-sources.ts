/**
 * The other inputs of `verify`: certificates, CRLs, DCAP collateral and trust anchors.
 * @module
 */

import {
  AMD_ANCHORS,
  parseSnpRoots,
  ROOTS_FILE,
  type SnpTrustAnchors,
} from '../../certs/amd/anchors.ts'
import { createSnpRevocationMemory, openSnpCrl } from '../../certs/amd/crl.ts'
import { SNP_LISTS, type SnpListName, snpListFile } from '../../certs/amd/crl-names.ts'
import { parseCloudRoots } from '../../certs/cloud-tpm/roots.ts'
import type { CloudAnchors } from '../../certs/cloud-tpm/types.ts'
import { INTEL_ANCHORS, parseTdxRoots, type TdxTrustAnchors } from '../../certs/intel/anchors.ts'
import { COLLATERAL_LIMIT } from '../../certs/intel/collateral-bundle.ts'
import { type OpenedCollateral, openCollateral } from '../../certs/intel/collateral-choice.ts'
import { EVENT_LOG_LIMIT } from '../../certs/intel/event-log.ts'
import { AWS_METHOD, type Platform } from '../../certs/platforms.ts'
import type { SnpRevocation } from '../../certs/verify.ts'
import { CERTIFICATE_FILE, parseDerFile } from '../../certs/x509/certificate-file.ts'
import { CRL_LIMIT } from '../../certs/x509/crl.ts'
import { encodeCertificatePem } from '../../certs/x509/pem.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { printable } from '../../sdk/node/printable.ts'
import { CLOUD_TPMS, type CloudTpm, PLATFORMS, type Tee } from '../../sdk/wire/platforms.ts'
import { type Io, listInput, readInput, readTextInput, UsageError } from '../io.ts'
import { decodeEvidence } from './verify-files.ts'

/** The vendors whose roots were used, such as `amd and aws`, or a warning that starts with `NOT `. */
export type Trust = string

export type RootsInput = { [Id in Tee | CloudTpm['id'] as `${Id}Roots`]?: string }

/** An AMD CRL, identified by its file name. */
type GivenCrl = SnpListName & { der: Uint8Array }

const COLLATERAL = { field: 'collateral', maxBytes: COLLATERAL_LIMIT }
const CRL = { field: 'a revocation list', maxBytes: CRL_LIMIT }
const EVENT_LOG = { field: 'an event log', maxBytes: EVENT_LOG_LIMIT }
/** The same limit as an operator's. */
const COLLATERAL_FILES = 32

/** @throws UsageError; EigenxError CONFIG_INVALID for files that hold no roots */
export async function readAuthorities(io: Io, input: RootsInput) {
  const { snpRoots, tdxRoots } = input
  const amd = snpRoots === undefined ? undefined : await readTextInput(io, snpRoots, ROOTS_FILE)
  const pemOf = async (path: string): Promise<string> =>
    parseDerFile(await readInput(io, path, CERTIFICATE_FILE), path)
      .map(encodeCertificatePem)
      .join('')
  const clouds: CloudAnchors = {}
  for (const tpm of CLOUD_TPMS) {
    const path = input[`${tpm.id}Roots`]
    if (path !== undefined) clouds[tpm.id] = parseCloudRoots(tpm, await pemOf(path))
  }
  return {
    snp: amd === undefined ? AMD_ANCHORS : parseSnpRoots(amd),
    tdx: tdxRoots === undefined ? INTEL_ANCHORS : parseTdxRoots(await pemOf(tdxRoots)),
    ...clouds,
  }
}

/** @param kind - `document` is a NitroTPM document without a report. */
export function trustOf(kind: Platform | 'document', roots: RootsInput): Trust {
  const { processor, cloudTpm } = PLATFORMS[kind === 'document' ? AWS_METHOD : kind]
  const cpu = { id: processor, vendor: processor === 'snp' ? 'AMD' : 'Intel' }
  const used = [...(kind === 'document' ? [] : [cpu]), ...(cloudTpm ? [cloudTpm] : [])]
  const replaced = used.find(({ id }) => roots[`${id}Roots`] !== undefined)
  return replaced === undefined
    ? used.map(({ vendor }) => vendor.toLowerCase()).join(' and ')
    : `NOT ${replaced.vendor.toUpperCase()}: roots given on the command line`
}

export async function readCertificates(io: Io, paths: readonly string[]): Promise<Uint8Array[]> {
  const certificates: Uint8Array[] = []
  for (const path of paths)
    certificates.push(...readDer(await readInput(io, path, CERTIFICATE_FILE), path))
  return certificates
}

/** A damaged PEM file is a usage error. Other bytes go on to the verifier, which refuses them. */
function readDer(...file: Parameters<typeof parseDerFile>): Uint8Array[] {
  try {
    return parseDerFile(...file)
  } catch (error) {
    if (!isEigenxError(error)) throw error
    const [bytes] = file
    if (Buffer.from(bytes).includes('-----BEGIN')) throw new UsageError(error.shortMessage)
    return [bytes]
  }
}

/** Expands a folder to its files with this suffix. */
async function filesIn(io: Io, paths: readonly string[], ending: string): Promise<string[]> {
  const files: string[] = []
  for (const path of paths) {
    const names = await listInput(io, path)
    const found = names?.filter((name) => name.endsWith(ending)).sort()
    if (found?.length === 0) throw new UsageError(`${path} has no file that ends in ${ending}`)
    files.push(...(found?.map((name) => `${path.replace(/(?<!\/)\/+$/, '')}/${name}`) ?? [path]))
  }
  return files
}

/**
 * AMD's CRLs, each under the name that AMD publishes. They are verified with the evidence.
 * @param paths - Files, or folders of `*.crl`.
 * @throws UsageError
 */
export async function readCrls(io: Io, paths: readonly string[]): Promise<GivenCrl[]> {
  const files = await filesIn(io, paths, '.crl')
  return await Promise.all(
    files.map(async (file) => {
      const name = file.slice(file.lastIndexOf('/') + 1)
      const list = SNP_LISTS.find((known) => snpListFile(known) === name)
      if (list === undefined)
        throw new UsageError(
          `--crl: ${file} has none of the names ${SNP_LISTS.map(snpListFile).join(', ')}`,
        )
      const [der, ...more] = readDer(await readInput(io, file, CRL), file, 'X509 CRL')
      if (der === undefined || more.length > 0) throw new UsageError(`${file}: expected one CRL`)
      return { ...list, der }
    }),
  )
}

/** Verifies the given CRLs. One that AMD did not sign fails the evidence. */
export function revocationBy(
  given: readonly GivenCrl[],
  anchors: SnpTrustAnchors,
  nowSeconds: number,
): SnpRevocation {
  const memory = createSnpRevocationMemory()
  return {
    memory,
    lists: (product, trace) => {
      const lists = given
        .filter((list) => list.product === product)
        .map((list) => openSnpCrl(list, anchors, new Map(), nowSeconds, trace))
      for (const { crl } of lists) memory.learn(product, crl)
      return lists
    },
  }
}

export async function readEventLog(io: Io, path: string): Promise<Uint8Array> {
  const saved = await readInput(io, path, EVENT_LOG)
  return decodeEvidence(saved) ?? saved
}

/**
 * The bundles that verify as of the date. Each of the others gets a note, like the one that an
 * operator logs.
 * @param paths - Files, or folders of `*.json`.
 * @throws UsageError
 */
export async function readCollateral(
  io: Io,
  paths: readonly string[],
  anchors: TdxTrustAnchors,
  nowSeconds: number,
): Promise<OpenedCollateral[]> {
  const files = await filesIn(io, paths, '.json')
  if (files.length > COLLATERAL_FILES)
    throw new UsageError(`--collateral: ${files.length} files, at most ${COLLATERAL_FILES}`)
  const bundles: OpenedCollateral[] = []
  for (const file of files) {
    const text = await readTextInput(io, file, COLLATERAL)
    try {
      bundles.push(openCollateral(text, anchors, nowSeconds))
    } catch (error) {
      if (!isEigenxError(error)) throw error
      io.err(printable(`${file} is not used: ${error.code}: ${error.shortMessage}`))
    }
  }
  return bundles
}
