/**
 * Finds the addresses that an owner can change through a secret, which no review's hash covers. It goes
 * by names and by the look of a text, so it only informs: no verdict depends on it. Pure.
 * @module
 */
import {
  findPlaces,
  type PlaceholderSite,
  placeholderOf,
  type TextKind,
  withoutPlaceholders,
} from '../../policy/placeholders.ts'

const ADDRESS_WORD = /(?:^|_)(?:UR[IL]S?|HOSTS?|HOSTNAMES?|ENDPOINTS?|DSN|PROXY_PASS)(?:_|$)/
const LAST_ADDRESS_WORD =
  /(?:^|_)(?:ADDR|ADDRESS(?:ES)?|DOMAINS?|SERVERS?|RPC|PROXY|ORIGINS?|WEBHOOK|GATEWAY|UPSTREAM|BROKERS?|API_BASE|CONNECTION_STRING|IP)$|(?:BASE|API|RPC)URL$|^(?:PG|DB)HOST$/
const LAST_CREDENTIAL_WORD = /(?:^|_)(?:PASSWORD|TOKEN|SECRET|KEY)$/
/** Longer than a host name with its user and password. */
const WINDOW = 512
/** Of one variable or file. */
const MAX_PLACES = 256

/** Such as `PRICE_API_URL`, `db.host` or `rpcUrl`. */
export function isNamedLikeAddress(name: string): boolean {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|[.-]/g, '_').toUpperCase()
  return (
    !LAST_CREDENTIAL_WORD.test(words) && (ADDRESS_WORD.test(words) || LAST_ADDRESS_WORD.test(words))
  )
}

/**
 * @param name - Of the variable, or the file's path.
 * @returns Such as `${sealed.REGION} in API_URL`, for each placeholder in or beside a host.
 */
export function listHostPlaceholders(text: string, kind: TextKind, name: string): string[] {
  const isAddress = kind === 'variable' && isNamedLikeAddress(name)
  return findPlaces(text, kind)
    .slice(0, MAX_PLACES)
    .filter((place) => isAtHost(text, place, isAddress))
    .map(({ secret }) => `${placeholderOf(secret)} in ${name}`)
}

function isAtHost(
  text: string,
  { secret, start, end }: PlaceholderSite,
  isAddress: boolean,
): boolean {
  const flatten = (part: string): string => withoutPlaceholders(part, 'x')
  const line =
    flatten(text.slice(Math.max(0, start - WINDOW), start))
      .split('\n')
      .at(-1) ?? ''
  const word = line.split(/[\s"'`<>]/).at(-1) ?? ''
  const [first = '', ...afterSlashes] = word.split('//')
  const before = afterSlashes.at(-1) ?? first
  const [after = ''] = flatten(text.slice(end, end + WINDOW)).split(/[\s"'`<>/?#\\]/)
  // A path, a query, or the user and password: the characters allowed there cannot reach the host.
  if (/[/?#]/.test(before) || after.includes('@')) return false
  if (afterSlashes.length > 0 || before.includes('@')) return true
  const value = before.split(/[=;]/).at(-1) ?? ''
  const key = line
    .slice(0, line.length - value.length)
    .match(/[\w.-]+/g)
    ?.at(-1)
  return (
    /^[\w-]{0,63}(?:\.[a-z]|:\d|:$)/i.test(after) ||
    /[a-z\d]\.(?:[a-z]|$)/i.test(value) ||
    isNamedLikeAddress(secret) ||
    (key === undefined ? isAddress : isNamedLikeAddress(key))
  )
}
