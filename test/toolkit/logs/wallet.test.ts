import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bls12_381 } from '@noble/curves/bls12-381.js'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { stringify } from 'smol-toml'
import { mnemonicToAccount } from 'viem/accounts'
import { afterAll, expect, it } from 'vitest'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { selectMnemonic } from '../../../helper/keys/keyring.ts'
import { formatWalletLine } from '../../../helper/keys/wallet-line.ts'
import { readRecipient } from '../../../helper/logs/age.ts'
import { encryptLine } from '../../../helper/logs/line.ts'
import { hashToG1, multiplyG1, serializeG1 } from '../../../sdk/crypto/bls.ts'
import { solanaAccount } from '../../../sdk/crypto/wallets.ts'
import { MAX_PROOFS, readWallet } from '../../../toolkit/release/rollout/wallet.ts'
import { APP, checkout, configOf, readerOf } from '../release/kit.ts'

const MASTER = 7n
const key = await generateIdentity()
const recipients = [readRecipient(await identityToRecipient(key))]
const folder = mkdtempSync(join(tmpdir(), 'wallet-'))
afterAll(() => rmSync(folder, { recursive: true }))

function identityOf({ appId = APP as string, generation = 0, master = MASTER } = {}): AppIdentity {
  const appKey = serializeG1(multiplyG1(hashToG1(appId, generation), master))
  return { appId, generation, appKey, environment: new Map() } as unknown as AppIdentity
}

const PROOF = formatWalletLine(identityOf())
const { mnemonic } = selectMnemonic(identityOf())
const EVM = mnemonicToAccount(mnemonic).address
const FORGED = PROOF.replace(EVM.slice(2).toLowerCase(), '66'.repeat(20))

/** Each text is the output of one run of a container. */
const logOf = (...texts: string[]): string =>
  texts
    .map((text, run) =>
      encryptLine(
        { stream: String(run).padStart(16, '0'), offset: 0, bytes: Buffer.from(text) },
        recipients,
      ),
    )
    .join('')

function filesOf(settings = ''): Record<string, string> {
  const config = configOf(APP).replace(
    /[0-9a-f]{192}/,
    bls12_381.G2.Point.BASE.multiply(MASTER).toHex(),
  )
  const data = { 'eigenx.toml': `${settings}\n${config}` }
  return {
    key,
    'release/initdata.toml': stringify({ algorithm: 'sha384', version: '0.1.0', data }),
  }
}

function run(log: string, options = '', files = filesOf()) {
  writeFileSync(join(folder, 'log'), log)
  return checkout(files).run(`logs ${join(folder, 'log')} --key key ${options}`.trim())
}

it('logs reports the verified addresses once, and its output stays that of the app', async () => {
  expect(await run(logOf(`${PROOF}one\n${FORGED}`, `${PROOF}two\n`))).toMatchObject({
    code: 0,
    out: ['one', FORGED.trim(), 'two'],
    err: [expect.stringContaining(`Wallet: ${EVM} (EVM), ${solanaAccount(mnemonic, 0).address} (`)],
  })
})

it('logs works without a release folder, and then prints no address', async () => {
  expect(await run(logOf(`${PROOF}one\n`), '', { key })).toMatchObject({
    code: 0,
    out: ['one'],
    err: [expect.stringMatching(/No verified wallet address.*--release/)],
  })
})

it('logs --wallet prints nothing that the host wrote', async () => {
  expect(
    await run(`Wallet: 0x66\n${logOf(`${FORGED}Wallet: 0x66\n`, PROOF)}`, '--wallet'),
  ).toMatchObject({
    code: 0,
    out: [expect.stringMatching(`^Wallet: ${EVM}.*send no real funds`)],
    err: [],
  })
})

it.each<[string, () => string, string?]>([
  ['another address', () => FORGED],
  ['another app', () => formatWalletLine(identityOf({ appId: `0x${'77'.repeat(20)}` }))],
  ['another network', () => formatWalletLine(identityOf({ master: 8n }))],
  ['the key generation before a rotation', () => PROOF, 'key_generations = [1, 0]'],
  ['the wallet before an import', () => PROOF, 'mnemonic = "imported"'],
])('a proof of %s gives no address', async (_, proof, settings) => {
  const { code, out, said } = await run(logOf(proof()), '--wallet', filesOf(settings))
  expect([code, out]).toEqual([1, []])
  expect(said).toMatch(/is not of app|imports a mnemonic/)
  expect(said).not.toMatch(/[0-9a-f]{40}/i)
})

it('a release whose secrets may hold a mnemonic gives no address', async () => {
  const files = { ...filesOf(), 'release/encryptedEnv.hex': 'aabb' }
  expect((await run(logOf(PROOF), '--wallet', files)).said).toContain('may import')
})

it('the guest proves no imported wallet', () => {
  const environment = new Map([['MNEMONIC', { value: mnemonic, sealed: true }]])
  expect(formatWalletLine({ ...identityOf(), environment })).toBe('')
})

it('readWallet verifies the active key generation, and a limited number of proofs', async () => {
  const io = readerOf(filesOf('key_generations = [1, 0]\nmnemonic = "derived"'))
  const read = (log: string) => readWallet(io, 'release', log, { key: 'key' })
  const log = logOf(formatWalletLine(identityOf({ generation: 1 })))
  expect(await read(log)).toMatchObject({ kind: 'verified', generation: 1 })
  expect(await read('')).toMatchObject({ kind: 'missing' })
  expect(await read('eigenx-wallet-v1:zz\n'.repeat(MAX_PROOFS) + log)).toMatchObject({
    kind: 'rejected',
  })
})
