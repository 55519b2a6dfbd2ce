/**
 * What an epoch costs without its waiting: genesis and reshare of whole operator sets in one
 * process, over a simulated network and chain, with the CPU time of all operators together, the
 * bytes that each sends, and the gas of the one entry on a real EVM.
 */
import { encodeFunctionData } from 'viem'
import { toHex } from '../sdk/bytes.ts'
import { epochLogAbi } from '../sdk/chain/abi/epoch-log.ts'
import type { Address } from '../sdk/chain/types.ts'
import { startMcl } from '../sdk/crypto/mcl.ts'
import { messageKind } from '../sdk/protocol/codec.ts'
import { encodeCertifiedBody } from '../sdk/protocol/output.ts'
import type { CertifiedOutput, Domain } from '../sdk/protocol/types.ts'
import { bootAll, createWorld, keyServiceOf, turn, type World } from '../test/kms/epoch/kit.ts'
import { startAnvil } from '../toolkit/sim/anvil.ts'
import { deployDevnet } from '../toolkit/sim/contracts/deploy.ts'
import { callAnvil } from '../toolkit/sim/devnet.ts'
import { median } from './devnet.ts'
import { measureMember } from './member.ts'
import { measureUnit, type Row } from './row.ts'

const RUNS = 5
/** By operators: units of processor time of all of them together. */
const SIZES = [
  { n: 4, genesis: 500, reshare: 450 },
  { n: 7, genesis: 1500 },
]
const LARGE = 30
/** Seconds between two epochs on mainnet, and how much of them one operator may be busy. */
export const MAINNET_SECONDS = 600
const MAX_PERCENT = 5
const DEALING_BYTES_AT_30 = 5120
const MAX_TURNS = 2000

export async function epochRows(): Promise<Row[]> {
  // Operators compute with it.
  await startMcl()
  // The first run pays for compiling.
  await measure(2)
  const anvil = await startAnvil()
  try {
    const { epochLog } = await deployDevnet({ rpcUrl: anvil.url })
    const gasOf = (output: CertifiedOutput) => estimateGas(anvil.url, epochLog, output)
    const rows: Row[] = []
    for (const { n, genesis, reshare } of SIZES) {
      const first = await measure(n)
      const runs = [first]
      // One tells the bytes, and a budget is held against the median of several.
      while (reshare !== undefined && runs.length < RUNS) runs.push(await measure(n))
      const geneses = runs.map(({ genesisUnits }) => genesisUnits)
      while (geneses.length < RUNS) geneses.push((await makeKey(n)).genesisUnits)
      const reshareUnits = median(runs.map((run) => run.reshareUnits))
      const row = { unit: 'units', note: `median of ${RUNS}; no HTTP, no disk` }
      rows.push(
        {
          ...row,
          name: `genesis, n = ${n}: all operators together`,
          value: median(geneses),
          budget: genesis,
        },
        {
          ...(reshare === undefined ? { unit: 'units' } : { ...row, budget: reshare }),
          name: `reshare, n = ${n}: all operators together`,
          value: reshareUnits,
        },
        ...memberRows(n, { ...first, units: reshareUnits / n }, await gasOf(first.output)),
      )
    }
    const member = await measureMember(LARGE)
    return [...rows, ...memberRows(LARGE, member, await gasOf(member.output))]
  } finally {
    await anvil.stop()
  }
}

/** What a reshare costs one of its operators. */
function memberRows(
  n: number,
  {
    units,
    bytes,
    dealingBytes,
  }: Omit<Awaited<ReturnType<typeof measureMember>>, 'output' | 'seconds'>,
  gas: number,
): Row[] {
  return [
    {
      name: `reshare, n = ${n}: one operator, of mainnet's ${MAINNET_SECONDS} s`,
      value: (100 * units * measureUnit()) / MAINNET_SECONDS,
      unit: '%',
      budget: MAX_PERCENT,
    },
    { name: `reshare, n = ${n}: sent per operator`, value: bytes / 1024, unit: 'KiB' },
    {
      name: `reshare, n = ${n}: one dealing`,
      value: dealingBytes,
      unit: 'bytes',
      ...(n === LARGE ? { budget: DEALING_BYTES_AT_30 } : {}),
    },
    { name: `reshare, n = ${n}: gas of its one transaction`, value: gas, unit: 'gas' },
  ]
}

async function makeKey(n: number, domain?: Domain) {
  const options = { reshareSeconds: 2 }
  const world = createWorld({ seed: n, n, options, ...(domain && { domain }) })
  world.isBenchmark = true
  await bootAll(world)
  return { world, genesisUnits: await unitsUntil(world, 0) }
}

/** @param domain - Another key than the apps'. */
export async function measure(n: number, domain?: Domain) {
  const { world, genesisUnits } = await makeKey(n, domain)
  const sent = { bytes: 0, dealing: 0 }
  for (const sim of world.nodes)
    sim.tamper = (message) => {
      sent.bytes += message.length
      if (messageKind(message) === 'dealing') sent.dealing = message.length
      return message
    }
  const reshareUnits = await unitsUntil(world, 1)
  const [first] = world.nodes
  const output = first === undefined ? undefined : keyServiceOf(world, first).activeOutput()
  if (output === undefined) throw new Error('the reshare left no output')
  return { genesisUnits, reshareUnits, bytes: sent.bytes / n, dealingBytes: sent.dealing, output }
}

async function unitsUntil(world: World, epoch: number): Promise<number> {
  const before = measureUnit()
  const { user, system } = process.cpuUsage()
  const isDone = () =>
    world.nodes.every((sim) => (keyServiceOf(world, sim).active()?.epoch ?? -1) >= epoch)
  for (let i = 0; i < MAX_TURNS && !isDone(); i++) await turn(world)
  if (!isDone()) throw new Error(`epoch ${epoch} did not finish`)
  const spent = process.cpuUsage({ user, system })
  return (2 * (spent.user + spent.system)) / 1e6 / (before + measureUnit())
}

async function estimateGas(
  rpcUrl: string,
  epochLog: Address,
  { output, hash, ...rest }: CertifiedOutput,
): Promise<number> {
  const body = toHex(encodeCertifiedBody({ output, ...rest }))
  const data = encodeFunctionData({
    abi: epochLogAbi,
    functionName: 'post',
    args: [hash, BigInt(output.epoch), output.prev, hash, body],
  })
  const [gas] = await callAnvil(rpcUrl, [['eth_estimateGas', [{ to: epochLog, data }]]])
  return Number(gas)
}
