/** Every key here is made from a fixed byte, and controls nothing. */
import { createPrivateKey } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { base58, createBase58check } from '@scure/base'
import { entropyToMnemonic } from 'bip39'
import { expect, test } from 'vitest'
import { evmAccount } from '../../../sdk/crypto/wallets.ts'
import { holdsKeyOf } from '../../../toolkit/secrets/account-keys.ts'
import { holdsCredential } from '../../../toolkit/secrets/detector.ts'

const bytesOf = (byte: number): Buffer => Buffer.from(sha256(Uint8Array.of(byte)))
const PHRASE = entropyToMnemonic(bytesOf(1).subarray(0, 16))
const { address: ADDRESS, privateKey } = evmAccount(PHRASE, 3)
const KEY = Buffer.from(privateKey)
const HEX = KEY.toString('hex')
const HASH = bytesOf(2).toString('hex')
const RANDOM = base58.encode(bytesOf(3)).slice(0, 32)
const SOLANA = Buffer.concat([bytesOf(4), ed25519.getPublicKey(bytesOf(4))])
const point = Buffer.from(secp256k1.getPublicKey(KEY, false))
const [d = '', x = '', y = ''] = [KEY, point.subarray(1, 33), point.subarray(33)].map((part) =>
  part.toString('base64url'),
)
const JWK = { kty: 'EC', crv: 'secp256k1', d, x, y }
const pem = (type: 'sec1' | 'pkcs8'): string =>
  String(createPrivateKey({ key: JWK, format: 'jwk' }).export({ type, format: 'pem' }))
const WIF = createBase58check(sha256).encode(Uint8Array.of(0x80, ...KEY, 1))
/** No test may name a URL outside the machine. */
const url = (rest: string): string => ['https:', '', rest].join('/')

test.each([
  ['hex', `--private-key=0x${HEX}`],
  ['capitals', `0X${HEX.toUpperCase()}`],
  ['the end of a word', `deployed${HEX}`],
  ['the start of a word', `${HEX}face`],
  ['a URL', `signer%3D0x${HEX}%26a`],
  ['wrapped lines', `${HEX.slice(0, 30)}\\\n   ${HEX.slice(30)}\n`],
  ['two arguments', `${HEX.slice(0, 32)} ${HEX.slice(32)}`],
  ['bytes with colons', HEX.replace(/..(?!$)/g, '$&:')],
  ['a C array', `{ ${HEX.replace(/../g, '0x$&, ')}}`],
  ['a JSON array', JSON.stringify([...KEY])],
  ['a decimal number', BigInt(`0x${HEX}`).toString()],
  ['base64', `key=${KEY.toString('base64')}`],
  ['base64 of hex', Buffer.from(`0x${HEX}\n`).toString('base64')],
  [
    'base64 of a file',
    Buffer.from(`a: 1\nsigner: ${HEX}\n`).toString('base64').replace(/.{76}/g, '$&\n'),
  ],
  ['base58', base58.encode(KEY)],
  ['the wallet import format', WIF],
  ['SEC 1', pem('sec1')],
  ['PKCS #8 in JSON', JSON.stringify(pem('pkcs8'))],
  ['a JSON Web Key', JSON.stringify(JWK)],
  ['a seed phrase', `--seed-phrase "${PHRASE}" --index 3`],
  [
    'a numbered phrase',
    PHRASE.split(' ')
      .map((word, at) => `${at + 1}. ${word.toUpperCase()}`)
      .join('\n'),
  ],
])('an account’s key is found in %s', (_, text) => {
  expect(holdsKeyOf(text, [ADDRESS])).toBe(true)
  expect(holdsKeyOf(text, [`0x${'ab'.repeat(20)}`])).toBe(false)
})

test.each([
  ['', `/batcher --private-key=0x${HEX}`],
  ['', `node --l1.privateKey ${HEX}`],
  ['', `run --mnemonic ${PHRASE}`],
  ['', 'redis-server --requirepass horse'],
  ['', 'bot --token abc'],
  ['', `sh -c PK=${HEX} exec app`],
  ['', `curl -H "Authorization: Bearer ${RANDOM}"`],
  ['', 'port 6379\nrequirepass horse\n'],
  ['', '{"db":{"password":"horse"}}'],
  ['', 'db:\n  client_secret: horse\n'],
  ['', '<password>horse</password>'],
  ['', pem('pkcs8')],
  ['WORDS', PHRASE],
  ['SEED_PHRASE', 'words of another list'],
  ['SIGNER_PRIVATE_KEYS', `${HEX},${HASH}`],
  ['PRIVATE_KEY_SEPOLIA', HEX],
  ['NEXT_PUBLIC_PRIVATE_KEY', HEX],
  ['DEPLOYER_PK', `0x${HEX}`],
  ['PGPASSWORD', 'horse'],
  ['DB_PASSWORD', '/horse'],
  ['DB_PASSWORD', '$horse'],
  ['API_TOKEN', 'ABCD'],
  ['APP_KEY', 'horse'],
  ['ALERT_SECRET', url('example.com/horse')],
  ['', 'bot --chattoken abc'],
  ['WALLET', base58.encode(SOLANA)],
  ['WALLET', JSON.stringify([...SOLANA])],
  ['WALLET', WIF],
  ['MODEL', `sk-proj-${RANDOM}`],
  ['DB', 'postgres://app:horse@db/app'],
  ['DB', 'app:horse@tcp(db:3306)/app'],
  ['DB', 'Host=db;Password=horse'],
  ['L1', url(`eth.example.com/v2/${RANDOM}`)],
  ['RPC_URL', url(`eth.example.com/${HASH}/`)],
  ['PRICES', url(`example.com/api?module=a&apikey=${RANDOM}`)],
  ['REPOSITORY', url(`${RANDOM}@example.com/a.git`)],
])('%s=%s is a credential', (name, text) => {
  expect(holdsCredential(name, text)).toBe(true)
})

test.each([
  ['QUOTE_TOKEN', 'USDC'],
  ['TOKEN', 'wstETH'],
  ['REWARD_TOKEN', base58.encode(bytesOf(5))],
  ['PAYMENT_TOKEN', ADDRESS],
  ['OWNER', ADDRESS],
  ['GENESIS', `0x${HASH}`],
  ['KEY_HASH', `0x${HASH}`],
  ['PYTHON_SHA256', HASH],
  ['GPG_KEY', HASH.slice(0, 40).toUpperCase()],
  ['SEQUENCER_PUBLIC_KEY', HASH],
  ['SIGNATURE', base58.encode(Buffer.concat([bytesOf(6), bytesOf(7)]))],
  ['CACHE_KEY', 'prices'],
  ['MAX_TOKENS', '4096'],
  ['PASSWORD_MIN_LENGTH', '12'],
  ['TLS_KEY', '/run/tls/server.key'],
  ['DB_PASSWORD_FILE', '/password'],
  ['DB', 'postgres://app:$(PASSWORD)@db/app'],
  ['RPC_URL', url('eth.example.com/v1/mainnet')],
  ['RELAY', url(`0x${HASH}${HASH.slice(32)}@relay.example.com`)],
  ['SOURCE', url(`example.com/app/commit/${HASH.slice(0, 40)}`)],
  ['', `node --private-key-file /keys/a --checkpoint 0x${HASH} --quote-token USDC`],
  ['', 'sh -c exec app --password "$PASSWORD" --private-key=$(KEY)'],
  ['', '# The password must be long.\nkey: prices\ntoken: USDC\n'],
])('%s=%s is harmless', (name, text) => {
  expect(holdsCredential(name, text)).toBe(false)
})

test('bare hex counts if it is the key of a known account', () => {
  expect([[], [ADDRESS]].map((accounts) => holdsCredential('A', HEX, accounts))).toEqual([
    false,
    true,
  ])
})

test.each([
  ["CREATE USER app WITH PASSWORD 'hunter2';", true],
  ["alter role app encrypted password\n  E'it\\'s';", true],
  ["CREATE USER 'app'@'%' IDENTIFIED BY 'hunter2';", true],
  ["ALTER USER app IDENTIFIED WITH mysql_native_password BY 'hunter2';", true],
  ["SET PASSWORD FOR app = PASSWORD('hunter2');", true],
  ["CREATE USER app PASSWORD '$APP_PASSWORD';", false],
  [`CREATE USER app PASSWORD '\${sealed.DB}';`, false],
  [`psql -c 'CREATE USER app PASSWORD '"$password"';'`, false],
  ["CREATE USER app PASSWORD '$password' VALID UNTIL 'infinity';", false],
  ["CREATE USER app PASSWORD :'given';", false],
  ["CREATE USER app PASSWORD '';", false],
  ["echo 'Enter the password ' && echo 'now'", false],
  ["SELECT 'password', 'name';", false],
])('the SQL %j holds a password: %s', (text, holds) => {
  expect(holdsCredential('', text)).toBe(holds)
})
