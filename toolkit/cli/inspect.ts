/** `inspect`: reads the command line's files, and prints the report. @module */

import { MAX_INITDATA_ENCODED } from '../../policy/initdata/parse.ts'
import { parseAnnotation } from '../../policy/initdata/short-form.ts'
import { tryJson } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { describeInvalidJson } from '../../sdk/node/documents.ts'
import { byCloudTpm } from '../../sdk/wire/platforms.ts'
import { renderReport } from '../inspect/html.ts'
import { inspectApp } from '../inspect/inspect.ts'
import { parseWallet } from '../inspect/live-rows.ts'
import { toWorkload, type Workload } from '../inspect/releases.ts'
import { describeUnmatched, type Report } from '../inspect/report.ts'
import { parseEarlier } from '../inspect/since.ts'
import { parseRepository } from '../inspect/source.ts'
import { formatReport } from '../inspect/text.ts'
import { type ExitCode, type Io, readInput, readTextInput, UsageError, writeOutput } from '../io.ts'
import { readNetwork } from '../network/open.ts'
import { addressArgument } from './commands/address.ts'
import { createPaint } from './terminal.ts'
import { type RootsInput, readAuthorities } from './verify-sources.ts'

const INITDATA = { field: 'an initdata document', maxBytes: MAX_INITDATA_ENCODED }
const JSON_FILE = { field: 'a report, bundle or trust root', maxBytes: 16 * 1024 * 1024 }

export type InspectOptions = RootsInput & {
  network: string
  rpcUrl?: readonly string[]
  app?: Address
  wallet?: readonly string[]
  repo?: readonly string[]
  minDelay?: number
  strict?: boolean
  accept?: readonly string[]
  initdata?: readonly string[]
  bundle?: readonly string[]
  sigstoreRoot?: string
  since?: string
  html?: string
  verbose?: boolean
  json: boolean
}

export async function inspect(io: Io, target: string, options: InspectOptions): Promise<ExitCode> {
  const { url, app } = parseTarget(target, options.app)
  const { wallet: wallets = [], since: earlierReportPath, sigstoreRoot, bundle } = options
  checkWallets(wallets, url)
  const repositories = parseRepositories(options.repo ?? [])
  const acceptedReviews = parseReviewHashes(options.accept ?? [])

  const report = await inspectApp({
    network: await readNetwork(io, options.network),
    rpcUrls: options.rpcUrl,
    url,
    app,
    wallets,
    repositories,
    accepted: acceptedReviews,
    strict: options.strict,
    minDelay: options.minDelay,
    initdata: await Promise.all((options.initdata ?? []).map((path) => readWorkload(io, path))),
    bundles: bundle && (await Promise.all(bundle.map((path) => readJsonLines(io, path)))).flat(),
    sigstoreRoot: sigstoreRoot && (await readJsonLines(io, sigstoreRoot)),
    earlier:
      earlierReportPath === undefined
        ? undefined
        : parseEarlier(await readTextInput(io, earlierReportPath, JSON_FILE), earlierReportPath),
    anchors: await readAuthorities(io, options),
    replacedRoots: listReplacedRoots(options),
    now: io.now,
  })

  printReport(io, report, options)
  const unmatchedReviews = describeUnmatched(report, acceptedReviews)
  if (unmatchedReviews !== undefined) io.err(unmatchedReviews)
  if (options.html !== undefined) await writeOutput(io, options.html, renderReport(report))
  return report.exitCode
}

function parseTarget(target: string, expected?: Address): { url?: URL; app: Address | undefined } {
  // Any letter matches, so that a mistyped app id is reported as such, and not taken for a host name.
  if (/^0x[0-9a-z]*$/i.test(target)) {
    const app = addressArgument('the app id')(target)
    if (expected !== undefined && expected !== app)
      throw new UsageError('--app names another app than the argument')
    return { app }
  }
  const text = target.includes('://') ? target : `https://${target}`
  if (!/^https?:/i.test(text) || !URL.canParse(text))
    throw new UsageError('expected an https URL, or an app id (0x and 40 hex digits)')
  return { url: new URL(text), app: expected }
}

function checkWallets(wallets: readonly string[], url: URL | undefined): void {
  if (url === undefined && wallets.length > 0)
    throw new UsageError('--wallet needs the app’s URL: nothing on chain maps a wallet to an app')
  if (wallets.some((wallet) => parseWallet(wallet) === undefined))
    throw new UsageError('--wallet: expected an EVM or Solana address')
}

function parseRepositories(texts: readonly string[]): string[] {
  const repositories = texts.flatMap((text) => parseRepository(text) ?? [])
  if (repositories.length < texts.length)
    throw new UsageError('--repo: expected https://github.com/OWNER/NAME')
  return repositories
}

function parseReviewHashes(lists: readonly string[]): string[] {
  const hashes = lists.flatMap((list) => list.split(',')).map((hash) => hash.trim().toLowerCase())
  if (!hashes.every((hash) => /^[0-9a-f]{64}$/.test(hash)))
    throw new UsageError('--accept: expected the 64 hex digits that a report shows with a review')
  return hashes
}

/** @returns The flags with which the user replaced an embedded trust root. */
function listReplacedRoots(options: InspectOptions): string[] {
  const roots = {
    '--snp-roots': options.snpRoots,
    '--tdx-roots': options.tdxRoots,
    ...byCloudTpm(({ id }) => [`--${id}-roots`, options[`${id}Roots`]]),
    '--sigstore-root': options.sigstoreRoot,
  }
  return Object.entries(roots).flatMap(([flag, path]) => (path ? flag : []))
}

function printReport(io: Io, report: Report, options: InspectOptions): void {
  const isBrief = (io.isTerminal === true || options.strict === true) && options.verbose !== true
  const columns = io.isTerminal ? io.columns : undefined
  if (options.json) io.out(JSON.stringify(report, null, 2))
  else
    for (const line of formatReport(report, createPaint(io.color), isBrief, columns)) io.out(line)
}

async function readWorkload(io: Io, path: string): Promise<Workload> {
  const bytes = await readInput(io, path, INITDATA)
  try {
    return toWorkload(parseAnnotation(bytes))
  } catch (error) {
    throw isEigenxError(error) ? new UsageError(`${path}: ${error.shortMessage}`) : error
  }
}

/** One JSON value, or one on each line, as `gh attestation download` writes them. */
async function readJsonLines(io: Io, path: string): Promise<unknown[]> {
  const text = await readTextInput(io, path, JSON_FILE)
  const whole = tryJson(text)
  if (whole !== undefined) return [whole].flat()
  const values: unknown[] = []
  for (const { 0: line, index } of text.matchAll(/\S[^\n]*/g)) {
    const value = tryJson(line)
    if (value === undefined) {
      // If even the first line is invalid, describe the whole file as one document. Otherwise blank out
      // the earlier lines, so that the error has this line's position in the file.
      const padding = text.slice(0, index).replace(/[^\n]+/g, (run) => ' '.repeat(run.length))
      throw new UsageError(
        `${path} is not one JSON value on each line: ${describeInvalidJson(values.length === 0 ? text : padding + line)}`,
      )
    }
    values.push(value)
  }
  if (values.length === 0) throw new UsageError(`${path}: not JSON (it is empty)`)
  return values.flat()
}
