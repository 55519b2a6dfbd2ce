/** Sends transactions with the account of the command line, or hands them to another wallet. @module */
import { type ChainStep, executeSteps, isPending, printSteps } from '../../kms/chain/steps.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import type { Io } from '../io.ts'
import type { AppChain, Sender } from './app-chain.ts'

/** The transactions for the Safe Transaction Builder. */
export type Unsigned = { status: 'unsigned'; batch: unknown }

export type Work = {
  steps: readonly ChainStep[]
  /** Recomputes the steps from the current state of the chain. */
  replan: () => Promise<readonly ChainStep[]>
  /** What to check if a transaction fails. */
  hint: (sender: Address) => string
}

/** @returns The transactions instead, if another wallet has to send them. */
export async function sendSteps(
  io: Io,
  providers: AppChain['providers'],
  { sender, account }: Sender,
  { steps, replan, hint }: Work,
): Promise<Unsigned | undefined> {
  if (account === undefined) {
    const json: string[] = []
    const wallet = { chainId: providers.chainId, address: sender }
    printSteps(steps, wallet, steps.some(isPending) ? (text) => json.push(text) : io.out)
    return json.length === 0 ? undefined : { status: 'unsigned', batch: JSON.parse(json.join('')) }
  }
  await executeSteps({ ...providers, account }, { steps, replan, print: io.out }).catch(
    (cause: unknown) => {
      if (!isEigenxError(cause, 'CHAIN_WRITE_FAILED')) throw cause
      throw new EigenxError(cause.code, cause.shortMessage, cause.details, {
        hint: hint(sender),
        cause,
      })
    },
  )
  return undefined
}
