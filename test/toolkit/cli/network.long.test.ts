/** The `network` commands, and releases under a timelock, over a real node. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { deployment, EPOCH_LOG_V2 } from '../../../kms/chain/log-contract.ts'
import { runDoctor } from '../../../kms/commands/doctor-actions.ts'
import { checkFinalState, checkHistory } from '../../../kms/commands/doctor-history.ts'
import { initFolder } from '../../../kms/commands/init.ts'
import { checkNetwork, parseTable } from '../../../kms/network/file.ts'
import { APP_REGISTRY_V2_ADDRESS } from '../../../sdk/chain/abi/registries.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import { appAddress, readAppDecision } from '../../../sdk/chain/release.ts'
import * as operatorFeatures from '../../../toolkit/network/operator-features.ts'
import {
  type Devnet,
  deployDevnet,
  devAddress,
  devKey,
  send,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts, registrationCalls } from '../../../toolkit/sim/contracts/own.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { type Anvil, callNode, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { startPruningProvider } from '../../kit/pruning-provider.ts'
import { deploySafe } from '../../kit/safe.ts'
import { APP, type Checkout, checkout, configOf, podOf, type Result } from '../release/kit.ts'

const HOUR = 3600
const PINS = '[pins]\nmethods = ["eigenx-snp"]\nmin_binding = "launch"\n'

let anvil: Anvil
let standIns: Devnet
beforeAll(async () => {
  anvil = await startAnvil()
  standIns = await deployDevnet({ rpcUrl: anvil.url })
})
beforeEach(async () => {
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
  actAs(0)
  const snapshot = await callNode(anvil.url, 'evm_snapshot')
  return () => callNode(anvil.url, 'evm_revert', [snapshot])
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await anvil.stop()
})

const actAs = (account: number): unknown => vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(account))
const sent = async (account = 0): Promise<number> =>
  Number(await callNode(anvil.url, 'eth_getTransactionCount', [devAddress(account), 'latest']))
const networkOf = ({ files }: Checkout) =>
  checkNetwork(parseTable(String(files['network.toml']), ''), '')

/** The chain goes on while a command waits for it. */
async function run(project: Checkout, line: string): Promise<Result> {
  const running = project.run(line)
  const pause = () => new Promise<undefined>((resolve) => setTimeout(() => resolve(undefined), 100))
  while ((await Promise.race([running, pause()])) === undefined) await mineBlocks(anvil.url, 1)
  return running
}

async function pass(seconds: number): Promise<void> {
  await callNode(anvil.url, 'evm_increaseTime', [seconds])
  await mineBlocks(anvil.url, 3)
}

describe('network create', () => {
  it('continues after an interruption, and deploys nothing twice', async () => {
    await send(anvil.url, devKey(0), [{ ...EPOCH_LOG_V2.transaction, gas: 5_000_000n }])
    const before = await sent()
    const project = checkout()
    const first = await project.run('network create')
    expect(first.text).toMatch(
      /^done {2}EpochLog.*\nsent {2}app registry.*\nsent {2}operator registry/,
    )
    expect(first.said).toContain('allows no guest image')
    expect(networkOf(project).config.epoch).toMatchObject({ genesis: true, reshareSeconds: 86_400 })
    expect(networkOf(project).config).toMatchObject({
      attestation: { tdx: { graceDays: 365 } },
      collateral: { intelChannel: 'early' },
    })
    const older = String(project.files['network.toml']).replace(
      /^(grace_days|intel_channel).*/gm,
      '',
    )
    const existing = checkout({ 'network.toml': older })
    expect((await existing.run('network create')).code).toBe(0)
    expect(existing.files['network.toml']).toBe(older)
    // Interrupted before the file was written, and continued by another payer.
    const again = checkout()
    actAs(1)
    expect((await again.run(`network create --owner ${devAddress(0)}`)).code).toBe(0)
    expect(again.files['network.toml']).toBe(project.files['network.toml'])
    const other = await project.run('network create --name staging --json')
    expect([other.code, JSON.parse(other.text).error.message]).toEqual([
      2,
      expect.stringContaining('another network'),
    ])
    expect([await sent(), await sent(1)]).toEqual([before + 2, 0])
  })

  it('finds a network that an earlier release created on the first versions', async () => {
    const { avs, appController, epochLog } = await deployOwnContracts(standIns, [], 1)
    const before = await sent()
    const project = checkout()
    for (const _ of ['without the file', 'with the file']) {
      expect((await project.run('network create')).said).toContain('version 1')
      expect(networkOf(project).config.contracts).toMatchObject({ avs, appController, epochLog })
    }
    expect(await sent()).toBe(before)
  })

  it('sends nothing on a chain without the CREATE2 proxy', async () => {
    await callNode(anvil.url, 'anvil_setCode', [deployment.to, '0x'])
    const before = await sent()
    const { code, said, files } = await checkout().run('network create')
    expect([code, files.size, await sent()]).toEqual([1, 0, before])
    expect(said).toContain('no deterministic deployment proxy')
  })

  it('sends nothing on a chain without a finalized block', async () => {
    const url = await startProxy((request) => request.includes('"finalized"'))
    const before = await sent()
    const { code, said, files } = await checkout().run(`network create --rpc-url ${url}`)
    expect([code, files.size, await sent()]).toEqual([1, 0, before])
    expect(said).toContain('no finalized block')
  })

  it('keeps API keys out of the file and of its output', async () => {
    const project = checkout()
    const { code, text, said } = await project.run(
      `network create --rpc-url ${await startProxy(() => false)}/v2/s3cret`,
    )
    expect(code).toBe(0)
    expect(`${text}${said}${project.files['network.toml']}`).not.toContain('s3cret')
  })

  it.each([
    ['--set epoch.veto_second=1', 'epoch.veto_second: unknown key'],
    ['--set contracts.avs=1', 'come from the chain'],
    ['--set nonsense', 'expected key=value'],
    ['--measurements eigenx.toml', 'has no measurement'],
    ['--owner 0xF39Fd6e51aad88F6F4ce6aB8827279cffFb92266', 'wrong checksum'],
    [`--owner 0x${'0'.repeat(40)}`, 'not all zero'],
    ['--rpc-url http://rpc.example', 'https URLs'],
  ])('refuses %s before it sends', async (options, reason) => {
    const before = await sent()
    const { code, said } = await checkout().run(`network create ${options}`)
    expect([code, said, await sent()]).toEqual([2, expect.stringContaining(reason), before])
  })
})

describe('the owner of a network', () => {
  it('network allow is idempotent, and network remove needs --force if too few operators remain', async () => {
    const project = checkout()
    const accounts = [2, 3, 4, 5, 6]
    await project.run(
      `network create ${accounts.map((one) => `--operator ${devAddress(one)}`).join(' ')}`,
    )
    const allowing = `network allow ${APP} ${APP} --fund 0.5`
    expect((await project.run(allowing)).text).toMatch(/^sent .*\nsent .*$/)
    expect((await project.run(allowing)).text).toMatch(/^done .*\ndone .*$/)
    expect(Number(await callNode(anvil.url, 'eth_getBalance', [APP, 'latest']))).toBe(5e17)
    const devnet = { ...standIns, ...networkOf(project).config.contracts }
    for (const one of accounts)
      await send(anvil.url, devKey(one), registrationCalls(devnet, devKey(one), ''))
    expect((await project.run(`network remove ${devAddress(2)}`)).code).toBe(0)
    expect(await project.run(`network remove ${devAddress(3)}`)).toMatchObject({
      code: 1,
      said: expect.stringContaining('3 operators would remain'),
    })
    expect((await project.run(`network remove ${devAddress(3)} --force`)).code).toBe(0)
    actAs(1)
    expect((await project.run(`network allow ${devAddress(3)}`)).said).toContain(
      `owner is ${devAddress(0)}`,
    )
  })

  it('before the DKG, commands report KEY_NOT_READY, but guest images can be listed', async () => {
    const value = 'ab'.repeat(48)
    const project = checkout({
      'guest.txt': `\uFEFF[[attestation.measurements]]\r\nvalue = "${value}"\r\nEIGENX_TEE_MEASUREMENTS=${value}\r\n`,
    })
    await project.run('network create')
    expect((await project.run('network update --measurements guest.txt')).code).toBe(0)
    await mineBlocks(anvil.url, 3)
    for (const command of ['network update', 'init app'])
      expect(JSON.parse((await project.run(`${command} --json`)).text).error.code).toBe(
        'KEY_NOT_READY',
      )
    for (const _ of [1, 2])
      expect((await project.run('network update --measurements guest.txt')).code).toBe(0)
    expect(networkOf(project).config.attestation.measurements).toMatchObject([
      { enforcesInitdata: true },
    ])
  })

  it('requires a hardened boot in a new network, unless told otherwise, and never in an old file', async () => {
    const guest = `[[attestation.measurements]]\nvalue = "${'ab'.repeat(48)}"\n`
    const requires = (project: Checkout) =>
      networkOf(project).config.attestation.requireHardenedBoot
    const hardened = `${guest}hardened_boot = true\n`
    const files = {
      'old.txt': guest,
      'new.txt': hardened,
      'other.txt': hardened.replace('abab', 'cdcd'),
    }
    // A script of an earlier release lists only such guests, and needs them served.
    const unhardened = checkout(files)
    expect((await unhardened.run('network create --measurements old.txt')).said).toContain(
      'does not require one',
    )
    expect(requires(unhardened)).toBe(false)
    const project = checkout(files)
    const { said } = await project.run(
      'network create --measurements old.txt --measurements other.txt',
    )
    expect(requires(project)).toBe(true)
    expect(said).toContain('their pods are refused')
    expect((await project.run('network create --measurements new.txt')).said).not.toContain(
      'warning',
    )
    expect(networkOf(project).config.attestation.measurements).toMatchObject([
      { hardenedBoot: true },
      { hardenedBoot: true },
    ])

    const earlier = String(project.files['network.toml']).replace(
      'require_hardened_boot = true',
      '',
    )
    project.files['network.toml'] = earlier
    await project.run('network create')
    expect(requires(project)).toBe(false)
    for (const setting of ['require_hardened_boot=false', 'allow_self_asserted_initdata=true']) {
      const other = checkout()
      await other.run(`network create --set attestation.${setting}`)
      expect(requires(other)).toBe(false)
    }
  })

  it('a Safe can create and own a network, and transfer it in two steps', async () => {
    const safe = await deploySafe(anvil.url, 7)
    const project = checkout()
    for (const command of [
      'network create',
      `network allow ${APP}`,
      `network transfer --to ${devAddress(1)}`,
    ]) {
      const line = `${command} --from ${safe.address}`
      await safe.execute(JSON.parse((await project.run(line)).text))
      expect((await project.run(line)).text).toMatch(/^done/)
    }
    actAs(1)
    expect((await project.run(`network remove ${APP}`)).said).toContain(
      'OwnableUnauthorizedAccount',
    )
    expect((await project.run(`network transfer --to ${devAddress(1)}`)).code).toBe(0)
    expect((await project.run(`network remove ${APP}`)).code).toBe(0)
  })
})

it('kms doctor fails an operator that is not allowed, or that would refuse every pod', async () => {
  const project = checkout()
  await project.run('network create')
  await mineBlocks(anvil.url, 3)
  const folder = mkdtempSync(join(tmpdir(), 'doctor-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [network = '', file = ''] = ['network.toml', 'operator.toml'].map((name) =>
    join(folder, name),
  )
  writeFileSync(network, String(project.files['network.toml']))
  await initFolder(folder, { curve: 'ecdsa', network, publicUrl: await startProxy(() => true) })
  const doctor = async (): Promise<string> => {
    const lines: string[] = []
    await expect(runDoctor(file, (text) => lines.push(text))).rejects.toMatchObject({
      code: 'KEY_NOT_READY',
    })
    return lines.join('\n')
  }
  expect(await doctor()).toMatch(
    /yes +the app registry[\s\S]*no +the operator is on the allowlist[\s\S]*no +the attestation policy admits a guest image/,
  )
  writeFileSync(file, readFileSync(file, 'utf8').replace(APP_REGISTRY_V2_ADDRESS, APP))
  expect(await doctor()).toMatch(/no +the app registry/)
})

it('kms doctor reports the limits of version 1 contracts, and a finalized block without state', async () => {
  const provider = await startPruningProvider(anvil.url)
  onTestFinished(provider.stop)
  await deployOwnContracts(standIns, [], 1)
  const project = checkout()
  await project.run('network create')
  await mineBlocks(anvil.url, 3)
  const { config } = networkOf(project)
  const reader = createChainReader({ rpcUrls: [provider.url], quorum: 1, chainId: 31337 })
  onTestFinished(reader.close)
  expect((await checkHistory(reader, config)).map(({ text }) => text)).toEqual([
    expect.stringMatching(/EpochLog is version 1: .*quota/),
    expect.stringMatching(/app registry is version 1: .*cancelled/),
    expect.stringMatching(/operator registry is version 1: .*renounced/),
  ])
  expect(await checkFinalState(reader, config)).toEqual([])
  const stuck = await reader.latestBlock()
  await mineBlocks(anvil.url, 3)
  await provider.prune()
  expect(
    await checkFinalState({ ...reader, pinnedBlock: async () => stuck }, config),
  ).toMatchObject([{ done: false, next: expect.stringContaining('archive providers') }])
})

describe.each([1, 2] as const)('an app with a delay in version %i of the registry', (version) => {
  let devnet: Devnet
  beforeEach(async () => {
    devnet = await deployOwnContracts(standIns, [], version)
  })

  async function newProject(from = '', contracts = devnet): Promise<Checkout> {
    const project = checkout({
      'eigenx.toml': configOf(APP, contracts),
      'eigenx.release.toml': PINS,
    })
    const { app } = JSON.parse((await project.run(`release app-id --json ${from}`)).text)
    project.files['eigenx.toml'] = configOf(app, contracts)
    await prepare(project, 0)
    return project
  }

  async function prepare(project: Checkout, number: number): Promise<void> {
    project.files['pod.yaml'] = podOf(number)
    expect((await project.prepare()).code).toBe(0)
  }

  const statusOf = async (project: Checkout) =>
    JSON.parse((await project.run('release status --json')).text)

  /** The versions whose pods may start, as operators decide. */
  async function served(project: Checkout): Promise<number[]> {
    const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337 })
    onTestFinished(() => reader.close())
    const { release, previous } = await readAppDecision(
      reader,
      devnet,
      appAddress((await statusOf(project)).app),
    )
    return [release, await previous?.()].flatMap((one) =>
      one ? Number(one.imageDigest.slice(7)) : [],
    )
  }

  it('an upgrade with a 48-hour timelock is confirmed by the same command, and the old release is served for 24 hours more', async () => {
    const project = await newProject()
    expect((await run(project, 'release publish --delay 48h')).code).toBe(0)
    await prepare(project, 1)
    const upgrade = 'release upgrade --keep-previous 24 --json'
    const first = await run(project, upgrade)
    const { status, readyAt, delaySeconds, owner } = JSON.parse(first.text)
    expect([first.code, status, delaySeconds, owner]).toEqual([
      1,
      'timelocked',
      48 * HOUR,
      devAddress(0),
    ])
    await pass(47 * HOUR)
    expect(JSON.parse((await run(project, upgrade)).text)).toMatchObject({ status, readyAt })
    expect((await project.run('release status')).text).toMatch(
      /Upgrade delay: 48h\.\n.*timelocked until/,
    )
    expect((await project.run('release status --check')).code).toBe(1)
    expect(await served(project)).toEqual([0])
    await pass(HOUR)
    expect((await run(project, upgrade)).code).toBe(0)
    await pass(23.9 * HOUR)
    expect(await served(project)).toEqual([1, 0])
    await pass(0.2 * HOUR)
    expect(await served(project)).toEqual([1])
  })

  it.runIf(version === 2)(
    'an upgrade waits out a short timelock, and a rollback is timelocked too',
    async () => {
      const project = await newProject()
      await run(project, 'release publish --delay 2s')
      await prepare(project, 1)
      expect((await run(project, 'release upgrade --timeout 60')).code).toBe(0)
      expect((await run(project, 'release upgrade --delay 1h')).code).toBe(0)
      expect((await run(project, 'release rollback --timeout 60')).code).toBe(1)
      await pass(HOUR)
      expect((await run(project, 'release rollback')).code).toBe(0)
      expect(await served(project)).toEqual([0, 1])
    },
  )

  it('an expired upgrade is published again, and withdrawal, stop and start need no delay', async () => {
    const project = await newProject()
    await run(project, 'release publish --delay 1h')
    await prepare(project, 1)
    await run(project, 'release upgrade')
    await pass(15 * 24 * HOUR)
    expect((await project.run('release status')).text).toContain('has to be published again')
    expect(await run(project, 'release upgrade')).toMatchObject({
      code: 1,
      text: expect.stringMatching(/^sent/),
    })
    for (const command of ['rollback', 'stop', 'start'])
      expect((await run(project, `release ${command}`)).code).toBe(0)
    const { current, pending } = await statusOf(project)
    expect(pending.imageDigest).toBe(current.imageDigest)
  })

  it.runIf(version === 2).each([
    ['a rotation, after a raised delay', ['release rotate'], '', '--delay 2h', [1]],
    ['--keep-previous 0, after it expired', [], '--keep-previous 0', '', [1]],
    ['a rotation with a window', ['release rotate'], '--keep-previous 5', '--delay 2h', [1, 0]],
  ])(
    'republishing keeps the previous release’s window: %s',
    async (_, commands, first, second, expected) => {
      const project = await newProject()
      await run(project, 'release publish --delay 1h')
      for (const command of commands) await project.run(command)
      await prepare(project, 1)
      // No operator runs here to announce key generations.
      const features = vi.spyOn(operatorFeatures, 'checkGenerationsServed').mockResolvedValue()
      onTestFinished(() => features.mockRestore())
      await run(project, `release upgrade --change-wallet ${first}`)
      if (second === '') await pass(15 * 24 * HOUR)
      expect((await run(project, `release upgrade ${second}`)).text).toMatch(/^sent/)
      await pass(2 * HOUR)
      expect((await run(project, 'release upgrade')).code).toBe(0)
      expect(await served(project)).toEqual(expected)
      await pass(5.1 * HOUR)
      expect(await served(project)).toEqual([1])
    },
  )

  it.runIf(version === 2)(
    'publishes no key generation that operators do not announce',
    async () => {
      const project = await newProject()
      await run(project, 'release publish')
      await project.run('release rotate')
      await prepare(project, 1)
      const { code, said } = await run(project, 'release upgrade --change-wallet')
      expect([code, said]).toEqual([1, expect.stringMatching(/operator/)])
      await pass(HOUR)
      expect(await served(project)).toEqual([0])
    },
  )

  it.runIf(version === 2)('refuses pins that bypass the timelock, and a lower delay', async () => {
    const project = await newProject()
    for (const pins of [
      '',
      PINS.replace('"]', '", "ecdsa"]'),
      PINS.replace('launch', 'report_data'),
    ]) {
      project.files['eigenx.release.toml'] = pins
      await prepare(project, 0)
      expect(await run(project, 'release publish --delay 1h')).toMatchObject({
        code: 2,
        said: expect.stringContaining('without the delay'),
      })
    }
    await run(project, 'release publish')
    project.files['eigenx.release.toml'] = PINS
    await prepare(project, 1)
    const added = await run(project, 'release upgrade --delay 7d')
    expect([added.code, added.said]).toEqual([
      0,
      expect.stringMatching(/protects from now on[\s\S]*gets no window/),
    ])
    for (const delay of ['6d', '31d', '48', '1.5h'])
      expect((await run(project, `release upgrade --delay ${delay}`)).code).toBe(2)
    project.files['eigenx.release.toml'] = ''
    await prepare(project, 2)
    expect(
      (await run(project, 'release upgrade --weaken-pin methods --weaken-pin min_binding')).code,
    ).toBe(2)
    expect(
      (await run(await newProject('', standIns), 'release publish --delay 1h')).said,
    ).toContain('has no timelock')
  })

  it('can be stopped, but is not upgraded blindly, when no copy of its release is left', async () => {
    const project = await newProject()
    await run(project, 'release publish')
    const provider = await startPruningProvider(anvil.url)
    onTestFinished(provider.stop)
    await mineBlocks(anvil.url, 3)
    await provider.prune()
    await prepare(project, 1)
    const pruned = (command: string) => run(project, `release ${command} --rpc-url ${provider.url}`)
    for (const command of ['upgrade', 'rollback', 'status']) {
      const { code, text, said } = await pruned(command)
      expect([code, text + said]).toEqual([1, expect.stringContaining('keep old events')])
    }
    expect((await pruned('upgrade --replace-secrets')).code).toBe(0)
    await mineBlocks(anvil.url, 3)
    await provider.prune()
    provider.oldEvents = 'refused'
    expect((await pruned('stop')).code).toBe(0)
  })

  it('cancels a transfer, and in version 2 an upgrade', async () => {
    const project = await newProject()
    await run(project, 'release publish --delay 1h')
    await prepare(project, 1)
    await run(project, 'release upgrade')
    const offer = `release transfer --to ${devAddress(1)}`
    await run(project, offer)
    expect((await run(project, 'release cancel --transfer')).code).toBe(0)
    expect(await statusOf(project)).toMatchObject({ pendingOwner: null, pending: { id: '1' } })
    await run(project, offer)
    const { code, said } = await run(project, 'release cancel')
    if (version === 1) {
      expect([code, said]).toEqual([2, expect.stringContaining('release rollback')])
      return
    }
    expect(code).toBe(0)
    expect(await statusOf(project)).toMatchObject({ pendingOwner: null, pending: null })
    expect((await run(project, 'release cancel')).text).toMatch(/^done .*\ndone .*$/)
  })

  it('a Safe can own a timelocked app, and transfer it in two steps', async () => {
    const safe = await deploySafe(anvil.url, 7)
    const project = await newProject(`--from ${safe.address}`)
    const bySafe = async (command: string): Promise<void> =>
      safe.execute(
        JSON.parse((await run(project, `release ${command} --from ${safe.address}`)).text),
      )
    await bySafe('publish --delay 1h')
    await prepare(project, 1)
    await bySafe('upgrade')
    await pass(HOUR)
    const { said } = await run(project, `release upgrade --from ${safe.address}`)
    expect(said).toMatch(/~ release +1 of .* its confirmation makes[\s\S]*\+ image +sha256:0+1 /)
    await bySafe('upgrade')
    await bySafe(`transfer --to ${devAddress(0)}`)
    await mineBlocks(anvil.url, 3)
    expect(await served(project)).toEqual([1, 0])
    expect(await statusOf(project)).toMatchObject({
      owner: safe.address,
      pendingOwner: devAddress(0),
    })
    const accept = `release transfer --to ${devAddress(0)}`
    if (version === 2) {
      expect(await run(project, accept)).toMatchObject({
        code: 1,
        said: expect.stringContaining('transfer is timelocked until'),
      })
      await pass(15 * 24 * HOUR)
      expect((await project.run('release status')).text).toContain('The offer expired')
      await bySafe(`transfer --to ${devAddress(0)}`)
      await pass(HOUR)
    }
    expect((await run(project, accept)).code).toBe(0)
    expect(await statusOf(project)).toMatchObject({
      owner: devAddress(0),
      pendingOwner: null,
      delaySeconds: HOUR,
    })
  })
})

/** Forwards JSON-RPC to the node, whatever the path, and answers an error to what it refuses. */
async function startProxy(refuses: (request: string) => boolean): Promise<string> {
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString()
    const headers = { 'content-type': 'application/json' }
    const id = /"id":(\d+)/.exec(body)?.[1] ?? 1
    response.writeHead(body === '' ? 404 : 200, headers)
    response.end(
      refuses(body)
        ? `{"jsonrpc":"2.0","id":${id},"error":{"code":-32000,"message":"unknown block"}}`
        : await (await fetch(anvil.url, { method: 'POST', headers, body })).text(),
    )
  })
  const [port = 0] = await findFreePorts(1)
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${port}`
}
