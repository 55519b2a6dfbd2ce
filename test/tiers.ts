/**
 * The tiers of tests, by what a test needs. `EIGENX_TEE_TEST_TIERS=devnet,system` selects some.
 * test/README.md says when each tier runs.
 * @module
 */
import { readdirSync, readFileSync } from 'node:fs'
import { readEnvironment } from '../sdk/environment.ts'

export const TIERS = ['unit', 'simulation', 'devnet', 'system', 'extended'] as const
export type Tier = (typeof TIERS)[number]

/** The long simulations of the epoch protocol that `.ci/run` runs. The others are in the extended tier. */
export const MAIN_SIMULATIONS: readonly string[] = [
  'kms/epoch/keys-byzantine.',
  'kms/epoch/parties.',
  'kms/epoch/reshare-crash.',
  'tools/soak/byzantine.',
  'kms/epoch/stalls/',
]

/**
 * Long tests, by the start of their path below test/. The first tier that matches is the file's.
 * All other long tests need only CPU time, and are in the tier `simulation`, as are the short
 * simulations of the epoch protocol (`*.twin.test.ts`).
 */
export const LONG_TESTS: Readonly<Record<'extended' | 'system' | 'devnet', readonly string[]>> = {
  // Further boots of a kind of guest, further variants of what another tier covers, and the slowest walkthroughs.
  extended: [
    'kms/epoch/',
    'tools/soak/',
    'boot/firmware.',
    'boot/output.',
    'boot/podvm/azure.',
    'boot/podvm/compose.',
    'boot/podvm/control.',
    'boot/podvm/gcp.',
    'boot/podvm/https.',
    'boot/stops.',
    'boot/volume.',
    'cluster/chart.',
    'cluster/compose.',
    'cluster/data.',
    'cluster/disk-server.',
    'cluster/production.',
    'cluster/rollouts.',
    'cluster/specs.',
    'e2e/change-guest.',
    'e2e/delegation.',
    'e2e/first-operator.',
    'e2e/https-cloud.',
    'e2e/hung-member.',
    'e2e/independent-operators.',
    'e2e/new-network.',
    'e2e/operator-disks.',
    'e2e/platforms.',
    'e2e/pruned.',
    'e2e/week.',
    'examples/generated-clients.',
    'helper/containers/restarts.',
    'samples/other-languages.',
    'samples/servers.',
    'toolkit/image/image.',
    'toolkit/release/model.',
    'tools/evidence/every-byte.',
    'upgrade/filled.',
    'upgrade/from-6951a60.',
    'upgrade/from-b286ed7d.',
    // Static analysis, and the tests of our own tools.
    'docs-site.',
    'kit/',
    'kms/contracts/slither.',
    'lint-layers.',
    'tools/fuzz/coverage.',
    // Sweeps over many inputs or faults.
    'certs/azure/tdx-flips.',
    'certs/differential.',
    'certs/x509/memory-bounds.',
    'helper/volume/network/faults.',
    'kms/chain/aged-log.',
    'kms/telemetry/faults.',
    'toolkit/inspect/histories.',
    'toolkit/inspect/model.',
    'toolkit/release/team-deploys.',
    'tools/evidence/sections.',
    // A devnet, a server or a guest for one feature.
    'cluster/proxies.',
    'e2e/aws.',
    'e2e/filled.',
    'e2e/no-vcek.',
    'e2e/operator-alarms.',
    'e2e/operator-faults.',
    'e2e/rehearsal.',
    'e2e/release.',
    'e2e/remove.',
    'e2e/sim-interrupt.',
    'examples/examples.',
    'kms/commands/restore-removed.',
    'kms/telemetry/console.',
    'sdk/client/simulator.',
    'sdk/storage/s3.',
    'toolkit/cli/add-helper.',
    'toolkit/cli/go-programs.',
    'toolkit/image/own-podvm.',
    'toolkit/release/helm.',
  ],
  // Programs that `.ci/install-*` installs.
  system: [
    'boot/',
    'certs/debian-samples.',
    'cluster/',
    'e2e/inspect.',
    'examples/',
    'helper/containers/filter.',
    'helper/volume/mixing.',
    'kms/deploy/alerts.',
    'kms/deploy/chart.',
    'package.',
    'readme.',
    'policy/prepare/real-mounts.',
    'samples/',
    'sdk/runtimes/',
    'sdk/tls/acme.',
    'toolkit/image/',
  ],
  // A chain, a database or our own programs, which all come with `npm ci`.
  devnet: [
    'e2e/',
    'helper/quorum/read-chain.',
    'kms/chain/',
    'kms/commands/',
    'kms/contracts/registries.',
    'kms/deploy/',
    'kms/http/contract-owner.',
    'kms/membership/registration.',
    'kms/node.',
    'kms/releases/',
    'kms/store/postgres.',
    'kms/threads/',
    'sdk/chain/',
    'toolkit/cli/',
    'toolkit/release/chain.',
    'toolkit/release/init.',
    'toolkit/sim/',
    'upgrade/',
  ],
}

/** @returns The paths of all test files, below test/. */
export function listTestFiles(): string[] {
  const paths = readdirSync(new URL('.', import.meta.url), { recursive: true, encoding: 'utf8' })
  return paths.filter((path) => path.endsWith('.test.ts'))
}

export function tierOf(path: string): Tier {
  if (!path.includes('.long.')) return path.includes('.twin.') ? 'simulation' : 'unit'
  if (MAIN_SIMULATIONS.some((start) => path.startsWith(start))) return 'simulation'
  const listed = (['extended', 'system', 'devnet'] as const).find((tier) =>
    LONG_TESTS[tier].some((start) => path.startsWith(start)),
  )
  return listed ?? 'simulation'
}

const hasVariants = (path: string): boolean =>
  readFileSync(new URL(path, import.meta.url), 'utf8').includes("/kit/variants.ts'")

/** @returns The paths of the test files that these tiers run. */
export const selectTestFiles = (tiers: readonly Tier[]): string[] =>
  listTestFiles().filter(
    (path) => tiers.includes(tierOf(path)) || (tiers.includes('extended') && hasVariants(path)),
  )

/** @returns The tiers that this run includes: by default, all. */
export function selectedTiers(names = readEnvironment('EIGENX_TEE_TEST_TIERS')): readonly Tier[] {
  if (!names) return TIERS
  return names.split(',').map((name) => {
    const tier = TIERS.find((known) => known === name)
    if (tier === undefined) throw new Error(`no tier "${name}": choose from ${TIERS.join(', ')}`)
    return tier
  })
}
