import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bech32 } from '@scure/base'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { importCollateral } from '../../kms/commands/collateral-actions.ts'
import { checkCollateral } from '../../kms/commands/doctor-collateral.ts'
import { initFolder } from '../../kms/commands/init.ts'
import type { InitOptions } from '../../kms/commands/init-config.ts'
import { type KmsConfig, parseKmsConfig } from '../../kms/config/operator-toml.ts'
import { arePublic, readChainId } from '../../kms/network/providers.ts'

const REGISTRY = `"0x${'a1'.repeat(20)}"`
const NETWORK = `[network]
version = 1
[chain]
chain_id = 4242
rpc_urls = ["https://a.example", "https://b.example"]
quorum = 2
[contracts]
${['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs'].map((key) => `${key} = ${REGISTRY}`).join('\n')}
operator_set_id = 0
[epoch]
genesis = true
`

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'network-'))
  vi.stubEnv('EIGENX_RPC_URLS', '')
})
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(folder, { recursive: true })
})

async function init(
  content: string | Buffer,
  options: Partial<InitOptions> = {},
): Promise<KmsConfig> {
  const network = join(folder, 'network.toml')
  writeFileSync(network, content)
  await initFolder(folder, {
    curve: 'ecdsa',
    network,
    publicUrl: 'https://kms.example',
    ...options,
  })
  return parseKmsConfig(readFileSync(join(folder, 'operator.toml'), 'utf8'))
}

it('a new network’s file gives a founder’s whole configuration, also when Windows saved it', async () => {
  expect(await init(`\uFEFF${NETWORK.replaceAll('\n', '\r\n')}`)).toMatchObject({
    chain: { chainId: 4242, quorum: 2 },
    listen: { publicUrl: 'https://kms.example', port: 8000 },
    epoch: { genesis: true },
  })
})

it('backup recipients may have white space and comments, in the option and in the file', async () => {
  const [a, b] = [1, 2].map((byte) => bech32.encodeFromBytes('age', Buffer.alloc(32, byte)))
  const { backup } = await init(NETWORK, { backupTo: [`${a}\r`, `# Bob, offline\r\n ${b}\r\n`] })
  expect(backup?.recipients).toEqual([a, b])
  const edited = readFileSync(join(folder, 'operator.toml'), 'utf8').replace(`"${a}"`, `" ${a} "`)
  expect(parseKmsConfig(edited).backup).toEqual(backup)
})

it('a provider’s status is named if it gives no chain id', async () => {
  const server = createServer((_, response) => response.writeHead(401).end('{}'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const read = readChainId([`http://127.0.0.1:${Object(server.address()).port}`])
  await expect(read.finally(() => server.close())).rejects.toMatchObject({
    message: expect.stringContaining('status 401'),
    hint: expect.stringContaining('API key'),
  })
})

it('a network file with a master public key disables genesis', async () => {
  const pinned = NETWORK.replace('version = 1', `$&\nmaster_public_key = "${'ab'.repeat(96)}"`)
  expect((await init(pinned)).epoch.genesis).toBe(false)
})

it('an operator’s own providers replace those of the file, with their quorum', async () => {
  vi.stubEnv('EIGENX_RPC_URLS', 'https://c.example/key')
  expect((await init(NETWORK)).chain).toMatchObject({
    rpcUrls: ['https://c.example/key'],
    quorum: 1,
  })
})

it('--deploy kubernetes sets what the chart requires', async () => {
  expect(await init(NETWORK, { deploy: 'kubernetes' })).toMatchObject({
    listen: { host: '0.0.0.0' },
    store: { path: '/var/lib/eigenx-tee/operator.db' },
  })
})

it.each<[string, Partial<InitOptions>, RegExp]>([
  [NETWORK.replace('version = 1', 'version = 2'), {}, /version 1 only/],
  [`${NETWORK}veto = 1`, {}, /epoch.veto: unknown key/],
  [`${NETWORK}members = []`, {}, /own allowlist/],
  [`${NETWORK}[store]`, {}, /belongs to one operator/],
  [`${NETWORK}rpc = "https://a.example/s3cret`, {}, /network.toml: not valid TOML \(line 16\)$/],
  [NETWORK, { curve: 'bn254' }, /secp256k1 keys only/],
  [NETWORK, { publicUrl: 'http://kms.example' }, /--public-url/],
  [NETWORK, { backupTo: ['age1typo'] }, /--backup-to: .* incomplete or mistyped/],
  [NETWORK, { backupTo: ['age1pq1qqqq'] }, /post-quantum/],
  [NETWORK, { backupTo: [' '] }, /found no key/],
])('kms init writes nothing for bad input %#', async (content, options, reason) => {
  await expect(init(content, options)).rejects.toMatchObject({
    shortMessage: expect.stringMatching(reason),
  })
  expect(readdirSync(folder)).toEqual(['network.toml'])
})

it.each(['https://a.example/v2/key', 'https://a.example?key=1', 'https://user:key@a.example'])(
  '%s may hold an API key',
  (url) => {
    expect([arePublic(['https://a.example:8545']), arePublic(['https://a.example', url])]).toEqual([
      true,
      false,
    ])
  },
)

it.each([
  ['methods = ["eigenx-snp"]', []],
  ['methods = ["eigenx-tdx", "ecdsa"]', ['no']],
  ['methods = ["eigenx-tdx", "eigenx-snp"]', ['warn']],
  ['methods = ["eigenx-tdx"]\ntdx.collateral_dir = "FOLDER"', ['yes']],
  ['require_crl = true\ncrl_dir = "FOLDER"', ['no']],
])('kms doctor knows what collateral %j needs', async (lines, verdicts) => {
  writeFileSync(join(folder, '00806f050000.json'), '{}')
  const config = await init(`${NETWORK}[attestation]\n${lines.replace('FOLDER', folder)}`)
  const steps = await checkCollateral(config)
  expect(steps.map(({ done, optional }) => (done ? 'yes' : optional ? 'warn' : 'no'))).toEqual(
    verdicts,
  )
})

it('prints the next commands so that a shell reads the same path', async () => {
  const said = await initFolder(join(folder, 'Key Server'), { curve: 'ecdsa', network: 'sepolia' })
  expect(said).toContain(`kms serve --config '${folder}/Key Server/operator.toml'`)
})

it('prints no control character of an imported file’s name', async () => {
  await init(NETWORK)
  const [hostile, written] = [
    join(folder, 'rack\x1b[1m\u202e.der'),
    vi.spyOn(process.stdout, 'write'),
  ]
  onTestFinished(() => written.mockRestore())
  written.mockReturnValue(true)
  writeFileSync(hostile, 'empty')
  const options = { config: join(folder, 'operator.toml'), json: false }
  await expect(importCollateral([hostile], options)).rejects.toThrow('1 of the files')
  expect(String(written.mock.calls)).toContain('rack\ufffd[1m\ufffd.der')
})
