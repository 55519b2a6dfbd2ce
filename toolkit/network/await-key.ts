/** `init --wait`: waits for the DKG of a new network. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import type { Io } from '../io.ts'
import { type NetworkOptions, readNetwork } from './open.ts'
import { updateNetwork } from './update.ts'

/** On Ethereum, the registrations and the DKG take about 45 minutes to become final. */
const MAX_WAIT_MS = 2 * 3_600_000
const [FIRST_POLL_MS, LAST_POLL_MS] = [1_000, 30_000]

/**
 * Records the key as `network update` does, while the providers still have the DKG's event.
 * @throws EigenxError KEY_NOT_READY after the time limit
 */
export async function awaitKey(io: Io, { network, rpcUrl }: NetworkOptions): Promise<void> {
  if ((await readNetwork(io, network)).masterPublicKey !== undefined) return
  const start = io.now().getTime()
  for (let polls = 0; ; polls++) {
    try {
      await updateNetwork(io, { network, ...(rpcUrl && { rpcUrl }) })
      io.err(`The DKG has ended. ${network} now pins its master public key.`)
      return
    } catch (cause) {
      // Providers that fail at once are misconfigured. A later outage should not end the wait.
      const isOutage = polls > 0 && isEigenxError(cause, 'CHAIN_UNAVAILABLE')
      if (!isEigenxError(cause, 'KEY_NOT_READY') && !isOutage) throw cause
      if (io.now().getTime() - start > MAX_WAIT_MS)
        throw new EigenxError(
          'KEY_NOT_READY',
          'the DKG has not ended within two hours',
          {},
          { hint: HINT, cause },
        )
    }
    if (polls === 0) io.err(`Waiting for the DKG, about 45 minutes on Ethereum. ${HINT}`)
    await sleep(Math.min(LAST_POLL_MS, FIRST_POLL_MS + (io.now().getTime() - start) / 10))
  }
}

const HINT = '"eigenx-tee network status" shows which operators respond.'
