/** Connects the manager to its pod's helper and the network, and runs it until a signal. @module */
import { createHelperTransport } from '../../sdk/client/transport.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import type { Output } from '../../sdk/node/command-line.ts'
import { UsageError } from '../io.ts'
import { startManager } from './serve.ts'
import { parseTenant } from './tenant.ts'

export type ManagerIo = Output & { interrupted: () => Promise<unknown> }

export async function runManager(
  io: ManagerIo,
  names: readonly string[],
  port: number,
): Promise<void> {
  const tenants = names.map(parseTenant)
  if (new Set(tenants.map(({ chainId }) => chainId)).size < tenants.length)
    throw new UsageError(
      'a manager serves one tenant per chain, because gateways name only the chain',
    )
  const manager = await startManager({
    tenants,
    port,
    helper: createHelperTransport(undefined),
    exchange: requestBytes,
    log: io.err,
  })
  io.out(`Listening on port ${manager.port}. Answers are signed by ${manager.signer}.`)
  await io.interrupted()
  manager.stop()
}
