/**
 * This checkout's CPU time against that of the last recorded release, as paired ratios. Both run on the
 * same Node. The release comes from git, so the clone needs its history.
 * @module
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encodeInitdata } from '../policy/initdata/parse.ts'
import { bundleGuest } from '../scripts/bundle.ts'
import { locateCli } from '../scripts/checkout/programs.ts'
import { createCleanup } from '../sdk/node/cleanup.ts'
import { parseSecretsRequest } from '../sdk/wire/secrets.ts'
import { ROOT } from '../test/kit/child.ts'
import { checkOutRelease } from '../test/kit/release-source.ts'
import { RELEASES } from '../test/kit/releases.ts'
import { createProject } from '../test/toolkit/release/rollout/stand-in.ts'
import { type Devnet, startDevnet } from '../toolkit/sim/devnet.ts'
import { measureRequests, podBodies, WARM_UP } from './answers.ts'
import { BUDGETS } from './budgets.ts'
import { cpuSecondsOf, cpuSecondsOfChildren } from './cpu.ts'
import { ONE } from './devnet.ts'
import { measure as measureEpochs } from './epoch.ts'
import { afterBoot, GUEST_NODE_COMMAND } from './helper-memory.ts'
import type { Row } from './row.ts'
import { recordRequest } from './secrets.ts'
import { fixedKey } from './start.ts'
import { measurePairs } from './statistics.ts'

const PAIRS = { grant: 41, reshare: 11, deploy: 7, boot: 21 } as const
const GRANTS_PER_PAIR = 40
const DENIAL = 'the benchmark ends here'

/** Runs the work once, and returns its CPU time. */
type Sample = () => Promise<number>
type Checkout = Awaited<ReturnType<typeof checkOutPrevious>>

export async function previousRows(): Promise<Row[]> {
  const cleanup = createCleanup()
  try {
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-previous-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    const previous = await checkOutPrevious(folder)
    const oldCli = join(await previous.bundle('bundleCli', 'dist/helper/cli'), 'main.js')

    // Before the devnets, whose polls would disturb it.
    const reshare = await compare(
      'reshare',
      previous,
      await reshares(ROOT),
      await reshares(previous.root),
    )

    // `operatorCli` also changes operator.toml, so both devnets get that option.
    const devnet = await startDevnet({ ...ONE, ownContracts: true, operatorCli: await locateCli() })
    cleanup.add(devnet.stop)
    const oldDevnet = await startDevnet({ ...ONE, ownContracts: true, operatorCli: oldCli })
    cleanup.add(oldDevnet.stop)

    return [
      reshare,
      await compare('grant', previous, await grants(devnet), await grants(oldDevnet)),
      await compare(
        'deploy',
        previous,
        await deploys(devnet),
        await deploys({ ...oldDevnet, cliPath: oldCli }),
      ),
    ]
  } finally {
    await cleanup.run()
  }
}

/** A part of its own, because guests run another Node. Both helpers get a fixed RSA key. */
export async function previousBootRows({ app, folder, machine }: Devnet): Promise<Row[]> {
  const previous = await checkOutPrevious(folder)
  const oldHelper = await previous.bundle('bundleGuest', 'helper.mjs')
  const helper = join(folder, 'helper.mjs')
  await bundleGuest(helper)

  // The simulated firmware gives evidence of the pod that it started last.
  await (await machine.boot({ initdata: app.initdata })).stop()
  const initdata = join(folder, 'initdata')
  await writeFile(initdata, encodeInitdata(app.initdata.toml))

  const node = [...GUEST_NODE_COMMAND, '--import', fixedKey()]
  const boots =
    (bundle: string): Sample =>
    () =>
      afterBoot([...node, bundle], initdata, ({ program }) =>
        cpuSecondsOf({ program: () => program }),
      )
  return [await compare('boot', previous, boots(helper), boots(oldHelper))]
}

async function checkOutPrevious(parent: string) {
  const root = join(parent, 'previous')
  const runNode = await checkOutRelease(RELEASES.at(-1) ?? RELEASES[0], root)
  const version: string = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')).version

  const bundle = async (bundler: 'bundleCli' | 'bundleGuest', path: string): Promise<string> => {
    const script = `import('./scripts/bundle.ts').then((module) => module.${bundler}(process.argv[1]))`
    await runNode('-e', script, join(root, path))
    return join(root, path)
  }
  return { root, version, bundle }
}

async function compare(
  work: keyof typeof PAIRS,
  { version }: Checkout,
  current: Sample,
  old: Sample,
): Promise<Row> {
  // The first run pays for compiling, or creates the app.
  await current()
  await old()

  return {
    name: `CPU time of a ${work}`,
    ...(await measurePairs(PAIRS[work], current, old)),
    unit: `times ${version}`,
    budget: BUDGETS.timesPrevious,
    note: `${PAIRS[work]} pairs`,
  }
}

/** Four operators of the checkout in `root`, in this process. */
async function reshares(root: string): Promise<Sample> {
  const { startMcl } = await import(join(root, 'sdk/crypto/mcl.ts'))
  await startMcl()
  const kit = await import(join(root, 'test/kms/epoch/kit.ts'))
  return async () => (await measureEpochs(4, { kit })).reshare.units
}

async function grants(devnet: Devnet): Promise<Sample> {
  const [operator] = devnet.operators
  if (operator === undefined) throw new RangeError('a devnet has operators')
  const body = podBodies(devnet, parseSecretsRequest(await recordRequest(devnet)))
  const send = async (length: number): Promise<number> =>
    (await measureRequests(operator, '/secrets', Array.from({ length }, body))).seconds

  await send(WARM_UP)
  return () => send(GRANTS_PER_PAIR)
}

/** Each run publishes a release with another image. kubectl then refuses, so no run waits for a pod. */
async function deploys(devnet: Devnet): Promise<Sample> {
  const project = await createProject(devnet)
  project.write('cluster/denial', DENIAL)
  await project.run('init --image simulator.invalid/app:0 --name bench --disclose')

  let tag = 0
  return async () => {
    const start = cpuSecondsOfChildren()
    const { out, err } = await project.run(
      `deploy --env-file .env --image simulator.invalid/app:${tag++}`,
    )
    if (!(out + err).includes(DENIAL)) throw new Error(`deploy ended before kubectl apply: ${err}`)
    return cpuSecondsOfChildren() - start
  }
}
