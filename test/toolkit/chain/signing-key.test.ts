import { createCipheriv, pbkdf2Sync, scryptSync } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { keccak256 } from 'viem'
import { privateKeyToAddress } from 'viem/accounts'
import { afterAll, afterEach, expect, it, vi } from 'vitest'
import { readSender } from '../../../toolkit/chain/app-chain.ts'

const folder = mkdtempSync(join(tmpdir(), 'signing-key-'))
afterEach(() => vi.unstubAllEnvs())
afterAll(() => rmSync(folder, { recursive: true }))

const [KEY, SALT] = [Buffer.alloc(32, 7), Buffer.alloc(16, 1)]

function save(name: string, content: string): string {
  writeFileSync(join(folder, name), content, { mode: 0o600 })
  return join(folder, name)
}

it.each([
  ['scrypt', 'crypto', { n: 16, r: 8, p: 1 }, scryptSync('pass', SALT, 32, { N: 16 })],
  ['pbkdf2', 'Crypto', { c: 2, prf: 'hmac-sha256' }, pbkdf2Sync('pass', SALT, 2, 32, 'sha256')],
])('opens a %s keystore with its password only', async (kdf, member, params, derived) => {
  const ciphertext = createCipheriv('aes-128-ctr', derived.subarray(0, 16), SALT).update(KEY)
  const crypto = {
    cipher: 'aes-128-ctr',
    cipherparams: { iv: SALT.toString('hex') },
    ciphertext: ciphertext.toString('hex'),
    mac: keccak256(Buffer.concat([derived.subarray(16), ciphertext])).slice(2),
    kdf,
    kdfparams: { ...params, dklen: 32, salt: SALT.toString('hex') },
  }
  const keyFile = save('key', JSON.stringify({ version: 3, [member]: crypto }))
  await expect(readSender({ keyFile })).rejects.toThrow('EIGENX_KEYSTORE_PASSWORD')
  vi.stubEnv('EIGENX_KEYSTORE_PASSWORD', 'other')
  await expect(readSender({ keyFile })).rejects.toThrow('password does not open')
  vi.stubEnv('EIGENX_KEYSTORE_PASSWORD_FILE', save('password', 'pass\r\n'))
  const { account } = await readSender({ keyFile })
  expect(account?.address).toBe(privateKeyToAddress(`0x${KEY.toString('hex')}`))
})

it.each([
  ['ethers, which applies NFKC', 'no 7', 'n\u00ba 7', KEY],
  ['geth, which does not', 'n\u00ba 7', 'n\u00ba 7\n', KEY],
  ['geth, which reads the first line', 'tulip ', 'tulip \r\nsecond\r\n\r\n', KEY],
  ['Foundry, which trims the end', 'tulip', 'tulip \n', KEY],
  ['an early geth, which dropped a leading zero', 'tulip', 'tulip', KEY.subarray(1)],
])('opens a keystore of %s', async (_, used, saved, key) => {
  const derived = pbkdf2Sync(used, SALT, 2, 32, 'sha256')
  const ciphertext = createCipheriv('aes-128-ctr', derived.subarray(0, 16), SALT).update(key)
  const crypto = {
    cipher: 'aes-128-ctr',
    cipherparams: { iv: SALT.toString('hex') },
    ciphertext: ciphertext.toString('hex'),
    mac: keccak256(Buffer.concat([derived.subarray(16), ciphertext])),
    kdf: 'pbkdf2',
    kdfparams: { c: 2, prf: 'hmac-sha256', dklen: 32, salt: SALT.toString('hex') },
  }
  vi.stubEnv('EIGENX_KEYSTORE_PASSWORD_FILE', save('password', saved))
  const { account } = await readSender({ keyFile: save('key', JSON.stringify({ crypto })) })
  expect(account?.address).toBe(privateKeyToAddress(`0x${key.toString('hex').padStart(64, '0')}`))
})

it.each(['0', 'f'])('refuses a placeholder of 64 times %s', async (digit) => {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', `${digit.repeat(64)}\n`)
  for (const options of [{}, { keyFile: save('key', digit.repeat(64)) }])
    await expect(readSender(options)).rejects.toThrow('not a valid secp256k1 private key')
})
