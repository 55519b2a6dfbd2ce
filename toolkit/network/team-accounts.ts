/**
 * The accounts of a team's operators. An account registers its operator's URL. With `--account-key`
 * its key is in a file of its own, which the cluster never gets; otherwise the signing key is the account's key.
 * @module
 */
import { dirname, normalize } from 'node:path'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { generatePrivateKey } from 'viem/accounts'
import { findAccountPathProblem } from '../../kms/custody/account-key.ts'
import { MAX_KEY_FILE_BYTES } from '../../kms/custody/key-file.ts'
import { bytesToHex, parseHex } from '../../sdk/bytes.ts'
import { findCopiers } from '../ignore-files.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../io.ts'
import { warnUser } from '../notices.ts'
import { addressOf, generateKeys, hasSeparateAccount, type Seat } from './team-values.ts'

const KEY_FILE = { field: 'an account’s key', maxBytes: MAX_KEY_FILE_BYTES }

export const SHARED_KEY_WARNING =
  'without --account-key, a copy of an operator’s signing key can move its URL, and so take its next shares. See docs/how-to/run-an-operator.md#keep-the-accounts-key-offline.'

/** `accountKey` is secret, in hex. It is no field of the seat, because seats are written to the Helm values. */
export type KeyedSeat = { seat: Seat; accountKey: string }

/** The value of `--account-key`, with `{n}` for an operator's number. */
type Pattern = string | undefined

export const accountPath = (pattern: string, number: number): string =>
  pattern.replaceAll('{n}', String(number))

/** @param folder - The team's. @throws UsageError */
export async function checkAccountPattern(pattern: Pattern, folder: string): Promise<void> {
  if (pattern === undefined) return
  if (!normalize(pattern).includes('{n}'))
    throw new UsageError(
      '--account-key: expected a path with {n} for the operator’s number, such as ~/.config/eigenx-tee/accounts/kms-{n}.key',
    )
  const problem = await findAccountPathProblem(pattern, folder)
  if (problem !== undefined) throw new UsageError(problem)
}

/** Writes nothing. @throws UsageError if the account's file exists, which may be another network's */
export async function generateSeat(
  io: Io,
  place: Pick<Seat, 'number' | 'url' | 'replaces'>,
  pattern: Pattern,
): Promise<KeyedSeat> {
  const path = pattern && accountPath(pattern, place.number)
  if (path && (await readIfThere(io, path, KEY_FILE)) !== undefined)
    throw new UsageError(
      `--account-key: ${path} exists, but no operator of this team uses it; nothing was overwritten. If an interrupted run left that file, rename it. If it is another network’s, choose another path`,
    )
  const keys = generateKeys()
  const accountKey = path ? generatePrivateKey().slice(2) : keys.signingKey
  return { seat: { address: addressOf(accountKey), ...place, ...keys }, accountKey }
}

/** Call it before the values are saved: a seat whose account is lost cannot register. */
export async function saveAccounts(
  io: Io,
  seats: readonly KeyedSeat[],
  pattern: Pattern,
): Promise<void> {
  if (pattern === undefined) return
  const copiers = new Set<string>()
  for (const { seat, accountKey } of seats) {
    const path = accountPath(pattern, seat.number)
    await makeOutputFolder(io, dirname(path))
    await writeOutput(io, path, `${accountKey}\n`)
    for (const command of await findCopiers(io, path)) copiers.add(`"${command}"`)
  }
  if (copiers.size > 0)
    warnUser(
      io,
      `${[...copiers].join(' or ')} would take the keys in ${pattern}. Move those files out of the project.`,
    )
}

/** For a command that continues with a saved seat. @throws UsageError */
export async function reopenSeat(io: Io, seat: Seat, pattern: Pattern): Promise<KeyedSeat> {
  if (!hasSeparateAccount(seat)) {
    if (pattern === undefined) return { seat, accountKey: seat.signingKey }
    throw new UsageError(
      `--account-key: operator ${seat.number} was created without that option, and its account cannot change; repeat the command without the option`,
    )
  }
  const accountKey = await findAccountKey(io, seat, pattern)
  if (accountKey !== undefined) return { seat, accountKey }
  throw new UsageError(
    pattern === undefined
      ? `operator ${seat.number} was created with --account-key: pass the same path as before`
      : `--account-key: ${accountPath(pattern, seat.number)} is missing, unreadable, or not the key of ${seat.address}; pass the same path as before`,
  )
}

/** @returns `undefined` unless the seat's file holds the key of the seat's account. */
export async function findAccountKey(
  io: Io,
  { address, number }: Seat,
  pattern: Pattern,
): Promise<string | undefined> {
  if (pattern === undefined) return undefined
  const text = await readIfThere(io, accountPath(pattern, number), KEY_FILE).catch(() => undefined)
  const bytes = parseHex(text?.trim() ?? '', 32)
  if (bytes === undefined || !secp256k1.utils.isValidSecretKey(bytes)) return undefined
  const key = bytesToHex(bytes)
  return addressOf(key) === address ? key : undefined
}
