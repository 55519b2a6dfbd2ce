/** `team/values.yaml`: the operators of one team, as values of the chart. It holds their keys. Pure. @module */
import { privateKeyToAddress } from 'viem/accounts'
import { parseDocument, stringify } from 'yaml'
import * as z from 'zod'
import { isBootstrapUrl } from '../../kms/network/file.ts'
import { lowerHex } from '../../sdk/bytes.ts'
import { parseSocket } from '../../sdk/chain/operators.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { UsageError } from '../io.ts'

/** The minimum size of a set. */
const NUMBERS = ['1', '2', '3', '4'] as const
/** In the shared operator.toml. The chart replaces both. */
export const SHARED_ADDRESS = `0x${'0'.repeat(40)}`
export const SHARED_URL = 'https://operator.invalid'

/** The keys are secret, in hex. */
export type TeamOperator = { address: Address; url: string; signingKey: string; storeKey: string }

const key = z.string().regex(/^[0-9a-f]{64}$/)
const Saved = z.object({ url: z.string(), signingKey: key, storeKey: key })
const Values = z.object({ network: z.string(), operators: z.record(z.enum(NUMBERS), Saved) })

/** @param pattern - With `{n}` for an operator's number. @throws UsageError */
export function teamUrls(pattern: string): string[] {
  const urls = NUMBERS.flatMap((n) => parseSocket(pattern.replaceAll('{n}', n)) ?? [])
  const isOrigin = (url: string): boolean => isBootstrapUrl(url) && new URL(url).origin === url
  if (new Set(urls).size === NUMBERS.length && urls.every(isOrigin)) return urls
  throw new UsageError(
    '--team: expected an https URL without a path, with {n} for the operator’s number, such as https://kms-{n}.example.com',
  )
}

export function teamOperator(
  url: string,
  { signingKey, storeKey }: Pick<TeamOperator, 'signingKey' | 'storeKey'>,
): TeamOperator {
  return { address: lowerHex(privateKeyToAddress(`0x${signingKey}`)), url, signingKey, storeKey }
}

export function formatTeamValues(network: string, operators: readonly TeamOperator[]): string {
  const values = {
    network,
    reloadGuests: true,
    operators: Object.fromEntries(operators.map((o, i) => [NUMBERS[i], o])),
  }
  // Quoted, because Helm would read an address, or a key of digits, as a number.
  const text = stringify(values, {
    defaultStringType: 'QUOTE_DOUBLE',
    defaultKeyType: 'PLAIN',
    lineWidth: 0,
  })
  return `# SECRET: the keys of all operators. With their volumes, it gives every app's key.\n${text}`
}

/** @throws UsageError, which quotes nothing of the text */
export function parseTeamValues(
  text: string,
  path: string,
  network: string,
): z.infer<typeof Saved>[] {
  const document = parseDocument(text, { logLevel: 'silent' })
  const { data } = Values.safeParse(document.errors.length > 0 ? undefined : document.toJS())
  if (data === undefined)
    throw new UsageError(
      `${path} does not have the keys of four operators; nothing was overwritten`,
    )
  if (data.network !== network)
    throw new UsageError(`${path} belongs to another network; nothing was overwritten`)
  return NUMBERS.map((n) => data.operators[n])
}
