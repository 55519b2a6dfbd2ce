/** `team/values.yaml`: the operators of one team, as values of the chart. It holds their signing and store keys. @module */
import { randomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import { generatePrivateKey, privateKeyToAddress } from 'viem/accounts'
import { type Document, parseDocument, stringify } from 'yaml'
import * as z from 'zod'
import type { ListedMember } from '../../kms/config/member-list.ts'
import { isBootstrapUrl } from '../../kms/network/file.ts'
import { bytesToHex, lowerHex } from '../../sdk/bytes.ts'
import { parseSocket } from '../../sdk/chain/operators.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { UsageError } from '../io.ts'

/** The minimum size of a set. */
const NUMBERS = ['1', '2', '3', '4'] as const
/** In the shared operator.toml. The chart replaces both. */
export const SHARED_ADDRESS = `0x${'0'.repeat(40)}`
export const SHARED_URL = 'https://operator.invalid'

/** `address` is the operator's account. The keys are secret, in hex. */
export type TeamOperator = { address: Address; url: string; signingKey: string; storeKey: string }

const key = z.string().regex(/^[0-9a-f]{64}$/)
const account = z.templateLiteral(['0x', z.string().regex(/^[0-9a-fA-F]{40}$/)])
const Saved = z.object({
  address: account.optional(),
  url: z.string(),
  signingKey: key,
  storeKey: key,
})
const Values = z.object({ network: z.string(), operators: z.record(z.enum(NUMBERS), Saved) })

const number = z.string().regex(/^[1-9]\d{0,3}$/)
const Seats = z.object({
  network: z.string(),
  operators: z.record(
    number,
    z.union([
      Saved.extend({ replaces: z.string().optional() }),
      z.enum(['', 'null']),
      z.object({ retired: z.literal('true') }),
    ]),
  ),
})

const HEADER = `# SECRET: the keys of all your operators. Treat a theft of this file as a leak of the master key.
# Keep it only encrypted. Whoever can read Helm's Secrets in the operators' namespace has it too.
`
/** Also matches the wording of earlier versions. */
const ANY_HEADER = /^# SECRET: .*\r?\n# Keep it only encrypted.*\r?\n/
/** Quoted, because Helm would read an address, or a key of digits, as a number. */
const STYLE = { defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN', lineWidth: 0 } as const

export const teamFolder = (networkFile: string): string => join(dirname(networkFile), 'team')

export const isOrigin = (url: string): boolean => isBootstrapUrl(url) && new URL(url).origin === url

export const generateKeys = (): Pick<TeamOperator, 'signingKey' | 'storeKey'> => ({
  signingKey: generatePrivateKey().slice(2),
  storeKey: bytesToHex(randomBytes(32)),
})

/** @param pattern - With `{n}` for an operator's number. @throws UsageError */
export function teamUrls(pattern: string): string[] {
  const urls = NUMBERS.flatMap((n) => parseSocket(pattern.replaceAll('{n}', n)) ?? [])
  if (new Set(urls).size === NUMBERS.length && urls.every(isOrigin)) return urls
  throw new UsageError(
    '--team: expected an https URL without a path, with {n} for the operator’s number, such as https://kms-{n}.example.com',
  )
}

export const addressOf = (key: string): Address => lowerHex(privateKeyToAddress(`0x${key}`))

export const hasSeparateAccount = ({ address, signingKey }: TeamOperator): boolean =>
  address !== addressOf(signingKey)

export const memberOf = ({ address, signingKey }: TeamOperator): ListedMember => ({
  operator: address,
  signingKey: addressOf(signingKey),
})

export function teamOperator(
  url: string,
  { address, signingKey, storeKey }: Omit<z.infer<typeof Saved>, 'url'>,
): TeamOperator {
  return { address: address ? lowerHex(address) : addressOf(signingKey), url, signingKey, storeKey }
}

export function formatTeamValues(network: string, seats: readonly Seat[]): string {
  const values = {
    network,
    reloadGuests: true,
    operators: Object.fromEntries(seats.map(({ number, ...seat }) => [number, seat])),
  }
  return HEADER + stringify(values, STYLE)
}

/** @throws UsageError, which quotes nothing of the text */
export function parseTeamValues(text: string, path: string, network: string): Seat[] {
  const document = documentOf(text)
  const { data } = Values.safeParse(document.errors.length > 0 ? undefined : document.toJS())
  if (data === undefined)
    throw new UsageError(
      `${path} does not have the keys of four operators; nothing was overwritten`,
    )
  if (data.network !== network)
    throw new UsageError(`${path} belongs to another network; nothing was overwritten`)
  return NUMBERS.map((n) => ({
    ...teamOperator(data.operators[n].url, data.operators[n]),
    number: Number(n),
  }))
}

/** `replaces` lets an interrupted replacement continue with the same keys. */
export type Seat = TeamOperator & { number: number; replaces?: string | undefined }

/** A number names a volume and a folder of backups, so `lastNumber` includes retired seats. */
export type TeamSeats = { seats: readonly Seat[]; lastNumber: number }

/** Every scalar stays text: `helm get values` prints addresses and keys without quotes. */
const documentOf = (text: string): Document =>
  parseDocument(text.replace(ANY_HEADER, ''), { schema: 'failsafe', logLevel: 'silent' })

/** @throws UsageError, which quotes nothing of the text */
export function parseSeats(text: string, path: string, network: string): TeamSeats {
  const document = documentOf(text)
  const { data } = Seats.safeParse(document.errors.length > 0 ? undefined : document.toJS())
  if (data === undefined)
    throw new UsageError(
      `${path} does not have a team's operators: expected the output of "helm get values kms --output yaml"`,
    )
  if (data.network !== network)
    throw new UsageError(`${path} belongs to another network; nothing was overwritten`)
  const seats = Object.entries(data.operators).flatMap(([n, one]) =>
    typeof one === 'string' || 'retired' in one
      ? []
      : { ...one, ...teamOperator(one.url, one), number: Number(n) },
  )
  const numbers = [...NUMBERS, ...Object.keys(data.operators)]
  return { seats, lastNumber: Math.max(...numbers.map(Number)) }
}

/** Keeps all other values of the text. */
export function withSeat(text: string, { number, ...seat }: Seat): string {
  const document = documentOf(text)
  document.setIn(['operators', String(number)], document.createNode(seat))
  return HEADER + document.toString(STYLE)
}

/** `helm upgrade --reuse-values` would keep an entry or a key that is only absent. */
export function withoutSeat(text: string, { number }: Seat): string {
  const document = documentOf(text)
  const retired = { retired: 'true', signingKey: '', storeKey: '' }
  document.setIn(['operators', String(number)], document.createNode(retired))
  return HEADER + document.toString(STYLE)
}
