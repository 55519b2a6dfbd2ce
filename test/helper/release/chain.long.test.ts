/** Several checkouts of one app publish to a real EVM node. */
import fc from 'fast-check'
import { CompactEncrypt, compactDecrypt } from 'jose'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { SECRETS_KEY } from '../../../helper/release/secrets/keys.ts'
import { type Devnet, deployDevnet, devKey } from '../../../helper/sim/contracts/deploy.ts'
import { type AppReleases, readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { type Anvil, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { coordinateApp, upgradeApp } from '../../kit/contracts.ts'
import {
  APP,
  type Checkout,
  capitals,
  checkout,
  committed,
  configOf,
  decrypt,
  podOf,
  WORDS,
} from './kit.ts'

let anvil: Anvil
let devnet: Devnet
beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployDevnet({ rpcUrl: anvil.url })
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await anvil.stop()
})

const LONG_MS = 180_000

type Answer = { status?: string; missingFlags?: string[]; error?: { message: string } }

async function newApp(): Promise<{ app: Address; fresh: () => Checkout }> {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
  const { text } = await checkout({ 'eigenx.toml': configOf(APP, devnet) }).run(
    'release app-id --json',
  )
  const { app } = JSON.parse(text)
  return { app, fresh: () => checkout({ 'eigenx.toml': configOf(app, devnet) }) }
}

function releasesOf(app: Address): Promise<AppReleases> {
  const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337 })
  return readAppReleases(reader, devnet, app).finally(() => reader.close())
}

/** Sends, and does not wait. */
const release = async (from: Checkout, line: string): Promise<Answer> =>
  JSON.parse((await from.run(`release ${line} --json --timeout 0`)).text)

async function confirm(app: Address): Promise<void> {
  if ((await releasesOf(app)).pending) await coordinateApp(devnet, app, 'confirmUpgrade')
}

async function upgradeTo(from: Checkout, version: number, options = ''): Promise<Answer> {
  from.files['pod.yaml'] = podOf(version)
  expect((await from.prepare()).said).toBe('')
  return release(from, `upgrade ${options}`)
}

/** The model. Every value is the number of the step that set it, except for MNEMONIC. */
type State = { secrets: Record<string, string>; machines: string | undefined; image: number }

const EMPTY: State = { secrets: {}, machines: undefined, image: 0 }
/** Strongest first. */
const MACHINES = ['aws', 'aws,gcp', undefined]

/** Decrypted from the chain, without the record that `publish` keeps there. */
async function observe(app: Address): Promise<State> {
  const { current } = await releasesOf(app)
  return {
    secrets: decrypt(app, current?.encryptedEnv ?? ''),
    machines: current?.publicEnv.EIGENX_TEE_MACHINES,
    image: Number(current?.imageDigest.slice('sha256:'.length)),
  }
}

function flagsForLosses(before: State, after: State): string[] {
  const flags = Object.keys(before.secrets)
    .filter((name) => name !== 'MNEMONIC' && !(name in after.secrets))
    .map((name) => `--remove-secret ${name}`)
  if (before.secrets.MNEMONIC !== after.secrets.MNEMONIC) flags.push('--change-wallet')
  if (MACHINES.indexOf(after.machines) > MACHINES.indexOf(before.machines))
    flags.push('--weaken-pin EIGENX_TEE_MACHINES')
  return flags.sort()
}

const STEP = fc.noBias(
  fc.record({
    who: fc.constantFrom(0, 1, 2),
    action: fc.constantFrom(
      'set',
      'set',
      'set',
      'rm',
      'prepare',
      'upgrade',
      'upgrade',
      'upgrade',
      'rollback',
      'pull',
    ),
    name: fc.constantFrom('A', 'B', 'MNEMONIC'),
    machines: fc.constantFrom(...MACHINES),
    approves: fc.boolean(),
  }),
)

it.each([1, 2, 3])(
  'wallet, secrets and pins change only when asked for (seed %i)',
  async (seed) => {
    const { app, fresh } = await newApp()
    const member = () => ({ ...fresh(), model: structuredClone(EMPTY) })
    const team = [member(), member(), member()] as const
    const [first, second] = team
    const pull = (to: typeof first, from: typeof first): void => {
      for (const path of Object.keys(committed(to))) delete to.files[path]
      Object.assign(to.files, committed(from))
      to.model = structuredClone(from.model)
    }
    await first.run(`secrets add-recipient ${(await second.run('secrets public-key')).text}`)
    await upgradeTo(first, 0)
    pull(second, first)
    const published = [await observe(app)]
    const refusals = new Set<string>()
    for (const [index, step] of fc.sample(STEP, { seed, numRuns: 70 }).entries()) {
      const { action, name, machines } = step
      const own = team[step.who]
      const { model } = own
      const where = `step ${index}: ${JSON.stringify(step)}`
      if (action === 'set') {
        model.secrets[name] = name === 'MNEMONIC' ? (WORDS[index % 2] ?? '') : String(index)
        expect(
          (await own.run(`secrets set ${name} --app-only`, model.secrets[name])).code,
          where,
        ).toBe(0)
      } else if (action === 'rm') {
        expect((await own.run(`secrets rm ${name}`)).code, where).toBe(
          name in model.secrets ? 0 : 2,
        )
        delete model.secrets[name]
      } else if (action === 'prepare') {
        Object.assign(model, { machines, image: index })
        own.files['eigenx.release.toml'] =
          machines === undefined ? '' : `pins.machines = "${machines}"`
        own.files['pod.yaml'] = podOf(index)
        expect((await own.prepare()).code, where).toBe(0)
      } else if (action === 'pull') {
        // The third checkout starts from nothing each time, as a misconfigured CI job does.
        pull(own, [second, first][step.who] ?? member())
      } else {
        if (own.files['release/release.json'] === undefined) await own.prepare()
        const before = published.at(-1) ?? EMPTY
        const { missingFlags = [], error } = await release(own, action)
        if (error !== undefined) expect(error.message, where).toMatch(/names no previous/)
        for (const flag of missingFlags) refusals.add(flag)
        const isRefused = error !== undefined || (missingFlags.length > 0 && !step.approves)
        if (missingFlags.length > 0 && step.approves)
          await release(own, `${action} ${missingFlags.join(' ')}`)
        await confirm(app)
        const after = await observe(app)
        if (isRefused) {
          expect(after, where).toEqual(before)
          continue
        }
        expect(action === 'upgrade' ? [model] : published, where).toContainEqual(after)
        expect(missingFlags.filter((flag) => flag !== '--allow-stale').sort(), where).toEqual(
          flagsForLosses(before, after),
        )
        const reverts = ['A', 'B'].some(
          (one) => Number(after.secrets[one]) < Number(before.secrets[one]),
        )
        if (action === 'upgrade' && reverts) expect(missingFlags, where).toContain('--allow-stale')
        published.push(after)
      }
    }
    expect([published.length > 5, refusals.size > 1]).toEqual([true, true])
  },
  LONG_MS,
)

it(
  'closes the window of a pending upgrade, and rolls back past it only by name',
  async () => {
    const { app, fresh } = await newApp()
    const own = fresh()
    await upgradeTo(own, 1)
    await upgradeTo(own, 2)
    expect(await release(own, 'upgrade --keep-previous 0')).toMatchObject({ status: 'timeout' })
    expect((await own.run('release status --check')).code).toBe(1)
    await confirm(app)
    expect(JSON.parse((await own.run('release status --json')).text).previousUntil).toBeNull()
    expect((await upgradeTo(own, 1)).missingFlags).toEqual(['--allow-stale'])
    expect(await upgradeTo(own, 3, '--dry-run')).toMatchObject({ status: 'planned' })
    expect((await releasesOf(app)).pending).toBeUndefined()
    await release(own, 'upgrade')
    await release(own, 'rollback')
    await confirm(app)
    expect((await observe(app)).image).toBe(2)
    const { error } = await release(own, 'rollback')
    await release(own, `rollback ${/--to \d+/.exec(error?.message ?? '')?.[0]}`)
    await confirm(app)
    expect((await observe(app)).image).toBe(1)
  },
  LONG_MS,
)

it(
  'guards the wallet and secrets of a release and a vault that record nothing',
  async () => {
    const { app, fresh } = await newApp()
    const spelled = { 'eigenx.toml': configOf(capitals(app), devnet) }
    const own = checkout(spelled)
    await own.run('secrets import - --app-only', `A=1\nMNEMONIC=${WORDS[0]}`)
    await upgradeTo(own, 1)
    const key = Buffer.from(JSON.parse(String(own.files[SECRETS_KEY])).storage, 'hex')
    const { plaintext } = await compactDecrypt(String(own.files['release/secrets.jwe']).trim(), key)
    own.files['release/secrets.jwe'] = await new CompactEncrypt(plaintext)
      .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
      .encrypt(key)
    const encryptedEnv = Buffer.from(String(own.files['release/encryptedEnv.hex']).slice(2), 'hex')
    await upgradeApp(devnet, app, {
      ...JSON.parse(String(own.files['release/release.json'])),
      encryptedEnv,
    })
    await confirm(app)

    expect((await upgradeTo(checkout(spelled), 2)).missingFlags).toEqual([
      `--confirm-app-id ${capitals(app)}`,
      '--replace-secrets',
    ])
    expect((await upgradeTo(checkout(committed(own)), 2, '--dry-run')).status).toBe('planned')
    await own.run('secrets rm A')
    expect((await upgradeTo(own, 2)).missingFlags).toEqual(['--remove-secret A'])
    await release(own, 'upgrade --remove-secret A')
    const lowerCase = fresh()
    await lowerCase.run('secrets set MNEMONIC', WORDS[0])
    expect((await upgradeTo(lowerCase, 3)).missingFlags).toEqual(['--change-wallet'])
  },
  LONG_MS,
)

it(
  'stops and starts an app whose folder names no RPC provider',
  async () => {
    const own = (await newApp()).fresh()
    await upgradeTo(own, 1)
    expect(Object.values(own.files).join()).not.toContain(anvil.url)
    vi.stubEnv('EIGENX_RPC_URLS', '')
    expect((await release(own, 'stop')).error?.message).toContain('--rpc-url')
    const at = `--rpc-url ${anvil.url}`
    expect(await release(own, `stop ${at}`)).toMatchObject({ status: 'stopped', served: null })
    await release(own, `start ${at}`)
    await mineBlocks(anvil.url, 70)
    expect(await release(own, `start ${at}`)).toMatchObject({ status: 'served' })
    expect((await own.run(`release status --check ${at}`)).code).toBe(0)
  },
  LONG_MS,
)
