/**
 * Finds credentials in text that may become public: a variable, a command or a file. Bare hex may be a
 * hash, so it counts only by its name, or as the key of a known account. Pure.
 * @module
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { base58 } from '@scure/base'
import { findSeedPhrases, holdsKeyOf, listByteArrays, listReadings } from './account-keys.ts'
import { isNamedCredential, isReference, isUuid, looksRandom } from './credential-names.ts'

/** PEM, age, BIP-32, Nostr, Sui, the wallet import format, and a JSON Web Key. */
const PRIVATE_KEY =
  /PRIVATE KEY(?: BLOCK)?-----|AGE-SECRET-KEY-(?:PQ-)?1[A-Z\d]{58}|\b(?:[xyzt]prv\w{107}|nsec1\w{58}|suiprivkey1\w{59}|[5KL][1-9A-HJ-NP-Za-km-z]{50,51})\b|"d" ?: ?"[\w-]{43}/
/** Known API token prefixes, Telegram bot tokens, and JWTs. */
const API_TOKEN =
  /(?<![\w-])(?:sk-|[sr]k_(?:live|test)_|gh[opsur]_|github_pat_|glpat-|xox[abeprs]-|hf_|npm_|AIza|SG\.|\d{8,10}:AA|(?:Bearer|Basic) |eyJ[\w-]{8,512}\.eyJ)([\w+/.-]{20,512})/g
const PASSWORD_IN_URL =
  /:\/\/[^\s/:@]{0,256}:([^\s/@]{1,256})@|\w:([^\s/:@]{1,256})@(?:tcp|unix)\(/g
const URL = /\b(?:http|ws)s?:\/\/([^\s/"'?#]{1,256})([^\s"'?#,]{0,1024})/g
/** RPC providers and webhooks take their key in the path. Other paths hold hashes and ids. */
const KEY_IN_PATH =
  /rpc|node|infura|alchemy|ankr|chainstack|p2pify|blastapi|getblock|tenderly|hook|mainnet|sepolia/i
/** An address, the BLS public key of an MEV relay, or a content id of IPFS. */
const PUBLIC_ID = /^(?:0x[\da-f]{40}|0x[\da-f]{96}|Qm\w{44}|baf\w{50,})$/i

const NAME = String.raw`(?<![\w.-])([\w.-]{1,128})`
const VALUE = String.raw`(?:"([^"\n]{0,1024})"|'([^'\n]{0,1024})'|([^\s"'&;,<>{[|#][^\s"'&;,<]{0,1024}|))`
/** `NAME=value` and `"name": "value"`; `--name value`; redis.conf's `name value`; and XML. */
const SETTINGS = [
  String.raw`${NAME}["']?(?=(?: {0,32}=|: |:(?=["']))[ \t]{0,32}${VALUE})`,
  String.raw`(?<![\w.-])(--?[\w.-]{1,128})(?= {1,32}(?!-)${VALUE})`,
  // An argument needs no quotes, whatever it begins with.
  String.raw`(?<![\w.-])(--[\w.-]{1,128})(?=[= ]([#&;,<>{[|][^\s"']{3,1024}))`,
  String.raw`^ {0,32}(\w{1,128}) {1,32}(?![=:])${VALUE}$`,
  String.raw`<([\w.-]{1,128})>([^<\n]{1,1024})</`,
].map((source) => new RegExp(source, 'gm'))

/** PostgreSQL's `PASSWORD 'x'`, and MySQL's `IDENTIFIED BY 'x'` and `PASSWORD('x')`. */
const SQL_PASSWORD =
  /(?<![\w$'"-])(?:PASSWORD(?:\s{1,32}|\()|IDENTIFIED\s{1,32}(?:WITH\s{1,32}\w{1,64}\s{1,32})?BY\s{1,32})[EN]?'([^'\s][^'\n]{0,1024})'/gi
/** What a shell or a format string fills in, such as `$password` or `%s`. */
const SQL_PARAMETER = /^(?:\$\w+|%[sL])$|^"?\$[{(]?\w[^"]*"$/

/**
 * @param name - Of a variable. A command or a file has none.
 * @param accounts - Addresses whose private keys count in any spelling.
 */
export const holdsCredential = (
  name: string,
  text: string,
  accounts: readonly string[] = [],
): boolean => findCredential(name, text, accounts) !== undefined

/** As `holdsCredential`. @returns The confirmation that makes the text public: SQL is found only since 0.9. */
export function findCredential(
  name: string,
  text: string,
  accounts: readonly string[] = [],
): 'other-credential' | 'sql-password' | undefined {
  const readings = listReadings(text)
  const isFoundIn = (one: string): boolean =>
    !findSeedPhrases(one).next().done ||
    hasPrivateKey(one) ||
    hasApiToken(one) ||
    hasUrlCredential(name, one) ||
    hasSetting(one)
  if (
    isNamedCredential(name, text.trim(), true) ||
    readings.some(isFoundIn) ||
    holdsKeyOf(text, accounts)
  )
    return 'other-credential'
  return readings.some(hasSqlPassword) ? 'sql-password' : undefined
}

const hasSqlPassword = (text: string): boolean =>
  [...text.matchAll(SQL_PASSWORD)].some(
    ([, value = '']) => !isReference(value) && !SQL_PARAMETER.test(value),
  )

function hasPrivateKey(text: string): boolean {
  const encoded = text.match(/\b[1-9A-HJ-NP-Za-km-z]{86,88}\b/g) ?? []
  const pairs = [...encoded.map((one) => base58.decode(one)), ...listByteArrays(text)]
  return PRIVATE_KEY.test(text) || pairs.some(isSolanaKeyPair)
}

/** A signature has the same length, but does not end with its first half's public key. */
const isSolanaKeyPair = (bytes: Uint8Array): boolean =>
  bytes.length === 64 &&
  Buffer.from(ed25519.getPublicKey(bytes.subarray(0, 32))).equals(bytes.subarray(32))

const hasApiToken = (text: string): boolean =>
  [...text.matchAll(API_TOKEN)].some(([, rest = '']) => looksRandom(rest.replace(/[._-]/g, '')))

function hasUrlCredential(name: string, text: string): boolean {
  const hasPassword = [...text.matchAll(PASSWORD_IN_URL)].some(
    ([, inUrl, inDsn]) => !isReference(inUrl ?? inDsn ?? ''),
  )
  const isKey = (part: string): boolean =>
    !PUBLIC_ID.test(part) &&
    (isUuid(part) || (/^[\w-]{20,}$/.test(part) && looksRandom(part.replace(/[_-]/g, ''))))
  return (
    hasPassword ||
    [...text.matchAll(URL)].some(([, host = '', path = '']) => {
      const parts = path.split('/')
      const mayHaveKey = KEY_IN_PATH.test(`${name} ${host} ${path.includes('hook') ? 'hook' : ''}`)
      return (
        (host.includes('@') && isKey(host.split('@')[0] ?? '')) ||
        parts.some((part, at) => (mayHaveKey || /^v\d$/.test(parts[at - 1] ?? '')) && isKey(part))
      )
    })
  )
}

const hasSetting = (text: string): boolean =>
  SETTINGS.some((setting) =>
    [...text.matchAll(setting)].some(([, name = '', ...values]) =>
      isNamedCredential(name, values.find((value) => value !== undefined) ?? '', false),
    ),
  )
