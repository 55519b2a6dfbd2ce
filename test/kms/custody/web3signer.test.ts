import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { parseTransaction, recoverTransactionAddress, type TransactionSerialized } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { readOperatorKeys } from '../../../kms/custody/signer.ts'
import { createWeb3Signer } from '../../../kms/custody/web3signer.ts'
import { concatBytes, toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { isSignedBy } from '../../../sdk/protocol/digest.ts'
import { NEVER_MS } from '../../kit/frozen-timers.ts'
import { type FakeWeb3Signer, signAsWeb3Signer, startWeb3Signer } from '../../kit/web3signer.ts'
import { operatorToml } from '../world.ts'

const key = sha256(utf8ToBytes('web3signer'))
const other = sha256(utf8ToBytes('another'))
const statement = concatBytes(Uint8Array.of(0x19, 0x01), new Uint8Array(64).fill(7))
const TRANSACTION = {
  type: 'eip1559',
  chainId: 31337,
  nonce: 3,
  gas: 90_000n,
  to: `0x${'ab'.repeat(20)}`,
  data: '0x1234',
  maxFeePerGas: 5_000_000_000n,
  maxPriorityFeePerGas: 1_000_000_000n,
} as const

let service: FakeWeb3Signer
beforeAll(async () => {
  service = await startWeb3Signer(key)
})
afterAll(() => service.close())

const configOf = (lines: string) =>
  parseKmsConfig(operatorToml(undefined, '').replace('signing_key_file = "signing.key"', lines))

describe('an operator whose key is in a Web3Signer', () => {
  const lines = () =>
    `web3signer_url = "${service.url}/"\nweb3signer_public_key = "${service.publicKey}"`

  it('makes signatures that verify under its registered key, and sends the service the preimage', async () => {
    const keys = await readOperatorKeys(configOf(lines()).operator)
    service.signed.splice(0)
    const signature = await keys.signer.sign(statement)
    const info = { address: keys.signer.operator, socket: '', signingKey: keys.signingKey }
    expect(isSignedBy(info, statement, signature)).toBe(true)
    expect(service.signed).toEqual([statement])
    const { address } = privateKeyToAccount(toHex(key))
    expect(keys.signingKey).toEqual({ curve: 'ecdsa', address: address.toLowerCase() })
  })

  it('pays with it: the same transaction as a local key would sign', async () => {
    const { account } = await readOperatorKeys(configOf(lines()).operator)
    const local = privateKeyToAccount(toHex(key))
    const serialized = await account.signTransaction(TRANSACTION)
    expect(serialized).toBe(await local.signTransaction(TRANSACTION))
    const serializedTransaction = serialized as TransactionSerialized
    expect(await recoverTransactionAddress({ serializedTransaction })).toBe(local.address)
    expect(parseTransaction(serialized)).toMatchObject({ nonce: 3, chainId: 31337 })
  })

  it.each<[string, string, string]>([
    ['with a file for the same key too', `signing_key_file = "k"\n`, 'operator.signing_key_file'],
    ['with credentials in the URL', '', 'operator.web3signer_url'],
    ['without the public key', '', 'operator.web3signer_public_key'],
    [
      'with bn254 and no file for that key',
      'signing_curve = "bn254"\n',
      'operator.signing_key_file',
    ],
  ])('is refused %s', (name, extra, path) => {
    let text = `${extra}${lines()}`
    if (name.includes('credentials')) text = text.replace('http://', 'http://user:word@')
    if (name.includes('without')) text = text.replace(/web3signer_public_key.*/, '')
    expect(() => configOf(text)).toThrow(expect.objectContaining({ details: { path } }))
  })

  it('is refused with a public key that is not a curve point', async () => {
    const { operator } = configOf(lines().replace(service.publicKey, `0x${'11'.repeat(64)}`))
    await expect(readOperatorKeys(operator)).rejects.toThrow(/not a secp256k1 key/)
  })
})

describe('a faulty Web3Signer', () => {
  const order = secp256k1.Point.CURVE().n
  const answering = (text: string) => (response: { end(text: string): void }) => response.end(text)
  const highS = (data: Uint8Array) => {
    const signature = signAsWeb3Signer(key, data)
    const s = (order - BigInt(`0x${signature.slice(66, 130)}`)).toString(16).padStart(64, '0')
    return `${signature.slice(0, 66)}${s}${signature.endsWith('1b') ? '1c' : '1b'}`
  }
  const raw = (data: Uint8Array) => signAsWeb3Signer(key, keccak_256(data))
  it.each<[string, Parameters<FakeWeb3Signer['misbehave']>[0], RegExp]>([
    [
      'signs with another key',
      (r, d) => r.end(signAsWeb3Signer(other, d)),
      /not a signature of the configured key/,
    ],
    ['signs another hash', (r, d) => r.end(raw(d)), /not a signature of the configured key/],
    ['gives a high s', (r, d) => r.end(highS(d)), /not a signature of the configured key/],
    ['sends an empty response', answering(''), /not a signature/],
    ['responds with garbage', answering('0xzz'), /not a signature/],
    ['sends an endless response', answering('0x'.padEnd(100_000, 'a')), /more than/],
    ['fails', (r) => r.writeHead(500).end('oops'), /status 500/],
    ['is behind a failing proxy', (r) => r.writeHead(502).end('x'.repeat(2000)), /status 502/],
    ['lost the key', (r) => r.writeHead(404).end(), /does not hold/],
    ['is called under another host name', (r) => r.writeHead(403).end(), /http-host-allowlist/],
    ['redirects', (r) => r.writeHead(302, { location: 'http://x.invalid' }).end(), /302/],
    ['hangs', () => undefined, /in time/],
  ])('signing fails if the Web3Signer %s', async (_name, misbehaviour, reason) => {
    const publicKey = secp256k1.getPublicKey(key, false).subarray(1)
    const timeoutMs = reason.test('in time') ? 1000 : NEVER_MS
    const signer = createWeb3Signer({ url: service.url, publicKey, timeoutMs })
    service.misbehave(misbehaviour)
    try {
      const refusal = { code: 'SIGNER_FAILED', message: expect.stringMatching(reason) }
      await expect(signer.signStatement(statement)).rejects.toMatchObject(refusal)
      if (!reason.test('in time'))
        await expect(signer.account.signTransaction(TRANSACTION)).rejects.toMatchObject(refusal)
    } finally {
      service.misbehave(undefined)
    }
  })

  it('signing is retried after one failure', async () => {
    const publicKey = secp256k1.getPublicKey(key, false).subarray(1)
    service.misbehave((response) => {
      service.misbehave(undefined)
      response.writeHead(503).end()
    })
    const signature = await createWeb3Signer({ url: service.url, publicKey }).signStatement(
      statement,
    )
    expect(toHex(signature)).toBe(signAsWeb3Signer(key, statement))
  })

  it('signing fails if the Web3Signer is down, and only EIP-712 statements are sent', async () => {
    const publicKey = secp256k1.getPublicKey(key, false).subarray(1)
    const down = createWeb3Signer({ url: 'http://127.0.0.1:1', publicKey })
    await expect(down.signStatement(statement)).rejects.toMatchObject({ code: 'SIGNER_FAILED' })
    const before = service.signed.length
    const signer = createWeb3Signer({ url: service.url, publicKey })
    await expect(signer.signStatement(keccak_256(statement))).rejects.toThrow(RangeError)
    expect(service.signed).toHaveLength(before)
  })
})

describe('a Web3Signer that requires a client certificate', async () => {
  const identity = async () => {
    const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
    const cert = await selfSign(privateKey, { type: 'ip', value: '127.0.0.1' })
    return { cert, key: String(privateKey.export({ type: 'pkcs8', format: 'pem' })) }
  }
  const [server, client] = [await identity(), await identity()]
  const secured = await startWeb3Signer(key, { ...server, ca: client.cert, requestCert: true })
  const folder = await mkdtemp(join(tmpdir(), 'web3signer-'))
  afterAll(() => Promise.all([secured.close(), rm(folder, { recursive: true })]))
  const sign = async (parts: Record<string, string>, url = secured.url) => {
    const lines = [`web3signer_url = "${url}"`, `web3signer_public_key = "${secured.publicKey}"`]
    for (const [part, pem] of Object.entries(parts)) {
      const path = join(folder, part)
      await writeFile(path, pem.replaceAll('\n', '\r\n'), { mode: part === 'key' ? 0o600 : 0o644 })
      lines.push(`web3signer_${part}_file = "${path}"`)
    }
    const { signer } = await readOperatorKeys(configOf(lines.join('\n')).operator)
    return toHex(await signer.sign(statement))
  }
  const ca = server.cert

  it('signs for the client that it knows', async () => {
    expect(await sign({ ca, ...client })).toBe(signAsWeb3Signer(key, statement))
  })

  it.each<[string, Record<string, string>, RegExp, string?]>([
    ['no client certificate', { ca }, /tls-known-clients-file/],
    ['no CA', client, /certificate verification failed/],
    ['a certificate without its key', { ca, cert: client.cert }, /configured together/],
    ['another key', { ca, cert: client.cert, key: server.key }, /not the certificate’s/],
    ['a CA that is not PEM', { ca: 'text' }, /not a PEM certificate/],
    ['plain HTTP', { ca }, /need an https URL/, 'http://127.0.0.1:1'],
  ])('names the cause with %s', async (_name, parts, reason, url) => {
    await expect(sign(parts, url)).rejects.toThrow(reason)
  })
})
