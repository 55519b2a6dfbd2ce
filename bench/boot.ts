/**
 * Boot to mnemonic of the guest's helper bundle with a pinned master public key, by the age and size of the
 * operator set. Provider, operators and Attestation Agent are stand-ins. The provider and each operator have a TLS
 * origin of their own.
 *
 * The stand-ins sign no receipts. Round trips are those that the helper waits for in turn,
 * including the handshakes of TCP and TLS, but not DNS.
 * @module
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bundleGuest } from '../scripts/bundle.ts'
import { createClient } from '../sdk/client/client.ts'
import { createCleanup } from '../sdk/node/cleanup.ts'
import { initdataToml } from '../test/helper/kit.ts'
import { createAgedLog, EPOCHS_A_YEAR } from '../test/kit/aged-log.ts'
import { type PodNetwork, startPodNetwork } from '../test/kit/pod-network.ts'
import { startProgram } from '../toolkit/sim/program.ts'
import { BUDGETS } from './budgets.ts'
import { type DistantTls, startDistantTls } from './distant-tls.ts'
import { GUEST_NODE_COMMAND } from './helper-memory.ts'
import type { Row } from './row.ts'
import { fixedKey } from './start.ts'
import { measurePairs, median } from './statistics.ts'

const ROUND_TRIP_MS = 80
const BOOTSTRAP_SERVERS = 4
/** Many, because the search for an RSA key takes a random time. */
const BOOTS = 21
const PAIRS = 7

type BootSetup = { bundle: string; folder: string; tls: DistantTls }
type Boot = { seconds: number; connections: number; roundTrips: number }
type Networks = Record<'young' | 'old' | 'large', PodNetwork>

export async function bootRows(): Promise<Row[]> {
  const cleanup = createCleanup()
  const tls = await startDistantTls(ROUND_TRIP_MS, cleanup)
  const start = async (n: number, epoch: number): Promise<PodNetwork> => {
    const network = await startPodNetwork(createAgedLog({ n }), epoch, tls.expose)
    cleanup.add(network.stop)
    return network
  }
  try {
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-boot-'))
    cleanup.add(() => rm(folder, { recursive: true, force: true }))
    const setup = { bundle: join(folder, 'helper.mjs'), folder, tls }
    await writeFile(join(folder, 'ca.pem'), tls.ca)
    await bundleGuest(setup.bundle)
    const networks = {
      young: await start(4, 0),
      old: await start(4, 5 * EPOCHS_A_YEAR),
      large: await start(64, 5 * EPOCHS_A_YEAR),
    }
    return [
      ...(await measure(setup, networks, 'bootstrap_urls')),
      ...(await measure(setup, networks, 'rpc_urls')),
    ]
  } finally {
    await cleanup.run()
  }
}

async function measure(
  setup: BootSetup,
  networks: Networks,
  mode: 'bootstrap_urls' | 'rpc_urls',
): Promise<Row[]> {
  const usesRpc = mode === 'rpc_urls'
  const bootIn = ({ reset, toml, view }: PodNetwork, flags: readonly string[]): Promise<Boot> => {
    const servers = view.operators.slice(0, BOOTSTRAP_SERVERS).map(({ url }) => url)
    reset()
    return boot(setup, toml(usesRpc ? undefined : servers), flags)
  }

  const boots: Boot[] = []
  while (boots.length < BOOTS) boots.push(await bootIn(networks.young, []))
  const medianOf = (field: keyof Boot): number => median(boots.map((result) => result[field]))

  // The random time of the search for an RSA key would hide a ratio.
  const withFixedKey = ['--import', fixedKey()]
  const timeIn = (network: PodNetwork) => async (): Promise<number> =>
    (await bootIn(network, withFixedKey)).seconds
  const byAge = await measurePairs(PAIRS, timeIn(networks.old), timeIn(networks.young))
  const bySize = await measurePairs(PAIRS, timeIn(networks.large), timeIn(networks.old))

  const { rpcMethods } = networks.large.seen
  const rows: Row[] = [
    {
      name: 'n=4 on day one',
      value: medianOf('seconds'),
      unit: 's',
      note: `TLS, ${ROUND_TRIP_MS} ms a round trip, median of ${BOOTS}`,
    },
    {
      name: 'n=4, round trips in turn',
      value: medianOf('roundTrips'),
      unit: 'round trips',
      budget: usesRpc ? BUDGETS.bootRoundTripsWithProvider : BUDGETS.bootRoundTrips,
    },
    { name: 'n=4, connections', value: medianOf('connections'), unit: 'connections' },
    {
      name: 'five years against day one',
      ...byAge,
      unit: 'times',
      budget: BUDGETS.bootTimesDayOne,
    },
    { name: 'n=64 against n=4', ...bySize, unit: 'times', budget: BUDGETS.bootTimesSmallSet },
    {
      name: 'RPC calls, n=64 at five years',
      value: rpcMethods.length,
      unit: 'calls',
      budget: usesRpc ? BUDGETS.bootRpcCallsWithProvider : BUDGETS.bootRpcCalls,
    },
  ]
  return rows.map((row) => ({ ...row, name: `boot to mnemonic with ${mode}: ${row.name}` }))
}

/** From the start of the process to the mnemonic. */
async function boot(
  { bundle, folder, tls }: BootSetup,
  toml: string,
  flags: readonly string[],
): Promise<Boot> {
  const [initdata, socket] = [join(folder, 'initdata'), join(folder, 'socket')]
  await writeFile(initdata, initdataToml(toml))
  const startedMs = performance.now()
  const args = [
    ...GUEST_NODE_COMMAND,
    ...flags,
    bundle,
    'serve',
    '--initdata',
    initdata,
    '--socket',
    socket,
  ]
  const env = { NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem') }
  const helper = startProgram({ name: 'helper', command: 'env', args, env })
  try {
    await helper.waitFor((line) => line.includes('"socket"') || undefined, 30_000)
    await createClient({ endpoint: socket }).getMnemonic()
    return { seconds: (performance.now() - startedMs) / 1000, ...tls.takeCounts() }
  } finally {
    await helper.stop()
  }
}
