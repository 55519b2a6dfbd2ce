/**
 * Transactions that make the chain what somebody wants it to be. Each is left out when that is so
 * already, so a command can be run again after a break anywhere.
 * @module
 */
import { keccak256, stringToHex } from 'viem'
import type { Hex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { createPoster, type PosterConfig, type Transaction } from './poster.ts'

export type Step = {
  name: string
  /** What it makes true, for a person. */
  text: string
  /** Absent when that is so already. */
  transaction?: Transaction & { /** `Contract.function` */ call: string }
}

type Print = (text: string) => void

export function isOpen(step: Step): boolean {
  return step.transaction !== undefined
}

/**
 * For a wallet whose key is not here: the transactions as a file that the Transaction Builder of
 * Safe imports, and from which other wallets take `to` and `data`.
 */
export function printSteps(
  steps: readonly Step[],
  wallet: { chainId: number; address: Address },
  print: Print,
): void {
  const open = steps.filter(isOpen)
  if (open.length === 0) for (const { text } of steps) print(`done  ${text}`)
  else print(JSON.stringify(batchOf(open, wallet), null, 2))
}

function batchOf(steps: readonly Step[], wallet: { chainId: number; address: Address }) {
  const batch = {
    version: '1.0',
    chainId: String(wallet.chainId),
    createdAt: 0,
    meta: {
      name: steps.map(({ transaction }) => transaction?.call).join(', '),
      description: steps.map(({ text }) => text).join('; '),
      createdFromSafeAddress: wallet.address,
    },
    transactions: steps.map(({ transaction }) => ({
      to: transaction?.to,
      value: String(transaction?.value ?? 0n),
      data: transaction?.data,
    })),
  }
  return { ...batch, meta: { ...batch.meta, checksum: checksumOf(batch) } }
}

/** Without it the builder tells the owners that somebody has changed the file. */
export function checksumOf(batch: { meta: object }): Hex {
  return keccak256(stringToHex(canonical({ ...batch, meta: { ...batch.meta, name: null } })))
}

function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  const names = JSON.stringify(entries.map(([name]) => name))
  return `{${names}${entries.map(([, item]) => `${canonical(item)},`).join('')}}`
}

/**
 * One transaction after the other: each needs the one before in a block.
 * @param work.replan - The steps as the chain asks for them by then.
 */
export async function carryOut(
  config: PosterConfig,
  work: { steps: readonly Step[]; replan: () => Promise<readonly Step[]>; print: Print },
): Promise<void> {
  const poster = createPoster(config)
  try {
    for (const { name, text, transaction } of work.steps) {
      if (transaction !== undefined)
        try {
          await poster.send(transaction, transaction.call)
        } catch (error) {
          // Somebody else, or an earlier try whose receipt was not seen, may have done it.
          const steps = await work.replan()
          if (steps.some((step) => step.name === name && isOpen(step))) throw error
        }
      work.print(`${transaction === undefined ? 'done' : 'sent'}  ${text}`)
    }
  } finally {
    poster.close()
  }
}
