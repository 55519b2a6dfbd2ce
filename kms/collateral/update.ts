/**
 * Fetches collateral into an operator's folders.
 *
 * A download is verified before it replaces a file. One that fails, does not verify, or is older
 * than the file changes nothing.
 * @module
 */

import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { openSnpCrl } from '../../certs/amd/crl.ts'
import { SNP_LISTS, type SnpListName, snpListFile, snpListName } from '../../certs/amd/crl-names.ts'
import { productsOf } from '../../certs/cloud-tpm/products.ts'
import { COLLATERAL_LIMIT, encodeTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { newestFirst, openCollateral } from '../../certs/intel/collateral-choice.ts'
import { CRL_LIMIT, parseCrl } from '../../certs/x509/crl.ts'
import { equalBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { errorCode } from '../../sdk/error-code.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { readFileBounded, replaceFile } from '../../sdk/node/files.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { Anchors } from './anchors.ts'
import { DownloadError, type DownloadOptions } from './download.ts'
import { fetchSnpCrl, fetchTdxCollateral } from './services.ts'

export type UpdateInput = {
  config: Pick<KmsConfig, 'attestation' | 'collateral'>
  anchors: Anchors
  download: DownloadOptions
  nowSeconds: number
}

/** The result for one file. `reason` explains a failure, and never quotes the vendor's response. */
export type UpdateResult = {
  vendor: 'intel' | 'amd'
  file: string
  result: 'written' | 'unchanged' | 'failed'
  reason?: string
}

/**
 * Collateral is public, and the operator may run under another account than the one that fetched
 * it.
 */
const MODE = 0o644

/**
 * The name of a fetched bundle, such as `tdx-00806f050000.json`. The folder accepts any `*.json`.
 */
export function tdxBundleFile(fmspc: string): string {
  return `tdx-${fmspc}.json`
}

/** Fetches one file at a time, because the vendors' services are rate limited. */
export async function updateCollateral(input: UpdateInput): Promise<readonly UpdateResult[]> {
  const { attestation, collateral } = input.config
  const updates: UpdateResult[] = []
  const run = async (
    vendor: UpdateResult['vendor'],
    file: string,
    work: () => Promise<boolean>,
  ) => {
    try {
      updates.push({ vendor, file, result: (await work()) ? 'written' : 'unchanged' })
    } catch (thrown) {
      updates.push({ vendor, file, result: 'failed', reason: reasonOf(thrown) })
    }
  }
  const { collateralDir } = attestation.tdx
  if (collateralDir !== undefined)
    for (const fmspc of await wantedFmspcs(collateralDir, collateral.fmspcs))
      await run('intel', tdxBundleFile(fmspc), () => updateTdx(collateralDir, fmspc, input))
  const { crlDir } = attestation
  if (crlDir !== undefined)
    for (const list of wantedCrls(input.config))
      await run('amd', snpListFile(list), () => updateSnp(crlDir, list, input))
  return updates
}

/** The AMD CRLs that the configuration requires. */
export function wantedCrls({
  attestation,
  collateral,
}: UpdateInput['config']): readonly SnpListName[] {
  const { lists } = collateral
  const { methods, products: common } = attestation
  const products = [
    common,
    ...methods.map((method) => productsOf(method, common, attestation)),
  ].flat()
  return SNP_LISTS.filter((list) =>
    lists === undefined
      ? products.includes(list.product)
      : lists.some((name) => name === snpListName(list)),
  )
}

/** The configured FMSPCs, and those that already have a file. */
async function wantedFmspcs(folder: string, configured: readonly string[]): Promise<string[]> {
  const names = await readdir(folder).catch(() => [])
  const present = names.flatMap((name) => /^tdx-([0-9a-f]{12})\.json$/.exec(name)?.[1] ?? [])
  return [...new Set([...configured, ...present])].sort()
}

async function updateTdx(folder: string, fmspc: string, input: UpdateInput): Promise<boolean> {
  const { config, anchors, nowSeconds } = input
  const collateral = await fetchTdxCollateral(fmspc, config.collateral, input.download)
  const text = `${JSON.stringify(encodeTdxCollateral(collateral), null, 2)}\n`
  const fresh = openCollateral(text, anchors.tdx, nowSeconds)
  if (fresh.fmspc !== fmspc) throw new DownloadError('it is of another kind of platform')
  return replace(join(folder, tdxBundleFile(fmspc)), utf8ToBytes(text), (before) => {
    // An expired or unreadable file is always replaced.
    const existing = tryTo(() =>
      openCollateral(new TextDecoder().decode(before), anchors.tdx, nowSeconds),
    )
    if (existing !== undefined && newestFirst(existing, fresh) < 0)
      throw new DownloadError('it is older than what is there')
  })
}

async function updateSnp(folder: string, list: SnpListName, input: UpdateInput): Promise<boolean> {
  const { config, anchors, nowSeconds } = input
  const der = await fetchSnpCrl(list, config.collateral, input.download)
  const { crl } = openSnpCrl({ ...list, der }, anchors.snp, new Map(), nowSeconds)
  if (crl.nextUpdate < nowSeconds) throw new DownloadError('it has expired')
  return replace(join(folder, snpListFile(list)), der, (before) => {
    const existing = tryTo(() => parseCrl(before, snpListName(list)))
    if (existing !== undefined && existing.number > crl.number)
      throw new DownloadError('it is older than what is there')
  })
}

/** @param compare - Throws if the existing file is newer. @returns Whether the file was written. */
async function replace(
  path: string,
  bytes: Uint8Array,
  compare: (before: Uint8Array) => void,
): Promise<boolean> {
  const limit = { field: 'collateral', maxBytes: Math.max(COLLATERAL_LIMIT, CRL_LIMIT) }
  const before = await readFileBounded(path, limit).catch(() => undefined)
  if (before !== undefined && equalBytes(before, bytes)) return false
  if (before !== undefined) compare(before)
  await mkdir(join(path, '..'), { recursive: true })
  await replaceFile(path, bytes, MODE)
  return true
}

function reasonOf(thrown: unknown): string {
  if (thrown instanceof DownloadError) return thrown.message
  if (isEigenxError(thrown)) return `${thrown.code}: ${thrown.shortMessage}`
  const code = errorCode(thrown) ?? 'unknown'
  return `it cannot be written: ${code}`
}

function tryTo<T>(work: () => T): T | undefined {
  try {
    return work()
  } catch {
    return undefined
  }
}
