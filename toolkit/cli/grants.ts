/**
 * `release grants`: lists who obtained an app's key.
 *
 * Obtaining a key takes t of n operators, so n - t + 1 responses include every grant. A grant for
 * forged evidence differs from others only in its machine, caller address and time. Only the app's
 * owner can know that none of their pods started then.
 * @module
 */

import * as z from 'zod'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { protocolRefusal } from '../../helper/quorum/refusals.ts'
import { appAddress } from '../../sdk/chain/release.ts'
import { readJsonDocument } from '../../sdk/node/documents.ts'
import { printable } from '../../sdk/node/printable.ts'
import { layoutColumns } from '../../sdk/node/terminal.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import {
  type ChainOptions,
  readChainConfig,
  readKey,
  type SignerOptions,
} from '../chain/app-chain.ts'
import {
  type ExitCode,
  type Io,
  makeOutputFolder,
  readIfThere,
  UsageError,
  writeOutput,
} from '../io.ts'
import {
  completeSinceOf,
  completeSinceOfSet,
  countOperators,
  describeCoverage,
  describeRefusals,
  mergeGrants,
  mergeRefusals,
  type OperatorHistory,
  type PodStart,
} from '../release/grants/history.ts'
import { queryGrants, type SignRequest, signWith } from '../release/grants/query.ts'
import form from './grants-request.json' with { type: 'json' }

const SIGNED = { field: 'a request and its signature', maxBytes: 8192 }
const SavedRequest = z.object({ message: z.object({ askedAt: z.number() }) })

export type GrantsOptions = ChainOptions &
  SignerOptions & {
    json: boolean
    /** With `json`: an object with coverage and refusals, in place of the list of pod starts. */
    details?: boolean
    /** A folder of requests, which the owners of a contract account sign offline. */
    questions?: string
  }

export async function showGrants(
  io: Io,
  folder: string,
  options: GrantsOptions,
): Promise<ExitCode> {
  const config = await readChainConfig(folder, options)
  const { domain, operators, threshold } = await createQuorumViewer(config)()
  if (domain === undefined) throw new UsageError('these operators keep no receipts')
  const app = appAddress(config.appId)
  const { questions } = options
  const key = questions === undefined ? await readKey(options) : undefined
  if (questions !== undefined) await makeOutputFolder(io, questions)
  const signOffline: SignRequest = async (_, message) => {
    const path = `${questions}/${message.operator}`
    const signed = await readSigned(io, path, domain, message)
    return signed ?? protocolRefusal(message.operator, `${path}.json waits for its signature`)
  }
  const sign = key === undefined ? signOffline : signWith(key)
  const { histories, failures } = await queryGrants({ domain, operators, app, sign, now: io.now() })
  const needed = operators.length - threshold + 1
  printHistory(io, histories, needed, options)
  for (const { operator, message } of failures) io.err(`${operator}: ${message}`)
  for (const line of describeCoverage(histories, needed, operators.length)) io.err(line)
  // Operators of 0.2.0 do not report since when their list is complete. Their response counts too.
  return histories.length < needed ? 1 : 0
}

function printHistory(
  io: Io,
  histories: readonly OperatorHistory[],
  needed: number,
  { json, details }: Pick<GrantsOptions, 'json' | 'details'>,
): void {
  const starts = mergeGrants(histories.flatMap(({ grants }) => grants))
  const refusals = mergeRefusals(histories)
  if (!json) {
    if (starts.length === 0) io.err('No grants are on record.')
    for (const line of [...layoutColumns(starts.map(describeStart)), ...describeRefusals(refusals)])
      io.out(line)
  } else if (details === true) {
    const completeSince = completeSinceOfSet(histories, needed) ?? null
    const operators = histories.map((one) => ({
      operator: one.operator,
      completeSince: completeSinceOf(one) ?? null,
    }))
    io.out(JSON.stringify({ completeSince, operators, starts, refusals }, null, 2))
  } else {
    io.out(JSON.stringify(starts, null, 2))
    for (const line of describeRefusals(refusals)) io.err(line)
  }
}

/**
 * Any EIP-712 wallet can sign `PATH.json`. The signature goes into `PATH.sig`, in hex.
 * @returns `undefined` until both files exist.
 */
async function readSigned(io: Io, path: string, domain: Domain, message: object) {
  const { chainId, epochLog } = domain
  const saved = await readIfThere(io, `${path}.json`, SIGNED)
  const signature = await readIfThere(io, `${path}.sig`, SIGNED)
  if (saved !== undefined && signature !== undefined) {
    const { data, problem } = readJsonDocument(SavedRequest, saved)
    if (data === undefined)
      throw new UsageError(`${path}.json is not as it was written: ${problem}`)
    return { askedAt: data.message.askedAt, signature: signature.trim() }
  }
  const salt = epochSetId(domain)
  const place = { name: 'eigenx-tee', version: '1', chainId, verifyingContract: epochLog, salt }
  const typed = { ...form, domain: place, message }
  if (saved === undefined) await writeOutput(io, `${path}.json`, JSON.stringify(typed, null, 2))
  return undefined
}

function describeStart(start: PodStart): readonly string[] {
  const { time, operators, release, machine, method, caller, news, marks } = start
  return [
    time.slice(0, 19),
    countOperators(operators.length),
    `${release?.image.slice(0, 19) ?? 'no release'} of block ${release?.block ?? '-'}`,
    `${method} ${machine?.slice(0, 16) ?? ''}`,
    `from ${caller}`,
    [...news, ...marks].join(', '),
  ].map(printable)
}
