/**
 * Lists the files in an operator's collateral folders, with their dates, numbers and validity. It
 * changes no file.
 * @module
 */

import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { openSnpCrl } from '../../certs/amd/crl.ts'
import { SNP_LISTS, snpListFile, snpListName } from '../../certs/amd/crl-names.ts'
import { COLLATERAL_LIMIT, parseTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import {
  verifyCollateral,
  verifyCollateralSignatures,
} from '../../certs/intel/collateral-verify.ts'
import { CRL_LIMIT, parseCrl } from '../../certs/x509/crl.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { configInvalid } from '../../sdk/errors.ts'
import { readFileBounded } from '../../sdk/node/files.ts'
import { tdxBundleFile, type UpdateInput, wantedCrls } from './update.ts'

export type InventoryEntry = {
  vendor: 'intel' | 'amd'
  file: string
  /**
   * `good`: it verifies now. `expired`: it would verify but for its dates. `bad`: it is malformed
   * or does not verify. `missing`: the configuration requires it.
   */
  state: 'good' | 'expired' | 'bad' | 'missing'
  /** The error code of a bad file. */
  code?: string
  /** Unix seconds, as far as the file says so. */
  issuedAt?: number
  expiresAt?: number
  /** FMSPC, or product line and kind. */
  about?: string
  /** Intel's tcbEvaluationDataNumber of both documents, or AMD's number of the list. */
  numbers?: string
  revoked?: number
}

type InventoryInput = Omit<UpdateInput, 'download'>

/** A parsed file. `verify` throws unless it is valid at that time. */
type ParsedFile = Omit<InventoryEntry, 'vendor' | 'file' | 'state' | 'code'> & {
  expiresAt: number
  verify: (atSeconds: number) => unknown
}

/** @throws EigenxError CONFIG_INVALID when a folder cannot be read. */
export async function readInventory(input: InventoryInput): Promise<readonly InventoryEntry[]> {
  const { tdx, crlDir } = input.config.attestation
  return [
    ...(tdx.collateralDir === undefined ? [] : await readIntel(tdx.collateralDir, input)),
    ...(crlDir === undefined ? [] : await readAmd(crlDir, input)),
  ]
}

/** Whether a file is missing, bad, expired, or expires within `days`. */
export function needsAttention(entry: InventoryEntry, days: number, nowSeconds: number): boolean {
  const { state, expiresAt } = entry
  return state !== 'good' || (expiresAt !== undefined && expiresAt - nowSeconds < days * 86_400)
}

async function readIntel(folder: string, input: InventoryInput): Promise<InventoryEntry[]> {
  const names = await namesIn(folder)
  const files = names.filter((name) => name.endsWith('.json')).sort()
  const limit = { field: 'collateral', maxBytes: COLLATERAL_LIMIT }
  const entries = files.map((file) =>
    examine({ vendor: 'intel', file }, input.nowSeconds, async () => {
      const bytes = await readFileBounded(join(folder, file), limit)
      return describeBundle(new TextDecoder().decode(bytes), input.anchors)
    }),
  )
  const wanted = input.config.collateral.fmspcs.map(tdxBundleFile)
  return [...(await Promise.all(entries)), ...missing('intel', wanted, names)]
}

function describeBundle(text: string, anchors: InventoryInput['anchors']): ParsedFile {
  const collateral = parseTdxCollateral(text)
  const verified = verifyCollateralSignatures(collateral, anchors.tdx)
  const { tcbInfo, qeIdentity, rootCrl, pckCrl, expires } = verified
  return {
    about: tcbInfo.fmspc,
    issuedAt: tcbInfo.issueDate,
    expiresAt: expires,
    numbers: `TCB ${tcbInfo.evaluationNumber}, QE ${qeIdentity.evaluationNumber}`,
    revoked: rootCrl.revoked.size + pckCrl.revoked.size,
    verify: (at) => verifyCollateral(collateral, anchors.tdx, at),
  }
}

async function readAmd(folder: string, input: InventoryInput): Promise<InventoryEntry[]> {
  const names = await namesIn(folder)
  const entries = SNP_LISTS.filter((list) => names.includes(snpListFile(list))).map((list) => {
    const file = snpListFile(list)
    const about = `${list.product} ${list.kind}`
    return examine({ vendor: 'amd', file, about }, input.nowSeconds, async () => {
      const der = await readFileBounded(join(folder, file), { field: file, maxBytes: CRL_LIMIT })
      const crl = parseCrl(der, snpListName(list))
      return {
        issuedAt: crl.thisUpdate,
        expiresAt: crl.nextUpdate,
        numbers: `list ${crl.number}`,
        revoked: crl.revoked.size,
        verify: (at) => openSnpCrl({ ...list, der }, input.anchors.snp, new Map(), at),
      }
    })
  })
  const wanted = wantedCrls(input.config).map(snpListFile)
  return [...(await Promise.all(entries)), ...missing('amd', wanted, names)]
}

/**
 * An expired file is verified as of its expiry, so that a forgery is not reported as merely
 * expired.
 */
async function examine(
  file: Pick<InventoryEntry, 'vendor' | 'file' | 'about'>,
  nowSeconds: number,
  read: () => Promise<ParsedFile>,
): Promise<InventoryEntry> {
  let entry = file
  try {
    const { verify, ...facts } = await read()
    entry = { ...file, ...facts }
    const isExpired = nowSeconds > facts.expiresAt
    verify(isExpired ? facts.expiresAt : nowSeconds)
    return { ...entry, state: isExpired ? 'expired' : 'good' }
  } catch (thrown) {
    return { ...entry, state: 'bad', code: errorCode(thrown) ?? 'UNREADABLE' }
  }
}

function missing(
  vendor: InventoryEntry['vendor'],
  wanted: readonly string[],
  names: readonly string[],
): InventoryEntry[] {
  return wanted
    .filter((file) => !names.includes(file))
    .map((file) => ({ vendor, file, state: 'missing' }))
}

/** A folder that does not exist yet counts as empty. */
async function namesIn(folder: string): Promise<readonly string[]> {
  try {
    return await readdir(folder)
  } catch (thrown) {
    if (errorCode(thrown) === 'ENOENT') return []
    throw configInvalid(folder, `The folder ${folder} cannot be read.`, { cause: thrown })
  }
}
