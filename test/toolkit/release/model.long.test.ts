/**
 * A team releases two apps from one git repository to a real EVM node. Two people work on branches
 * that they merge, and a CI job commits nothing. An outsider and a removed member commit forgeries.
 * The model knows which step asked for what.
 */

import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import fc from 'fast-check'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import { createChainReader } from '../../../sdk/chain/reader.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { setKeyGenerations } from '../../../toolkit/eigenx-toml.ts'
import * as operatorFeatures from '../../../toolkit/network/operator-features.ts'
import { type Devnet, deployDevnet, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts } from '../../../toolkit/sim/contracts/own.ts'
import { type Anvil, startAnvil } from '../../kit/anvil.ts'
import { FORGED, forge, valuesOpenedBy } from './forgeries.ts'
import { APP, checkout, configOf, decrypt, type Files, podOf, WORDS } from './kit.ts'

const root = mkdtempSync(join(tmpdir(), 'eigenx-team-'))
let anvil: Anvil
let devnet: Devnet
beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployOwnContracts(await deployDevnet({ rpcUrl: anvil.url }), [])
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null')
  // No operator runs here to announce key generations.
  vi.spyOn(operatorFeatures, 'checkGenerationsServed').mockResolvedValue()
})
afterAll(async () => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  rmSync(root, { recursive: true })
  await anvil.stop()
})

const APPS = ['production', 'staging'] as const
type App = (typeof APPS)[number]
/** Strongest first. */
const MACHINES = ['aws', 'aws,gcp', undefined]

/** A value or a removal, the step that asked for it, and the steps that it replaced. */
type Version = { value: string | undefined; step: number; replaced: number[] }
type Secrets = Record<string, Version>
type Workload = { image: number; machines: string | undefined; generations: number[] }
type Published = { secrets: Secrets; workload: Workload; superseded: string[] }
type Member = { folder: string; home: Files; secrets: Record<App, Secrets> }

const git = (folder: string, line: string): string =>
  execFileSync(
    'git',
    ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...line.split(' ')],
    {
      cwd: folder,
      encoding: 'utf8',
      stdio: 'pipe',
    },
  )

const read = ({ folder }: Member, path: string): string => readFileSync(join(folder, path), 'utf8')

function write({ folder }: Member, path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true })
  writeFileSync(join(folder, path), content)
}

/** Runs a command in the folder of an app. */
async function run(member: Member, app: App, line: string, stdin = '') {
  const folder = join(member.folder, app)
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)))
  const files = Object.fromEntries(paths.map((path) => [path, read(member, join(app, path))]))
  const result = await checkout({ ...files, ...member.home }).run(line, stdin)
  for (const [path, content] of result.files)
    if (path.startsWith('/')) member.home[path] = content
    else write(member, join(app, path), content)
  return result
}

async function change(member: Member, app: App, name: string, step: number, value?: string) {
  const before = member.secrets[app][name]
  const line = value === undefined ? `secrets rm ${name}` : `secrets set ${name} --app-only`
  const isEmpty = value === undefined && before?.value === undefined
  expect((await run(member, app, line, value)).code).toBe(isEmpty ? 2 : 0)
  if (before?.value !== value)
    member.secrets[app][name] = {
      value,
      step,
      replaced: before ? [...before.replaced, before.step] : [],
    }
}

/** Merges the other's branch with git. @returns How many apps had secrets on both branches. */
async function merge(own: Member, other: Member, step: number): Promise<number> {
  for (const { folder } of [own, other]) git(folder, 'add -A')
  for (const { folder } of [own, other]) git(folder, 'commit --allow-empty -m work')
  // Images and pins are plain text, whose conflicts people decide.
  git(own.folder, `pull --no-rebase --no-edit -X theirs ${other.folder} main`)
  const diverged = APPS.filter(
    (app) => read(own, `${app}/release/secrets.jwe`).split('\nversion ').length > 2,
  )
  for (const app of APPS) {
    const conflicts: string[] = []
    for (const [name, theirs] of Object.entries(other.secrets[app])) {
      const ours = own.secrets[app][name] ?? theirs
      const isOrdered = ours.replaced.includes(theirs.step) || theirs.replaced.includes(ours.step)
      if (!isOrdered && ours.value !== theirs.value) conflicts.push(name)
      const replaced = [...ours.replaced, ...theirs.replaced, Math.min(ours.step, theirs.step)]
      own.secrets[app][name] = { ...(ours.step > theirs.step ? ours : theirs), replaced }
    }
    // Without a conflict, the next command merges the secrets.
    if (conflicts.length === 0) continue
    expect((await run(own, app, 'secrets merge')).said).toContain(
      `changed ${conflicts.sort().join(', ')} differently`,
    )
    for (const name of conflicts) {
      Object.assign(own.secrets[app][name] ?? {}, { value: 'undecided' })
      await change(own, app, name, step, name === 'MNEMONIC' ? WORDS[0] : String(step))
    }
  }
  return diverged.length
}

const configIn = (member: Member, app: App) => parseEigenxToml(read(member, `${app}/eigenx.toml`))

const workloadIn = (member: Member, app: App): Workload => ({
  image: Number(/sha256:(\d+)/.exec(read(member, `${app}/pod.yaml`))?.[1]),
  machines: /"(.*)"/.exec(read(member, `${app}/eigenx.release.toml`))?.[1],
  generations: [...(configIn(member, app).keyGenerations ?? [0])],
})

function releasesOf(app: Address) {
  const reader = createChainReader({ rpcUrls: [anvil.url], quorum: 1, chainId: 31337 })
  return readAppReleases(reader, devnet, app).finally(() => reader.close())
}

/** Decrypted from the chain, without the record that `publish` keeps there. */
async function observe(app: Address) {
  const { current } = await releasesOf(app)
  const generations = (current?.publicEnv.EIGENX_TEE_KEY_GENERATIONS ?? '0').split(',').map(Number)
  return {
    secrets: decrypt(app, current?.encryptedEnv ?? '', generations[0]),
    image: Number(current?.imageDigest.slice('sha256:'.length)),
    machines: current?.publicEnv.EIGENX_TEE_MACHINES,
    generations,
  }
}

const visible = ({ secrets, workload }: Published) => ({
  secrets: Object.fromEntries(
    Object.entries(secrets).flatMap(([name, { value }]) => (value ? [[name, value]] : [])),
  ),
  ...workload,
})

/** The flags that a command must demand, and those that it may. */
function flagsFor(before: Published, after: Published, isRollback: boolean) {
  const [must, may] = [new Set<string>(), new Set<string>()]
  for (const name of ['A', 'B', 'MNEMONIC']) {
    const [old, next] = [before.secrets[name], after.secrets[name]]
    const isIntended = (next?.step ?? -1) > (old?.step ?? -1)
    if (old?.value === next?.value) continue
    if (name === 'MNEMONIC') (isIntended && !isRollback ? may : must).add('--change-wallet')
    else if (!isIntended && !isRollback)
      must.add(next?.value ? '--allow-stale' : `--remove-secret ${name}`)
  }
  const [old, next] = [before.workload, after.workload]
  if (MACHINES.indexOf(next.machines) > MACHINES.indexOf(old.machines))
    must.add('--weaken-pin EIGENX_TEE_MACHINES')
  if (
    old.generations[0] !== next.generations[0] ||
    old.generations.some((one) => !next.generations.includes(one))
  )
    must.add('--change-wallet')
  if (old.generations[0] !== next.generations[0]) may.add('--weaken-pin EIGENX_TEE_KEY_GENERATIONS')
  if (!isRollback && before.superseded.includes(JSON.stringify(next))) must.add('--allow-stale')
  return { must, may }
}

const STEP = fc.noBias(
  fc.record({
    who: fc.constantFrom(0, 0, 1, 1, 2),
    app: fc.constantFrom(...APPS),
    action: fc.constantFrom(
      ...'set set set set rm edit rotate merge merge upgrade upgrade upgrade upgrade rollback intrude'.split(
        ' ',
      ),
    ),
    name: fc.constantFrom('A', 'B', 'MNEMONIC'),
    machines: fc.constantFrom(...MACHINES),
    approves: fc.boolean(),
  }),
)

/** The files of somebody's home folder, and their public key. */
async function newKey(): Promise<{ home: Files; recipient: string }> {
  const { text, files } = await checkout().run('secrets public-key')
  return { home: Object.fromEntries(files), recipient: text }
}

const VAULT = 'release/secrets.jwe'
const [outsider, leaver] = [await newKey(), await newKey()]
/** The file of each app while the leaver was a recipient. */
const beforeRemoval = { production: '', staging: '' }

async function startTeam(seed: number): Promise<[Member, Member, Member]> {
  const member = (name: string): Member => ({
    folder: join(root, `${name}-${seed}`),
    home: {},
    secrets: { production: {}, staging: {} },
  })
  const team: [Member, Member, Member] = [member('first'), member('second'), member('ci')]
  const [first, ...others] = team
  write(first, '.gitignore', '**/release/*.toml\n**/release/*.yaml\n*.rego\n*.json\n')
  for (const app of APPS) {
    write(first, `${app}/eigenx.toml`, configOf(APP, devnet))
    const { text } = await run(first, app, `release app-id --name ${app}-${seed}`)
    const named = configOf(APP, devnet).replace(/.*/, text.replace('\n', ` origin=${app}\n`))
    write(first, `${app}/eigenx.toml`, named)
    write(first, `${app}/pod.yaml`, podOf(0))
    write(first, `${app}/eigenx.release.toml`, '')
    for (const other of others) {
      const keys = checkout(other.home)
      const { text: recipient, files } = await keys.run('secrets public-key')
      Object.assign(other.home, Object.fromEntries(files))
      await run(first, app, `secrets add-recipient ${recipient}`)
    }
    await run(first, app, `secrets add-recipient ${leaver.recipient}`)
    beforeRemoval[app] = read(first, `${app}/${VAULT}`)
    await run(first, app, `secrets remove-recipient ${leaver.recipient}`)
  }
  for (const line of ['init -b main', 'add -A', 'commit -m start']) git(first.folder, line)
  for (const { folder } of others) git(root, `clone ${first.folder} ${folder}`)
  // The second machine sees the team once. The job's home folder is new in every attack.
  for (const app of APPS) await run(team[1], app, 'secrets merge')
  return team
}

it.each([1, 2, 3])(
  'no wallet, secret, image or pin changes unless a command asked for it (seed %i)',
  async (seed) => {
    const team = await startTeam(seed)
    const [first, second, ci] = team
    const idOf = (app: App) => configIn(first, app).appId as Address
    const prepare = (own: Member, app: App) =>
      run(own, app, 'release prepare pod.yaml --config eigenx.toml --out release')
    const send = async (own: Member, app: App, line: string) =>
      JSON.parse((await run(own, app, `release ${line} --json --timeout 0`)).text)
    const start = { secrets: {}, workload: workloadIn(first, 'staging'), superseded: [] }
    const chain: Record<App, Published[]> = { production: [start], staging: [start] }
    for (const app of APPS) await prepare(first, app)
    for (const app of APPS) await send(first, app, 'publish')
    const seen = new Set<string>()

    async function release(
      own: Member,
      app: App,
      action: string,
      approves: boolean,
    ): Promise<void> {
      expect((await prepare(own, app)).code).toBe(0)
      const before = chain[app].at(-1) ?? start
      const idOfCurrent = async () => (await releasesOf(idOf(app))).current?.rmsReleaseId
      const id = await idOfCurrent()
      const { missingFlags = [], error } = await send(own, app, action)
      if (error !== undefined) return expect(error.message).toMatch(/names no previous|no window/)
      for (const flag of missingFlags) seen.add(flag)
      const isSent = approves || missingFlags.length === 0
      if (isSent && missingFlags.length > 0)
        await send(own, app, `${action} ${missingFlags.join(' ')}`)
      const workload = workloadIn(own, app)
      const superseded = [...before.superseded, JSON.stringify(before.workload)].filter(
        (one) => one !== JSON.stringify(workload),
      )
      const isRollback = action === 'rollback'
      const isNew = id !== (await idOfCurrent())
      if (isRollback && !isNew) return
      const restored = chain[app].at(-2) ?? start
      const after = isRollback
        ? restored
        : { secrets: structuredClone(own.secrets[app]), workload, superseded }
      const { must, may } = flagsFor(before, after, isRollback)
      // A folder notices that another one has rolled its release back.
      const wasRestored = chain[app].indexOf(before) < chain[app].length - 1
      if (wasRestored && !isRollback) may.add('--allow-stale')
      expect(
        missingFlags.filter((flag: string) => must.has(flag) || !may.has(flag)).sort(),
      ).toEqual([...must].sort())
      expect(isSent || !isNew).toBe(true)
      if (isNew) chain[app].push(after)
      // The same values may be on chain already.
      else if (isSent) expect(visible(after)).toEqual(visible(before))
    }

    async function rotate(): Promise<void> {
      const [active = 0] = workloadIn(first, 'production').generations
      write(
        first,
        'production/eigenx.toml',
        setKeyGenerations(read(first, 'production/eigenx.toml'), [active]),
      )
      const [next] = JSON.parse(
        (await run(first, 'production', 'release rotate --json')).text,
      ).generations
      expect(chain.production.flatMap(({ workload }) => workload.generations)).not.toContain(next)
      seen.add('rotated')
    }

    /** Staging's sources with the id of production, as two runs of `init` can leave them. */
    async function intrude(): Promise<void> {
      const config = read(first, 'staging/eigenx.toml').replace(idOf('staging'), idOf('production'))
      const intruder = checkout({ 'eigenx.toml': config })
      await intruder.prepare()
      expect((await intruder.run('release upgrade')).said).toContain('--replace-app')
    }

    /** A forgery reaches a copy of a checkout, where a secret is set and a release is attempted. */
    async function attack(own: Member, app: App, index: number): Promise<void> {
      const attacker = index % 2 === 0 ? outsider : leaver
      const other = app === 'staging' ? 'production' : 'staging'
      const forgeries = await forge(attacker.home, {
        current: read(own, `${app}/${VAULT}`),
        earlier: beforeRemoval[app],
        otherApp: read(own, `${other}/${VAULT}`),
      })
      const [name, text] = fc.sample(fc.constantFrom(...Object.entries(forgeries)), {
        seed: seed * 1000 + index,
        numRuns: 1,
        unbiased: true,
      })[0] ?? ['', '']
      const sources = ['eigenx.toml', 'eigenx.release.toml', 'pod.yaml'].map((path) => [
        path,
        read(own, `${app}/${path}`),
      ])
      const victim = checkout({ ...Object.fromEntries(sources), [VAULT]: text })
      if (own !== ci) {
        Object.assign(victim.files, own.home)
        const { code, files } = await victim.run('secrets set CANARY --app-only', 'a later value')
        const learned = await valuesOpenedBy(attacker.home, String(victim.files[VAULT]))
        expect(learned, name).not.toHaveProperty('CANARY')
        if (code !== 0) expect(files.size, name).toBe(0)
        else {
          // Only an old genuine version may be merged, to no effect.
          expect(
            Object.values(victim.secrets(idOf(app), workloadIn(own, app).generations[0])),
            name,
          ).not.toContain(FORGED)
          expect((await victim.run('secrets recipients')).out, name).toHaveLength(team.length)
          return
        }
      }
      seen.add('attacked')
      if ((await victim.prepare()).code !== 0) return
      const { missingFlags } = JSON.parse((await victim.run('release upgrade --json')).text)
      expect(missingFlags.join(), name).toMatch(/--trust|--replace-secrets/)
    }

    async function perform(
      index: number,
      step: typeof STEP extends fc.Arbitrary<infer T> ? T : never,
    ) {
      const { app, action, machines } = step
      const own = team[step.who]
      // Production rotates its derived wallet, and staging imports one.
      const name = app === 'production' && step.name === 'MNEMONIC' ? 'A' : step.name
      if (action === 'set')
        await change(own, app, name, index, name === 'MNEMONIC' ? WORDS[index % 2] : String(index))
      else if (action === 'rm') await change(own, app, name, index)
      else if (action === 'rotate') await rotate()
      else if (action === 'intrude') await intrude()
      else if (action === 'edit') {
        write(own, `${app}/pod.yaml`, podOf(index + 1))
        write(own, `${app}/eigenx.release.toml`, machines ? `pins.machines = "${machines}"` : '')
      } else if (action !== 'merge') await release(own, app, action, step.approves)
      else if (own === ci) {
        for (const line of ['add -A', 'commit --allow-empty -m work']) git(first.folder, line)
        for (const line of ['fetch', 'reset --hard origin/main', 'clean -fdx']) git(ci.folder, line)
        ci.secrets = structuredClone(first.secrets)
      } else if ((await merge(own, own === first ? second : first, index)) > 0) seen.add('merged')
    }

    for (const [index, step] of fc.sample(STEP, { seed, numRuns: 70 }).entries()) {
      const attempt = async () => {
        if (index % 3 === 0) await attack(team[step.who], step.app, index)
        await perform(index, step)
      }
      await attempt().catch((cause) => {
        throw new Error(`step ${index}: ${JSON.stringify(step)}`, { cause })
      })
      if (!['upgrade', 'rollback', 'intrude'].includes(step.action)) continue
      for (const app of APPS)
        expect(await observe(idOf(app)), `step ${index}`).toEqual(
          visible(chain[app].at(-1) ?? start),
        )
    }
    expect([...seen]).toEqual(
      expect.arrayContaining(['merged', 'rotated', 'attacked', '--change-wallet']),
    )
    expect(chain.production.length + chain.staging.length).toBeGreaterThan(7)
  },
  400_000,
)
