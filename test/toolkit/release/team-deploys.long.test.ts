/**
 * Two developers and a CI job pull, edit, import `.env` and deploy in random order, to a real EVM node.
 * The job passes `--image` and commits nothing. The model knows which values each checkout has had.
 */
import fc from 'fast-check'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import type { Io } from '../../../toolkit/io.ts'
import type { DeployOptions } from '../../../toolkit/release/deploy/deploy.ts'
import { type Devnet, deployDevnet, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { deployOwnContracts } from '../../../toolkit/sim/contracts/own.ts'
import { type Anvil, startAnvil } from '../../kit/anvil.ts'
import { deployFiles, imageOf, manifestOf } from './deploy-kit.ts'
import { APP, checkout, configOf, decrypt, type Files } from './kit.ts'

let anvil: Anvil
let devnet: Devnet
beforeAll(async () => {
  anvil = await startAnvil()
  devnet = await deployOwnContracts(await deployDevnet({ rpcUrl: anvil.url }), [])
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(1))
  vi.stubEnv('EIGENX_RPC_URLS', anvil.url)
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await anvil.stop()
})

const VARIABLES = ['A', 'B'] as const
const SECRETS = ['S', 'T'] as const
const NAMES = ['image', ...VARIABLES, ...SECRETS] as const
type Values = Record<(typeof NAMES)[number], string | undefined>

/** What git carries. `seen` has each `NAME=value` of its history, and `releases` what that history deployed. */
type Tree = { files: Files; commits: string[]; seen: string[]; releases: number[] }
/** `.env` is not in git. */
type Clone = Tree & { committed: Files; env: Record<string, string> }

const developer = fc.constantFrom(0, 1)
const Step = fc.oneof(
  { weight: 2, arbitrary: fc.record({ act: fc.constant('pull' as const), who: developer }) },
  { weight: 2, arbitrary: fc.record({ act: fc.constant('push' as const), who: developer }) },
  { weight: 2, arbitrary: fc.record({ act: fc.constant('job' as const) }) },
  {
    weight: 3,
    arbitrary: fc.record({
      act: fc.constantFrom('edit' as const, 'edit' as const, 'remove' as const),
      who: developer,
      name: fc.constantFrom(...VARIABLES, ...SECRETS),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      act: fc.constant('deploy' as const),
      who: developer,
      hasImage: fc.boolean(),
      hasEnv: fc.boolean(),
    }),
  },
)
type Step = typeof Step extends fc.Arbitrary<infer Value> ? Value : never

const gitOf = ({ files, committed, commits }: Clone): NonNullable<Io['git']> => {
  return async ([command, ...args]) => {
    const isClean = (path: string) => !(path in files) || files[path] === committed[path]
    if (command === 'status') return args.every(isClean) ? '' : ' M'
    if (command === 'rev-parse') return commits.at(-1)
    return commits.includes(args[1] ?? '') ? '' : undefined
  }
}

let apps = 0
const counts = { sent: 0, stale: 0, upToDate: 0 }

async function play(disclose: boolean, steps: readonly Step[]): Promise<void> {
  const draft = checkout({ 'eigenx.toml': configOf(APP, devnet) })
  const label = (await draft.run(`release app-id --name team-${apps++}`)).text
  const app = /0x\w{40}/.exec(label)?.[0] ?? ''
  const settings = `disclose = ${disclose}\nstrict = "0.7"\n`
  const valuesOf = ({ files }: Tree): Values => {
    const find = (pattern: string) => new RegExp(pattern).exec(String(files['pod.yaml']))?.[1]
    const [A, B] = VARIABLES.map((name) => find(`name: ${name}, value: "(\\d+)"`))
    const secrets = decrypt(app, String(files['release/encryptedEnv.hex']).trim())
    const [S, T] = SECRETS.map(
      (name) => Object.entries(secrets).find(([entry]) => entry.endsWith(name))?.[1],
    )
    return { image: find('sha256:0*(\\d+)'), A, B, S, T }
  }
  const observe = (clone: Clone): void => {
    clone.seen.push(...Object.entries(valuesOf(clone)).map((pair) => pair.join('=')))
  }
  const deploy = (clone: Clone, options: DeployOptions) => {
    const lines = Object.entries(clone.env).map((pair) => `${pair.join('=')}\n`)
    clone.files['.env'] = lines.join('')
    return deployFiles(clone.files, { allowUnverifiable: true, ...options }, { git: gitOf(clone) })
  }
  const cloneOf = (tree: Tree, env: Clone['env']): Clone => {
    const { files, commits, seen, releases } = structuredClone(tree)
    return { files, commits, seen, releases, committed: { ...files }, env }
  }

  const files = {
    'eigenx.toml': configOf(app, devnet).replace(/^app_id.*/, label),
    'eigenx.release.toml': settings,
    'pod.yaml': manifestOf({ A: '0' }),
  }
  const first = cloneOf({ files, commits: [], seen: [], releases: [0] }, { S: 'secret-0' })
  expect((await deploy(first, { envFile: '.env' })).status).not.toBe('refused')
  observe(first)
  let origin: Tree = { ...first, commits: ['0'.repeat(40)] }
  const developers = [0, 1].map(() => cloneOf(origin, { ...first.env }))
  let chain = { values: valuesOf(first), release: 0, jobCommit: '' }
  const published = [...first.seen]

  async function release(clone: Clone, time: number, options: DeployOptions, isJob = false) {
    const result = await deploy(clone, options).catch((error: unknown) => {
      // An import that would restore a replaced value ends before the plan.
      if (error instanceof Error && error.constructor.name === 'ReplacedValueError')
        return undefined
      throw error
    })
    observe(clone)
    if (result?.publication === undefined) return
    const isUpToDate =
      clone.releases.includes(chain.release) ||
      (options.image !== undefined && clone.commits.includes(chain.jobCommit))
    const next = valuesOf(clone)
    const returning = SECRETS.filter((name) => {
      const pair = `${name}=${next[name]}`
      const isOld = published.includes(pair)
      return isOld && next[name] !== chain.values[name]
    })
    if (isUpToDate) counts.upToDate++
    if (isUpToDate && returning.length === 0) expect(result.flags, 'up to date').toEqual([])
    if (result.flags.includes('--allow-stale')) counts.stale++
    if (result.status === 'refused') return
    const dropped = (['image', ...VARIABLES] as const).filter(
      (name) =>
        next[name] !== chain.values[name] &&
        !clone.seen.includes(`${name}=${chain.values[name] ?? ''}`) &&
        !(name === 'image' && options.image),
    )
    expect([...dropped, ...returning], 'undone without a flag').toEqual([])
    counts.sent++
    const isChanged = NAMES.some((name) => next[name] !== chain.values[name])
    const jobCommit = isJob ? (clone.commits.at(-1) ?? '') : ''
    if (isChanged) chain = { values: next, release: time, jobCommit }
    clone.releases.push(chain.release)
    published.push(...Object.entries(next).map((pair) => pair.join('=')))
  }

  for (const [index, step] of steps.entries()) {
    const time = index + 1
    const image = [imageOf(time)]
    if (step.act === 'job') {
      await release(cloneOf(origin, {}), time, { image }, true)
      continue
    }
    const own = developers[step.who] as Clone
    if (step.act === 'pull') developers[step.who] = cloneOf(origin, own.env)
    else if (step.act === 'push') {
      if (!own.commits.includes(origin.commits.at(-1) ?? '')) continue
      own.commits.push(String(time).padStart(40, '0'))
      own.committed = { ...own.files }
      origin = cloneOf(own, {})
    } else if (step.act === 'deploy')
      await release(own, time, {
        ...(step.hasImage && { image }),
        ...(step.hasEnv && { envFile: '.env' }),
      })
    else if (step.name === 'S' || step.name === 'T') own.env[step.name] = `secret-${time}`
    else {
      const line = `            - { name: ${step.name}, value: "${time}" }\n`
      own.files['pod.yaml'] = String(own.files['pod.yaml'])
        .replace(new RegExp(`.*name: ${step.name},.*\n`), '')
        .replace(/(?<=FIXED.*\n)/, step.act === 'edit' ? line : '')
      observe(own)
    }
  }
}

const JOB: Step = { act: 'job' }
const edit = (who: 0 | 1, name: 'A' | 'B' | 'S' | 'T'): Step => ({ act: 'edit', who, name })
const git = (who: 0 | 1, act: 'pull' | 'push'): Step => ({ act, who }) as Step
const deploy = (who: 0 | 1, hasEnv = false): Step => ({
  act: 'deploy',
  who,
  hasImage: false,
  hasEnv,
})

it('no deployment without a flag undoes another’s change, and an up-to-date folder is never refused', async () => {
  const examples: [boolean, Step[]][] = [
    [false, [JOB, edit(0, 'A'), edit(0, 'T'), deploy(0, true)]],
    [true, [edit(0, 'A'), git(0, 'push'), JOB, edit(0, 'A'), git(0, 'push'), JOB]],
    [false, [edit(0, 'S'), deploy(0, true), git(0, 'push'), git(1, 'pull'), deploy(1, true)]],
  ]
  const steps = fc.array(Step, { minLength: 14, maxLength: 14 })
  const numRuns = examples.length + 4
  await fc.assert(fc.asyncProperty(fc.boolean(), steps, play), {
    examples,
    numRuns,
    endOnFailure: true,
  })
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(0)
}, 600_000)

it('a job does not repeat the upgrade that a developer cancelled', async () => {
  const draft = checkout({ 'eigenx.toml': configOf(APP, devnet) })
  const label = (await draft.run('release app-id --name cancelled')).text
  const main: Files = {
    'eigenx.toml': configOf(APP, devnet).replace(/^app_id.*/, label),
    'eigenx.release.toml': 'strict = "0.8"\n[pins]\nmethods = "eigenx-snp"\nmin_binding = "launch"',
    'pod.yaml': manifestOf({ A: 'good' }),
  }
  await deployFiles(main, { delay: 3600 })
  const job = () => deployFiles({ ...main, 'pod.yaml': manifestOf({ A: 'bad' }) })
  expect((await job()).status).toBe('timelocked')
  expect((await checkout(main).run('release cancel')).code).toBe(0)
  expect((await job()).flags).toEqual(['--allow-stale'])
}, 120_000)
