/** Finds the private key or seed phrase of a known Ethereum account in a text, however it is spelled. Pure. @module */
import { createECDH, createHash, pbkdf2Sync } from 'node:crypto'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { base58 } from '@scure/base'
import { HDKey } from '@scure/bip32'
import { wordlists } from 'bip39'
import { bytesToHex, toHex } from '../../sdk/bytes.ts'
import { isMnemonic } from '../../sdk/crypto/mnemonic.ts'
import { LruMap } from '../../sdk/lru.ts'
import { isKnownMnemonic } from './known-mnemonics.ts'

const PHRASE_ACCOUNTS = 10
const PHRASE_LENGTHS = [24, 21, 18, 15, 12]
const WORDS: ReadonlySet<string> = new Set(wordlists.english)
/** SEC 1's version and the head of the key's octet string, which PKCS #8 wraps too. */
const DER_KEY = /0201010420([0-9a-f]{64})/g

/** One `deploy` scans a release three times, and each hash in it costs a multiplication on the curve. */
const accountsByInput = new LruMap<string, readonly string[]>(4096)

/** The cache holds only hashes and addresses, and so keeps no key in memory. */
function cacheAccounts(kind: string, input: string, list: () => string[]): readonly string[] {
  const id = `${kind} ${createHash('sha256').update(input, 'utf16le').digest('hex')}`
  const accounts = accountsByInput.get(id) ?? list()
  accountsByInput.set(id, accounts)
  return accounts
}

/**
 * @param accounts - Addresses.
 * @param countsKnown - Also try publicly known seed phrases, which as secrets have rules of their own.
 */
export function holdsKeyOf(
  text: string,
  accounts: readonly string[],
  countsKnown = false,
): boolean {
  if (accounts.length === 0) return false
  const wanted = new Set(accounts.map((account) => account.toLowerCase()))
  return cacheAccounts(`text ${countsKnown}`, text, () => listAccounts(text, countsKnown)).some(
    (account) => wanted.has(account),
  )
}

function listAccounts(text: string, countsKnown: boolean): string[] {
  const views = listReadings(text)
  const keys = new Set(views.flatMap(listKeys))
  const phrases = [...new Set(views.flatMap((one) => [...findSeedPhrases(one)]))].filter(
    (one) => countsKnown || !isKnownMnemonic(one),
  )
  return [...keys, ...phrases.flatMap(listPhraseKeys)].flatMap((key) =>
    cacheAccounts('key', key, () => accountsIn(key)),
  )
}

/** The keys of `evmAccount`, from one derivation of their parent: a list of words has a phrase for every eighth word. */
function listPhraseKeys(phrase: string): string[] {
  const seed = pbkdf2Sync(phrase, 'mnemonic', 2048, 64, 'sha512')
  const parent = HDKey.fromMasterSeed(seed).derive("m/44'/60'/0'/0")
  return Array.from({ length: PHRASE_ACCOUNTS }, (_, at) =>
    bytesToHex(parent.deriveChild(at).privateKey ?? new Uint8Array()),
  )
}

/** The addresses, in lower case, of the private keys that a value holds in hex. */
export const accountsIn = (value = ''): string[] =>
  [...value.matchAll(/\b(?:0x)?([0-9a-f]{64})\b/gi)].flatMap(([, key = '']) => addressOf(key) ?? [])

function addressOf(hex: string): string | undefined {
  const key = Buffer.from(hex, 'hex')
  if (!secp256k1.utils.isValidSecretKey(key)) return undefined
  const curve = createECDH('secp256k1')
  curve.setPrivateKey(key)
  return toHex(keccak_256(curve.getPublicKey().subarray(1)).subarray(12))
}

/** The text, and the text without the escapes of JSON and URLs; then the same for text in base64. */
export function listReadings(text: string, depth = 2): string[] {
  const unescaped = text
    .replace(/\\{1,4}[nrt]/g, '\n')
    .replace(/(?:%|\\x|\\u00)([0-9a-f]{2})/gi, (_, hex) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    )
  const own = [...new Set([text, unescaped])]
  const decoded = [...new Set(own.flatMap(listBase64))]
    .map((run) => Buffer.from(run, 'base64').toString())
    .filter((one) => /^[\s -~\u00a0-\ufffc]*$/.test(one))
  return [...own, ...(depth > 0 ? decoded.flatMap((one) => listReadings(one, depth - 1)) : [])]
}

/** Joins what `base64`, `xxd`, a shell or YAML has wrapped. */
const unwrap = (text: string): string =>
  text
    .split('\n')
    .map((line) => line.trim().replace(/\\$/, ''))
    .join('')

const listBase64 = (text: string): string[] =>
  [text, unwrap(text)].flatMap((one) =>
    [/(?<![A-Za-z\d+/])[A-Za-z\d+/]{43,}/g, /(?<![\w-])[\w-]{43,}/g].flatMap(
      (run) => one.match(run) ?? [],
    ),
  )

/** Everything that may be a key of 32 bytes, in hex. */
function listKeys(text: string): string[] {
  const lower = text.toLowerCase()
  const joined = unwrap(lower).replace(/0x|\\x|[\s"',:_-]/g, '')
  const hex = [lower, unwrap(lower), joined].flatMap((one) => one.match(/[0-9a-f]{60,}/g) ?? [])
  const base64 = listBase64(text).map((run) => Buffer.from(run, 'base64').toString('hex'))
  const words = text.match(/[A-Za-z\d]+/g) ?? []
  return [
    ...hex.flatMap((run) => [run.slice(0, 64), run.slice(-64).padStart(64, '0')]),
    ...base64.filter(({ length }) => length === 64),
    ...[...hex, ...base64].flatMap((run) => [...run.matchAll(DER_KEY)].map(([, key = '']) => key)),
    ...words
      .filter((word) => /^\d{70,78}$/.test(word))
      .map((word) => BigInt(word).toString(16).padStart(64, '0')),
    ...words.filter((word) => /^[1-9A-HJ-NP-Za-km-z]{43,52}$/.test(word)).map(fromBase58),
    ...listByteArrays(text).map((bytes) => bytes.toString('hex')),
  ].filter(({ length }) => length === 64)
}

/** Also the wallet import format, which has a version before the key and a checksum after it. */
function fromBase58(word: string): string {
  const bytes = Buffer.from(base58.decode(word))
  return (bytes.length > 32 && bytes[0] === 0x80 ? bytes.subarray(1, 33) : bytes).toString('hex')
}

export const listByteArrays = (text: string): Buffer[] =>
  (text.match(/[[{(][\d\s,]{63,1024}[\]})]/g) ?? []).map((list) =>
    Buffer.from((list.match(/\d+/g) ?? []).map(Number)),
  )

/** English BIP-39 phrases with a right checksum, in any case, with any separators, and next to each other. */
export function* findSeedPhrases(text: string): Generator<string> {
  const tried = new Set<string>()
  for (const run of listWordRuns(text))
    for (const length of PHRASE_LENGTHS)
      for (let at = 0; at + length <= run.length; at++) {
        const words = run.slice(at, at + length)
        const phrase = words.join(' ')
        if (tried.has(phrase) || isInListOrder(words)) continue
        tried.add(phrase)
        if (isMnemonic(phrase)) yield phrase
      }
}

/** In the word list itself, every sixteenth window of 12 words has a right checksum. */
const isInListOrder = (words: readonly string[]): boolean =>
  words.every((word, at) => (words[at - 1] ?? '') < word)

function listWordRuns(text: string): string[][] {
  const runs: string[][] = [[]]
  for (const [word] of text.toLowerCase().matchAll(/[a-z]+/g)) {
    if (WORDS.has(word)) runs.at(-1)?.push(word)
    else if (runs.at(-1)?.length) runs.push([])
  }
  return runs.filter(({ length }) => length >= 12)
}
