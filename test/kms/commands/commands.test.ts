import { chmod, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from '@commander-js/extra-typings'
import { privateKeyToAccount } from 'viem/accounts'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { initFolder } from '../../../kms/commands/init.ts'
import { registerKmsCommands } from '../../../kms/commands/kms.ts'
import { showStatus } from '../../../kms/commands/status-actions.ts'
import { loadKmsConfig } from '../../../kms/config/load.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { readKeyFile } from '../../../kms/custody/key-file.ts'
import { readOperatorKeys } from '../../../kms/custody/signer.ts'
import { readStoreKey } from '../../../kms/custody/store-key.ts'
import { toHex } from '../../../sdk/bytes.ts'

const SEPOLIA = { curve: 'ecdsa', network: 'sepolia' } as const
const FELLOW = `
[operator]
address = "0x${'01'.repeat(20)}"
signing_key_file = "mine.key"
[listen]
port = 4000
public_url = "http://127.0.0.1:4000"
[metrics]
[chain]
chain_id = 31337
rpc_urls = ["http://127.0.0.1:1"]
[contracts]
allocation_manager = "0x${'02'.repeat(20)}"
key_registrar = "0x${'03'.repeat(20)}"
app_controller = "0x${'04'.repeat(20)}"
epoch_log = "0x${'05'.repeat(20)}"
avs = "0x${'06'.repeat(20)}"
operator_set_id = 7
[store]
path = "mine.db"
key_file = "mine.store.key"
[epoch]
genesis = true
members = ["0x${'01'.repeat(20)}"]
veto_seconds = 3
`
const SIGNING_KEY = { what: 'the signing key', field: 'operator.signing_key_file' }

let folder: string
const cleanups: (() => Promise<void>)[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'eigenx-kms-'))
})
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup()
  await rm(folder, { recursive: true, force: true })
})

describe('kms init --account-key', () => {
  it.each(['ecdsa', 'bn254'] as const)(
    'leaves no key of the account in the folder: %s',
    async (curve) => {
      const [own, accountKey, warn] = [join(folder, 'op'), join(folder, 'op-keys/a.key'), vi.fn()]
      const text = await initFolder(own, { ...SEPOLIA, curve, accountKey, json: true }, warn)
      const key = toHex(await readKeyFile(accountKey, SIGNING_KEY))
      const { address } = privateKeyToAccount(key)
      const paying = join(own, curve === 'ecdsa' ? 'signing.key' : 'transaction.key')
      const payer = privateKeyToAccount(toHex(await readKeyFile(paying, SIGNING_KEY))).address
      expect(JSON.parse(text)).toMatchObject({ address, payer })
      const files = await Promise.all((await readdir(own)).map((name) => readFile(join(own, name))))
      expect(files.join()).toContain(`address = "${address.toLowerCase()}"`)
      expect(text + files.join()).not.toContain(key.slice(2))
      expect(warn).not.toHaveBeenCalled()
    },
  )

  it('is named in a warning if it is missing', async () => {
    const warn = vi.fn()
    await initFolder(folder, SEPOLIA, warn)
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('without --account-key'))
  })

  it.each([
    ['op/a.key', 'beside the signing key'],
    ['op/..keys/a.key', 'beside the signing key'],
    ['link/op/a.key', 'beside the signing key'],
    ['keys/', 'the path of a file'],
    ['taken.key', 'exists already'],
  ])('refuses %s, and writes nothing', async (path, message) => {
    await symlink(folder, join(folder, 'link'))
    await writeFile(join(folder, 'taken.key'), '')
    const options = { ...SEPOLIA, accountKey: join(folder, path) }
    await expect(initFolder(join(folder, 'op'), options)).rejects.toThrow(message)
    expect((await readdir(folder)).sort()).toEqual(['link', 'taken.key'])
  })
})

describe('kms init', () => {
  it('writes private key files and a configuration that names them', async () => {
    const text = await initFolder(folder, SEPOLIA)
    for (const name of ['signing.key', 'store.key'])
      expect((await stat(join(folder, name))).mode & 0o777).toBe(0o600)
    const { address } = privateKeyToAccount(
      toHex(await readKeyFile(join(folder, 'signing.key'), SIGNING_KEY)),
    )
    expect(text).toContain(address)
    expect(await readStoreKey(join(folder, 'store.key'))).toHaveLength(32)
    const sample = await readFile(join(folder, 'operator.toml'), 'utf8')
    const filled = sample.replaceAll('https://…', 'https://rpc.example')
    const { operator, listen } = parseKmsConfig(filled)
    expect(operator.address).toBe(address.toLowerCase())
    expect(listen.trustedProxies).toEqual([listen.host])
  })

  it('makes the operator fill in the chain before it starts', async () => {
    await initFolder(folder, SEPOLIA)
    await expect(loadKmsConfig(join(folder, 'operator.toml'))).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      details: { path: 'listen.public_url' },
    })
  })

  it('copies only the shared sections from another operator’s configuration', async () => {
    const fellow = join(folder, 'fellow.toml')
    await writeFile(fellow, FELLOW)
    await initFolder(folder, { curve: 'ecdsa', network: fellow })
    const config = await loadKmsConfig(join(folder, 'operator.toml'))
    expect(config).toMatchObject({
      listen: { port: 8000, publicUrl: 'http://127.0.0.1:8000' },
      chain: { chainId: 31337, rpcUrls: ['http://127.0.0.1:1'] },
      contracts: { operatorSetId: 7 },
      epoch: { genesis: false, members: [], vetoSeconds: 3 },
    })
    expect(config.operator.address).not.toBe(`0x${'01'.repeat(20)}`)
    expect(config.metrics).toEqual({ host: '127.0.0.1', port: 9464 })
  })

  it.each([
    ['nowhere', /--network takes mainnet, sepolia/],
    ['.', /--network takes mainnet, sepolia/],
    ['/dev/null', /\[chain\] is missing/],
  ])('rejects the unknown network %s', async (network, reason) => {
    const refusal = initFolder(folder, { curve: 'ecdsa', network })
    await expect(refusal).rejects.toThrow(reason)
    expect(await readdir(folder)).toEqual([])
  })

  it('overwrites nothing', async () => {
    await initFolder(folder, SEPOLIA)
    const before = await readFile(join(folder, 'signing.key'), 'utf8')
    await expect(initFolder(folder, SEPOLIA)).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
    expect(await readFile(join(folder, 'signing.key'), 'utf8')).toBe(before)
  })

  it.each(['store.key', 'operator.toml'])('writes nothing if %s exists', async (name) => {
    await writeFile(join(folder, name), 'kept')
    await expect(initFolder(folder, SEPOLIA)).rejects.toThrow(new RegExp(`${name} exists already`))
    expect(await readdir(folder)).toEqual([name])
  })

  it('with BN254 also writes a transaction key, and uses its address', async () => {
    const text = await initFolder(folder, { curve: 'bn254', network: 'sepolia' })
    const filled = (await readFile(join(folder, 'operator.toml'), 'utf8')).replaceAll(
      'https://…',
      'https://rpc.example',
    )
    await writeFile(join(folder, 'operator.toml'), filled)
    const { operator } = await loadKmsConfig(join(folder, 'operator.toml'))
    const keys = await readOperatorKeys(operator)
    expect(keys.signingKey.curve).toBe('bn254')
    expect(keys.account.address.toLowerCase()).toBe(operator.address)
    expect(text).toContain(keys.account.address)
    for (const name of ['signing.key', 'transaction.key', 'store.key'])
      expect((await stat(join(folder, name))).mode & 0o777).toBe(0o600)
  })
})

describe('a key file', () => {
  it.each<[string, string, number, RegExp]>([
    ['readable by others', 'ab'.repeat(32), 0o644, /readable by others/],
    ['without a key', 'hello', 0o600, /no key/],
    ['with a short key', 'ab'.repeat(31), 0o600, /no key/],
    ['empty', '', 0o600, /no key/],
    ['too large', 'ab'.repeat(2100), 0o600, /more than 4096 bytes/],
  ])('is refused when %s, by its own name and setting, and never quoted', async (...row) => {
    const [, text, mode, message] = row
    const file = join(folder, 'key')
    await writeFile(file, text)
    await chmod(file, mode)
    const refusal: unknown = await readKeyFile(file, SIGNING_KEY).catch((error: unknown) => error)
    expect(refusal).toMatchObject({
      code: 'CONFIG_INVALID',
      shortMessage: expect.stringMatching(/^The file of the signing key cannot be used/),
      details: { path: 'operator.signing_key_file' },
    })
    expect(refusal).toHaveProperty('shortMessage', expect.stringMatching(message))
    if (text !== '') expect(JSON.stringify(refusal)).not.toContain(text)
  })
})

it('a key file may be readable by a group of this process, as Kubernetes mounts it', async () => {
  const file = join(folder, 'mounted')
  await writeFile(file, 'ab'.repeat(32))
  await chmod(file, 0o440)
  expect(toHex(await readKeyFile(file, SIGNING_KEY))).toBe(`0x${'ab'.repeat(32)}`)
})

describe('kms status', () => {
  beforeEach(() => {
    const quiet = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
    return () => quiet.mockRestore()
  })

  async function answering(body: string, status = 200): Promise<string> {
    const server = createServer((_request, response) => response.writeHead(status).end(body))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    cleanups.push(() => new Promise((resolve) => server.close(() => resolve())))
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }

  const waiting = {
    status: 'waiting',
    reasons: ['no key version is active yet'],
    operator: `0x${'01'.repeat(20)}`,
    chainId: 1,
    keyVersion: null,
    epoch: null,
    threshold: null,
    participants: null,
    outputHash: null,
    shareHeld: false,
    dealers: [],
    finality: null,
    protocol: null,
    uptimeSeconds: 1,
  }

  it('fails with the reasons when the operator waits', async () => {
    const url = await answering(JSON.stringify(waiting), 503)
    await expect(showStatus({ url, json: true })).rejects.toMatchObject({
      code: 'KEY_NOT_READY',
      shortMessage: 'The operator cannot serve keys: no key version is active yet.',
    })
  })

  it.each(['{}', 'hello', '[]', '{"status":"ready"}'])('rejects %s as a report', async (body) => {
    const url = await answering(body)
    await expect(showStatus({ url, json: false })).rejects.toMatchObject({
      code: expect.stringMatching(/AGENT_PROTOCOL|AGENT_UNREACHABLE/),
    })
  })

  it('shows the epoch, who dealt, who is late and what is due', async () => {
    const operator = (byte: string) => `0x${byte.repeat(20)}`
    const protocol = {
      phase: 'certifying',
      nextEpoch: 8,
      openSeconds: 45,
      stalled: true,
      nextEpochAt: 1_800_000_600,
      nextActivation: null,
      dealt: [operator('01'), operator('02')],
      dealingsNeeded: 2,
      signatures: 1,
      signaturesNeeded: 2,
      late: [operator('03')],
      leaving: [operator('04')],
      newcomers: [operator('05')],
      waiting: [operator('06')],
      membersMissing: 1,
      unnamed: [operator('07')],
      barred: true,
      failedProposers: [operator('01')],
      disputes: [
        { member: operator('02'), claimants: [operator('03')], isEstablished: false },
        { member: operator('03'), claimants: [], isEstablished: true },
      ],
      failures: [{ what: 'deal', code: 'SIGNER_FAILED', count: 9, since: 1_800_000_000 }],
    }
    const key = { keyVersion: 1_800_000_000, epoch: 7, threshold: 2, participants: 3 }
    const ready = { ...waiting, ...key, status: 'ready', reasons: [], shareHeld: true }
    const money = { balance: 0.4, year: 6 }
    const report = { ...ready, dealers: [operator('01')], protocol, money }
    const text = await showStatus({ url: await answering(JSON.stringify(report)), json: false })
    expect(text).toContain(`dealers   ${operator('01')}`)
    expect(text).toContain('version 1800000000, active since 2027-01-15T08:00:00.000Z (epoch 7,')
    expect(text).toContain('epoch 8 certifying, open for 45 s, STALLED')
    expect(text).toContain('FAILING   deal: SIGNER_FAILED, 9 times since 2027-01-15T08:00:00.000Z')
    expect(text).toContain('2 dealings of at least 2, 1 signatures of 2')
    expect(text).toContain(`late      ${operator('03')}`)
    expect(text).toContain(`leaving   ${operator('04')}`)
    expect(text).toContain(`newcomers ${operator('05')}`)
    expect(text).toMatch(new RegExp(`^waiting   .* ${operator('06')}$`, 'm'))
    expect(text).toMatch(/^members {3}1 MISSING/m)
    expect(text).toMatch(/^dealer {4}BARRED/m)
    expect(text).toMatch(new RegExp(`^unlisted  NO EPOCH .* ${operator('07')}$`, 'm'))
    expect(text).toMatch(
      /^account {3}has 0.400 ETH; a year .* 6.00 ETH now: LOW, add ETH for gas$/m,
    )
    expect(text).toContain('epoch due from 2027-01-15T08:10:00.000Z')
    expect(text).toMatch(
      /^claimed +0x0202.* disputed by 0x0303.*\nobserved +0x0303.*\ntimed out .*0x0101/m,
    )
    expect(text).toMatch(/^cause +NOT PROVED/m)
    for (const field of ['barredDealers', 'newSigningKeys', 'waitingLeaves']) {
      const body = JSON.stringify({
        ...report,
        protocol: { ...protocol, [field]: [operator('08')] },
      })
      const proved = await showStatus({ url: await answering(body), json: false })
      expect(proved).toMatch(/^proved +0x0808/m)
      expect(proved).not.toContain('NOT PROVED')
    }
    const next = { ...report, protocol: { ...protocol, nextActivation: 1_800_000_300 } }
    expect(await showStatus({ url: await answering(JSON.stringify(next)), json: false })).toContain(
      'active from 2027-01-15T08:05:00.000Z',
    )
    for (const lie of [
      { late: ['\u001b[2J'] },
      { leaving: ['\u001b[2J'] },
      { phase: '\u001b[2J' },
      { openSeconds: 'x' },
    ])
      await expect(
        showStatus({
          url: await answering(JSON.stringify({ ...report, protocol: { ...protocol, ...lie } })),
          json: false,
        }),
      ).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
  })

  it.each([
    { operator: '0x01' },
    { operator: `0x${'01'.repeat(20)}\n` },
    { reasons: ['\u001b[2J'] },
    { reasons: ['x'.repeat(501)] },
    { money: { balance: '\u001b[2J', year: 1 } },
    { expiring: [{ kind: 'crl', name: 'a\u009bb', expiresAt: 1 }] },
  ])('prints no terminal control characters: %j', async (lie) => {
    const url = await answering(JSON.stringify({ ...waiting, ...lie }))
    await expect(showStatus({ url, json: false })).rejects.toMatchObject({ code: 'AGENT_PROTOCOL' })
  })

  it('reads no more than 256 KiB', async () => {
    const [largest, larger] = [0, 1].map((more) =>
      JSON.stringify(waiting).padEnd(262_144 + more, ' '),
    )
    await expect(
      showStatus({ url: await answering(largest ?? '', 503), json: true }),
    ).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
    await expect(
      showStatus({ url: await answering(larger ?? '', 503), json: true }),
    ).rejects.toMatchObject({ code: 'INPUT_TOO_LARGE' })
  })

  it('reports an unreachable operator', async () => {
    await expect(showStatus({ url: 'http://127.0.0.1:1', json: false })).rejects.toMatchObject({
      code: 'AGENT_UNREACHABLE',
    })
  })

  it('requires --url or --config', async () => {
    await expect(showStatus({ json: false })).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  })
})

describe('the command line', () => {
  it('has subcommands, each with help that says what it does', () => {
    const program = new Command('eigenx-tee')
    registerKmsCommands(program)
    const kms = program.commands.find((command) => command.name() === 'kms')
    expect(kms?.commands.map((command) => command.name())).toEqual([
      'serve',
      'status',
      'apply',
      'init',
      'doctor',
      'deploy-log',
      'audit',
      'register',
      'deregister',
      'leave',
      'backup',
      'restore',
      'recover',
      'import',
      'collateral',
    ])
    for (const command of kms?.commands ?? []) expect(command.description()).not.toBe('')
  })

  it.each([
    ['status', []],
    ['backup', ['--config', '--out']],
  ])('%s requires only the options %j', (name, demanded) => {
    const program = new Command('eigenx-tee')
    registerKmsCommands(program)
    const command = program.commands[0]?.commands.find((one) => one.name() === name)
    const mandatory = command?.options.filter((option) => option.mandatory)
    expect(mandatory?.map((option) => option.long)).toEqual(demanded)
  })
})
