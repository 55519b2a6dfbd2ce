/** Several checkouts of one app publish to a real EVM node. */
import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { locateCli } from '../../../scripts/checkout/programs.ts'
import { type AppReleases, readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { teamOf } from '../../../toolkit/release/plan/plan-team.ts'
import {
  type Devnet,
  deployDevnet,
  devAddress,
  devKey,
} from '../../../toolkit/sim/contracts/deploy.ts'
import { type Anvil, mineBlocks, startAnvil } from '../../kit/anvil.ts'
import { coordinateApp, upgradeApp } from '../../kit/contracts.ts'
import { claim } from '../../policy/prepare/volume-kit.ts'
import { APP, type Checkout, capitals, checkout, committed, configOf, podOf, WORDS } from './kit.ts'
import { afterSecrets, person, pull } from './team-kit.ts'
import { dropIndex } from './unsigned.ts'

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

const imageOf = async (app: Address): Promise<number> =>
  Number((await releasesOf(app)).current?.imageDigest.slice('sha256:'.length))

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
    expect(await imageOf(app)).toBe(2)
    const { error } = await release(own, 'rollback')
    await release(own, `rollback ${/--to \d+/.exec(error?.message ?? '')?.[0]}`)
    await confirm(app)
    expect(await imageOf(app)).toBe(1)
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
    await dropIndex(own)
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
    expect((await upgradeTo(own, 2)).missingFlags).toEqual([])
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
    expect((await own.run(`release status --check --no-probe ${at}`)).code).toBe(0)
    // Nothing listens at the bootstrap URL of this folder.
    expect(await own.run(`release status --check ${at}`)).toMatchObject({
      code: 1,
      text: expect.stringMatching(/not confirmed[\s\S]*None of the bootstrap_urls/),
    })
    expect(await own.run(`release publish ${at}`)).toMatchObject({
      code: 0,
      said: expect.stringContaining('warning: None of the bootstrap_urls'),
    })
  },
  LONG_MS,
)

it(
  'a job that lacks an option sends nothing and prints no batch, until it has consent',
  async () => {
    const { app, fresh } = await newApp()
    const [laptop, job] = [fresh(), fresh()]
    for (const { files } of [laptop, job])
      files['pod.yaml'] = `${podOf(1)}      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: db } }]
${claim()}`
    await laptop.prepare('--volume-create=false')
    await release(laptop, 'publish')
    await job.prepare()
    expect((await release(job, 'upgrade')).status).toBe('refused')
    vi.stubEnv('ECLOUD_PRIVATE_KEY', undefined)
    const unsigned = `release publish --from ${devAddress(1)}`
    expect(await job.run(unsigned)).toMatchObject({
      code: 1,
      text: '',
      said: expect.stringMatching(/volume_create = false[\s\S]*with: --allow-host blank-volume$/),
    })
    expect((await releasesOf(app)).pending).toBeUndefined()
    expect((await job.run(`${unsigned} --allow-host blank-volume`)).text).toContain('transactions')
  },
  LONG_MS,
)

it(
  'an upgrade that mounts a ConfigMap warns, and is refused only with strict = true',
  async () => {
    const own = (await newApp()).fresh()
    await own.prepare()
    await release(own, 'publish')
    own.files['pod.yaml'] += `      volumeMounts: [{ name: config, mountPath: /etc/app }]
  volumes: [{ name: config, configMap: { name: config } }]\n`
    await own.prepare()
    expect(await own.run('release upgrade --dry-run')).toMatchObject({
      code: 0,
      said: expect.stringContaining('warning: the manifest gives the host a new permission'),
    })
    own.files['eigenx.release.toml'] = 'strict = true'
    await own.prepare()
    expect((await release(own, 'upgrade')).missingFlags).toEqual(['--allow-host host-files'])
  },
  LONG_MS,
)

it(
  'publishes a merged removal of a recipient once, although the ciphertext stays',
  async () => {
    const { app, fresh } = await newApp()
    const { key } = await person()
    const base = await afterSecrets(fresh(), 'A=0', `add-recipient ${key}`)
    const [main, branch] = [
      await afterSecrets(base, 'A=1'),
      await afterSecrets(base, `remove-recipient ${key}`),
    ]
    await main.prepare()
    await release(main, 'publish')
    const merged = await afterSecrets(pull(branch, main, branch), 'merge')
    await release(merged, 'upgrade')
    await confirm(app)
    expect(Object.keys(teamOf((await releasesOf(app)).current)?.former ?? {})).toHaveLength(1)
    await release(merged, 'upgrade')
    expect((await releasesOf(app)).pending).toBeUndefined()
  },
  LONG_MS,
)

it(
  'the example gate moves the deploy branch only to a release that is served',
  async () => {
    const { app, fresh } = await newApp()
    const own = fresh()
    const root = await mkdtemp(join(tmpdir(), 'gate-'))
    onTestFinished(() => rm(root, { recursive: true }))
    const sh = async (script: string): Promise<string> =>
      (await promisify(execFile)('sh', ['-ec', script], { cwd: root })).stdout
    await sh('git init -q --bare origin; git clone -q origin work')
    await mkdir(join(root, 'work/app/release'), { recursive: true })
    const cli = `#!/bin/sh\nexec '${process.execPath}' '${await locateCli()}' "$@"\n`
    await writeFile(join(root, 'eigenx-tee'), cli, { mode: 0o700 })
    const script = fileURLToPath(new URL('../../../docs/examples/ci/gate.sh', import.meta.url))
    const gate = async (more = ''): Promise<string> => {
      for (const name of ['initdata.toml', 'release.json', 'pod.yaml']) {
        const text = `${own.files[`release/${name}`]}${name === 'pod.yaml' ? more : ''}`
        await writeFile(join(root, 'work/app/release', name), text)
      }
      return sh(`PATH=$PWD:$PATH; cd work/app; sh '${script}' app --no-probe`)
    }
    const deployed = () => sh('git -C origin show deploy/app:pod.yaml')

    await upgradeTo(own, 1)
    await mineBlocks(anvil.url, 70)
    await gate()
    const first = String(own.files['release/pod.yaml'])
    expect(await deployed()).toBe(first)
    await upgradeTo(own, 2)
    await expect(gate()).rejects.toMatchObject({ stdout: expect.stringContaining('is pending') })
    expect(await deployed()).toBe(first)
    await confirm(app)
    await mineBlocks(anvil.url, 70)
    await expect(gate('---\nkind: List\nitems: [{ kind: Secret }]\n')).rejects.toMatchObject({
      stdout: expect.stringContaining('must not be committed'),
    })
    await expect(gate(`---\n${first}`)).rejects.toMatchObject({
      stdout: expect.stringContaining('RELEASE_DIFFERS'),
    })
    expect(await deployed()).toBe(first)
    const piped = await own.run('release status --no-probe --json --manifest -', first)
    expect([piped.code, JSON.parse(piped.text).manifest.compared]).toEqual([1, ['Pod/app']])
    await gate()
    expect(await deployed()).toBe(String(own.files['release/pod.yaml']))
    expect(await sh('git -C origin rev-list --count deploy/app')).toBe('2\n')
  },
  LONG_MS,
)
