/** The built `kms-client` and `kms-server` on a devnet, with Go's command lines. */
import { execFile } from 'node:child_process'
import { mkdir, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { appAddress } from '../../../sdk/chain/release.ts'
import { devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { callAnvil, type Devnet, startDevnet } from '../../../toolkit/sim/devnet.ts'
import { inspectDevnet } from '../../../toolkit/sim/inspection.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'

const SECRET = 'pässword\n$HOME "x"'
let devnet: Devnet
beforeAll(async () => {
  const config = { routes: { app_sign: true }, attestation: { methods: ['eigenx-snp', 'ecdsa'] } }
  devnet = await startDevnet({ config })
}, 300_000)
afterAll(() => devnet?.stop())

const bin = (name: string): string => join(dirname(devnet.cliPath), `${name}.js`)

function client(line: string, ...more: string[]) {
  const { rpcUrl, avs } = devnet.contracts
  const args = `--rpc-url ${rpcUrl} --avs-address ${avs} --operator-set-id 0 ${line}`.split(' ')
  return new Promise<{ code: unknown; out: string; err: string }>((resolve) =>
    execFile(
      process.execPath,
      [bin('kms-client'), ...args, ...more],
      { cwd: devnet.folder },
      (error, out, err) => resolve({ code: error?.code ?? 0, out, err }),
    ),
  )
}

test('inspect counts no operator with /app/sign as enforcing pins', async () => {
  const { operators, rows } = await inspectDevnet(devnet, { app: appAddress(devnet.app.appId) })
  expect(operators).toMatchObject(Array(4).fill({ enforcesPins: false, servesAppSign: true }))
  expect(rows[0]?.warnings.join()).toContain('/app/sign is open at 4 operators')
})

test('encrypts to a file and decrypts it through /app/sign', async () => {
  const file = join(devnet.folder, 'encrypted.hex')
  expect(await client('encrypt --app-id my-app --output encrypted.hex --data', SECRET)).toEqual({
    code: 0,
    out: `🔐 Encrypting data for app: my-app\n✅ Encrypted data written to: ${file}\n`,
    err: expect.stringMatching(/^note: output file[^\n]+\n$/),
  })
  expect(await readFile(file, 'utf8')).toMatch(/^0x49424501[0-9a-f]+$/)
  expect((await stat(file)).mode & 0o777).toBe(0o600)
  expect(await client('decrypt --app-id my-app --encrypted-data encrypted.hex')).toEqual({
    code: 0,
    out: `🔓 Decrypting data for app: my-app\n✅ Decrypted data: ${SECRET}\n`,
    err: '',
  })
  const wrong = await client('decrypt --app-id my-other --encrypted-data encrypted.hex')
  expect([wrong.code, wrong.err]).toEqual([1, expect.stringContaining('CIPHERTEXT_INVALID')])
})

test('decrypts for the app’s admin alone', async () => {
  const { appId } = devnet.app
  const { out } = await client(`encrypt --app-id ${appId} --data`, SECRET)
  const hex = /Encrypted data: (0x\w+)\n$/.exec(out)?.[1]
  const decrypt = `decrypt --app-id ${appId} --encrypted-data ${hex} --attestation ecdsa`
  await writeFile(join(devnet.folder, 'admin.key'), `${devKey(1)}\r\n`, { mode: 0o644 })
  const granted = await client(`${decrypt} --ecdsa-private-key-file admin.key --output plain`)
  expect(granted).toMatchObject({ code: 0 })
  expect(await readFile(join(devnet.folder, 'plain'), 'utf8')).toBe(SECRET)
  const refused = await client(`${decrypt} --ecdsa-private-key ${devKey(2)}`)
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining('NOT_APP_CREATOR (')])
})

test('kms-server takes an operator’s place, with its key in the environment', async () => {
  const [first] = devnet.operators
  if (first === undefined) throw new Error('no operator')
  await first.stop()
  const data = join(first.folder, 'kms-data')
  await mkdir(data)
  for (const name of await readdir(first.folder))
    if (name.startsWith('store.db'))
      await rename(join(first.folder, name), join(data, name.replace('store', 'operator')))
  const toml = await readFile(join(first.folder, 'operator.toml'), 'utf8')
  // The devnet's timing and trust roots have no flags.
  const sections = toml.split(/^(?=\[)/m)
  const base = sections.filter((text) => /^\[+(epoch|limits|development|attestation)/.test(text))
  await writeFile(join(first.folder, 'base.toml'), base.join(''))
  const { rpcUrl, avs, chainId, appController } = devnet.contracts
  const line = `--operator-address ${first.address} --avs-address ${avs} --chain-id ${chainId} --rpc-url ${rpcUrl} --port ${first.port} --host 127.0.0.1 --config base.toml --store-key-file store-key.hex --enable-app-sign --verbose --redis-password ${first.signingKey}`
  const server = startProgram({
    name: 'kms-server',
    command: process.execPath,
    args: [bin('kms-server'), ...line.split(' ')],
    cwd: first.folder,
    env: { KMS_ECDSA_PRIVATE_KEY: first.signingKey, KMS_APP_CONTROLLER_ADDRESS: appController },
  })
  try {
    await server.waitFor((text) => text.includes('"listening"') || undefined)
    const commandLine = await readFile(`/proc/${server.pid}/cmdline`, 'utf8').catch(() => '')
    process.kill(server.pid, 'SIGHUP')
    await server.waitFor((text) => text.includes('"needRestart":[]') || undefined)
    const isReady = async () => expect((await fetch(`${first.url}/health/ready`)).status).toBe(200)
    await vi.waitFor(isReady, { timeout: 30_000, interval: 500 })
    // Four partial keys include that of this server.
    const all = await client('decrypt --app-id my-app --encrypted-data encrypted.hex --threshold 4')
    expect(all.out).toContain(SECRET)
    const files = await Promise.all((await readdir(data)).map((name) => readFile(join(data, name))))
    const seen = Buffer.concat([...files, Buffer.from(commandLine + server.lines().join())])
    for (const encoding of ['utf8', 'hex'] as const)
      expect(seen.includes(first.signingKey.slice(2), 0, encoding)).toBe(false)
  } finally {
    await server.stop()
  }
}, 120_000)

test('prints the master public key: of the EpochLog, or else that of the operators', async () => {
  const out = expect.stringMatching(
    `^🔑 Getting public key for app: my-app\n✅ App Public Key \\(H_1\\(appID\\)\\):\n  [0-9a-f]{96}\n✅ Master Public Key:\n  ${bytesToHex(devnet.genesis.masterPublicKey)}\n$`,
  )
  expect(await client('get-pubkey --app-id my-app')).toEqual({ code: 0, out, err: '' })
  const pinned = await client(`--master-public-key ${'a0'.repeat(96)} get-pubkey --app-id my-app`)
  expect([pinned.code, pinned.err]).toEqual([1, expect.stringContaining('KEY_MISMATCH')])
  await callAnvil(devnet.chain.url, [
    ['anvil_setCode', [devnet.contracts.epochLog, '0x']],
    ['anvil_mine', ['0x3']],
  ])
  const err = expect.stringContaining('operators agree on')
  expect(await client('get-pubkey --app-id my-app')).toEqual({ code: 0, out, err })
})
