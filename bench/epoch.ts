/**
 * What an epoch costs without its waiting: genesis and reshare of whole operator sets in one
 * process, over a simulated network and chain, with the CPU time of all operators together, the
 * bytes that each sends, and the gas of the one entry on a real EVM.
 */
import { encodeFunctionData } from 'viem'
import { toHex } from '../sdk/bytes.ts'
import { epochLogAbi } from '../sdk/chain/abi/epoch-log.ts'
import type { Address } from '../sdk/chain/types.ts'
import { messageKind } from '../sdk/protocol/codec.ts'
import { encodeCertifiedBody } from '../sdk/protocol/output.ts'
import type { CertifiedOutput, Domain } from '../sdk/protocol/types.ts'
import * as ownKit from '../test/kms/epoch/kit.ts'
import { startAnvil } from '../toolkit/sim/anvil.ts'
import { deployDevnet } from '../toolkit/sim/contracts/deploy.ts'
import { callAnvil } from '../toolkit/sim/devnet.ts'
import { BUDGETS } from './budgets.ts'
import { ownCpuSeconds } from './cpu.ts'
import { measureMember } from './member.ts'
import type { Row } from './row.ts'
import { median } from './statistics.ts'
import { type Cost, startMeter } from './units.ts'

const RUNS = 5
const SIZES = [4, 7]
const LARGE = 30
/** Seconds between two epochs with the mainnet defaults, including the veto window and the activation delay. */
export const MAINNET_SECONDS = 2220
const MAX_TURNS = 2000

export async function epochRows(): Promise<Row[]> {
  // The first run pays for compiling.
  await measure(2)
  const anvil = await startAnvil()
  try {
    const { epochLog } = await deployDevnet({ rpcUrl: anvil.url })
    const gasOf = (output: CertifiedOutput) => estimateGas(anvil.url, epochLog, output)
    const rows: Row[] = []
    for (const n of SIZES) {
      const first = await measure(n)
      const runs = [first]
      while (runs.length < RUNS) runs.push(await measure(n))

      for (const phase of ['genesis', 'reshare'] as const)
        rows.push({
          name: `${phase}, n = ${n}: all operators together`,
          value: median(runs.map((run) => run[phase].units)),
          unit: 'units',
          note: `median of ${RUNS}; no HTTP, no disk`,
        })
      const seconds = median(runs.map(({ reshare }) => reshare.seconds)) / n
      rows.push(...memberRows(n, { ...first, seconds }, await gasOf(first.output)))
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
  { seconds, bytes, dealingBytes }: Omit<Awaited<ReturnType<typeof measureMember>>, 'output'>,
  gas: number,
): Row[] {
  return [
    {
      name: `reshare, n = ${n}: one operator, of mainnet's ${MAINNET_SECONDS} s`,
      value: (100 * seconds) / MAINNET_SECONDS,
      unit: '%',
      budget: BUDGETS.reshareCpuPercent,
    },
    { name: `reshare, n = ${n}: sent per operator`, value: bytes / 1024, unit: 'KiB' },
    {
      name: `reshare, n = ${n}: one dealing`,
      value: dealingBytes,
      unit: 'bytes',
    },
    { name: `reshare, n = ${n}: gas of its one transaction`, value: gas, unit: 'gas' },
  ]
}

/** `domain`: another key than the apps'. `kit`: the operators of another checkout. */
type Variant = { domain?: Domain | undefined; kit?: typeof ownKit }

export async function measure(n: number, { domain, kit = ownKit }: Variant = {}) {
  const options = { reshareSeconds: 2 }
  const world = kit.createWorld({ seed: n, n, options, ...(domain && { domain }) })
  world.isBenchmark = true
  await kit.bootAll(world)
  const genesis = await runUntil(kit, world, 0)

  const sent = { bytes: 0, dealing: 0 }
  for (const sim of world.nodes)
    sim.tamper = (message) => {
      sent.bytes += message.length
      if (messageKind(message) === 'dealing') sent.dealing = message.length
      return message
    }
  const reshare = await runUntil(kit, world, 1)

  const [first] = world.nodes
  const output = first === undefined ? undefined : kit.keyServiceOf(world, first).activeOutput()
  if (output === undefined) throw new Error('the reshare left no output')
  return { genesis, reshare, bytes: sent.bytes / n, dealingBytes: sent.dealing, output }
}

async function runUntil(kit: typeof ownKit, world: ownKit.World, epoch: number): Promise<Cost> {
  const isDone = () =>
    world.nodes.every((sim) => (kit.keyServiceOf(world, sim).active()?.epoch ?? -1) >= epoch)

  const meter = startMeter(ownCpuSeconds)
  for (let i = 0; i < MAX_TURNS && !isDone(); i++) await meter.count(() => kit.turn(world))
  if (!isDone()) throw new Error(`epoch ${epoch} did not finish`)
  return meter.total()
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
