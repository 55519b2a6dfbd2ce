/** Rolling upgrades from earlier releases, each built from git history with its own dependencies. */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { fetchReport } from '../../kms/commands/status-actions.ts'
import { type Initdata, parseInitdata } from '../../policy/index.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { createClient } from '../../sdk/index.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { devAddress, devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { startDevnet } from '../../toolkit/sim/devnet.ts'
import { checkOutRelease } from '../kit/release-source.ts'
import { type Fixture, openFixture, RELEASES, type Release } from '../kit/releases.ts'
import { selectVariants } from '../kit/variants.ts'
import { checkout, podOf } from '../toolkit/release/kit.ts'
import { expectVolumeServed } from './peer-volume.ts'
import { type RecordedSet, resumeSet } from './recorded-set.ts'

const TIMEOUT_MS = 400_000

/** @returns The path of the release's program. */
async function buildRelease(release: Release, cwd: string): Promise<string> {
  const runNode = await checkOutRelease(release, cwd)
  await runNode(release === '30861f9' ? 'helper/sim/build.ts' : 'scripts/build.ts', 'cli')
  return join(cwd, 'dist/helper/cli/main.js')
}

const STARTS = selectVariants(RELEASES.slice(1), (release) => release === RELEASES.at(-1))

describe.each(STARTS)('from %s', (from) => {
  const cleanup = createCleanup()
  let fixture: Fixture
  let set: RecordedSet
  let previous: string
  let current: string
  let initdata: Initdata
  beforeAll(async () => {
    fixture = openFixture(from, true)
    cleanup.add(async () => fixture.remove())
    ;[previous, current] = await Promise.all([
      buildRelease(from, fixture.path('checkout')),
      locateCli(),
    ])
    set = await resumeSet(fixture, cleanup)
    initdata = await set.release(previous)
  }, TIMEOUT_MS)
  // Deleting the old release's node_modules takes minutes on a busy disk.
  afterAll(() => cleanup.run(), 2 * TIMEOUT_MS)

  async function expectBothHelpersServed(): Promise<void> {
    for (const helper of [previous, current])
      expect(await set.mnemonic(helper, initdata)).toBe(fixture.expected.mnemonic)
  }

  const RESHARING = { epoch: { reshare_seconds: 10 } }

  test(
    'old operators serve old and new helpers',
    async () => {
      await Promise.all(set.operators.map((operator) => operator.start(previous, RESHARING)))
      const { operator } = await set.converge()
      // As today's `kms status` and `kms doctor` read it.
      expect(await fetchReport(set.operators[0].url)).toMatchObject({ operator })
      await expectBothHelpersServed()
    },
    TIMEOUT_MS,
  )

  test(
    'two old and two new operators reshare, and serve both helpers',
    async () => {
      // The threshold is three, so every output and every key needs both releases.
      for (const operator of set.operators.slice(0, 2)) await operator.start(current, RESHARING)
      const before = (await set.converge()).epoch ?? 0
      // The next epoch may have been certified before the upgrade.
      await set.converge(({ epoch }) => expect(epoch).toBeGreaterThan(before + 1))
      // A new operator counts the old ones as share holders, of both keys.
      await expect
        .poll(async () => (await fetchReport(set.operators[0].url)).set?.keys)
        .toMatchObject([{ serving: 4 }, { serving: 4 }])
      // The old operators confirm their shares with their checkpoints.
      if (from !== '30861f9')
        await expect
          .poll(async () => (await fetchReport(set.operators[0].url)).protocol)
          .toMatchObject({ unconfirmed: [] })
      await expectBothHelpersServed()
    },
    TIMEOUT_MS,
  )

  test(
    'new operators serve both helpers',
    async () => {
      for (const operator of set.operators.slice(2)) await operator.start(current)
      await set.converge()
      await expectBothHelpersServed()
    },
    TIMEOUT_MS,
  )

  test(
    'a release folder of the old version is prepared again, and the app keeps its mnemonic',
    async () => {
      expect(await set.mnemonic(current, await set.release(current))).toBe(
        fixture.expected.mnemonic,
      )
    },
    TIMEOUT_MS,
  )

  test(
    'an operator rolls back on the store that the new release wrote',
    async () => {
      await set.operators[0].start(previous)
      expect(await set.converge()).toMatchObject({
        shareHeld: true,
        platforms: [{ shareHeld: true }],
      })
    },
    TIMEOUT_MS,
  )

  test.runIf(RELEASES.indexOf(from) >= RELEASES.indexOf('7872362b'))(
    'an old operator serves a peer pod with a volume',
    () => expectVolumeServed(previous),
    TIMEOUT_MS,
  )

  // Later fixtures are on the deployable registries already.
  if (from !== '30861f9') return

  test(
    'old operators serve an app of the deployable registries, through a transfer and a timelock',
    async () => {
      await Promise.all(set.operators.map((operator) => operator.stop()))
      const devnet = await startDevnet({ operators: 2, ownContracts: true, operatorCli: previous })
      onTestFinished(devnet.stop)
      onTestFinished(() => void vi.unstubAllEnvs())
      const project = checkout({
        'eigenx.toml': devnet.app.initdata.data['eigenx.toml']?.replace(/^app_id.*\n/m, '') ?? '',
        'eigenx.release.toml': '[pins]\nmethods = ["eigenx-snp"]\nmin_binding = "launch"',
      })
      const release = (account: number, line: string) => {
        vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(account))
        return project.run(`release ${line} --app-controller ${devnet.contracts.appController}`)
      }
      const boot = async (): Promise<string> => {
        const initdata = parseInitdata(Buffer.from(project.files['release/initdata.toml'] ?? ''))
        const pod = await devnet.machine.boot({ initdata })
        return createClient({ endpoint: pod.socketPath }).getMnemonic().finally(pod.stop)
      }
      project.files['eigenx.toml'] =
        `${(await release(2, 'app-id')).text}\n${project.files['eigenx.toml']}`
      await project.prepare()
      expect((await release(2, 'publish --delay 10s --disclose')).code).toBe(0)
      const mnemonic = await boot()
      const transferBy = async (account: number) =>
        (await release(account, `transfer --to ${devAddress(3)}`)).code
      expect(await transferBy(2)).toBe(0)
      // The offer waits for the app's delay.
      await expect.poll(() => transferBy(3), { timeout: 60_000, interval: 2000 }).toBe(0)
      project.files['pod.yaml'] = podOf(1)
      await project.prepare()
      expect((await release(2, 'upgrade')).said).toContain('InvalidPermissions')
      expect((await release(3, 'upgrade')).said).toContain('The release is pending')
      await expect(boot()).rejects.toThrow(/RELEASE_MISMATCH/)
      expect((await release(3, 'upgrade --timeout 60')).code).toBe(0)
      expect(await boot()).toBe(mnemonic)
    },
    TIMEOUT_MS,
  )
})
