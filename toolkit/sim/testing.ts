/**
 * `eigenx-tee/testing`: a helper for an app's tests, alone or in a pod of a whole devnet. Node only.
 * @module
 */

import { type Client, createClient } from '../../sdk/client/client.ts'
import type { PlatformRow } from '../../sdk/wire/platforms.ts'
import type { TestHelper, TestHelperOptions } from './testing-types.ts'

export type { TestHelper, TestHelperOptions }

/**
 * Starts the helper's real API in this process, without a chain or operators.
 *
 * **Everybody can derive a test helper's keys.** A test helper cannot attest, its key proofs verify
 * under no network's master public key, and `info()` reports the mark `test-helper`.
 *
 * @example
 * ```ts
 * const helper = await createTestHelper({ secrets: { DB_PASSWORD: 'example' } })
 * const mnemonic = await helper.client.getMnemonic() // the same in every run
 * await helper.stop()
 * ```
 * @throws EigenxError CONFIG_INVALID
 */
export async function createTestHelper(options: TestHelperOptions = {}): Promise<TestHelper> {
  const { startTestHelper } = await import('./test-helper.ts')
  return await startTestHelper(options)
}

export type SimulatorOptions = {
  /** The number of operators. A devnet with one operator starts fastest. @default 4 */
  operators?: number | undefined
  /** The simulated TEE: `snp` or `tdx` on bare metal, or a cloud such as `aws`. @default 'snp' */
  tee?: PlatformRow['shortName'] | undefined
  /** Use the registries of `network create`, not stand-ins for EigenLayer's. @default false */
  ownContracts?: boolean | undefined
  /**
   * Also serve the API on this loopback port, as a guest does on 8010. 0 picks a free port.
   * @default none
   */
  port?: number | undefined
  /** Aborts the simulator's start. Use `stop` to end a running simulator. @default none */
  signal?: AbortSignal | undefined
}

export type Simulator = {
  /** Connected to the pod's helper. */
  client: Client
  /** For `createClient({ endpoint })` or EIGENX_SIMULATOR_ENDPOINT. */
  endpoint: string
  /** The URL of the helper's loopback port, if `port` was given. */
  url?: string | undefined
  /** URLs of the operators. */
  operators: readonly string[]
  stop(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * Starts a devnet with one attested pod. That takes some seconds, so do it once for a test file.
 *
 * The operators, the chain and the attestation are real code in real processes. Only the hardware's
 * root of trust is simulated, and no production operator accepts that root.
 *
 * @example
 * ```ts
 * const simulator = await createSimulator()
 * const mnemonic = await simulator.client.getMnemonic()
 * await simulator.stop()
 * ```
 */
export async function createSimulator(options: SimulatorOptions = {}): Promise<Simulator> {
  const { startDevnet } = await import('./devnet.ts')
  const devnet = await startDevnet(options)
  try {
    const pod = await devnet.machine.boot({ initdata: devnet.app.initdata, port: options.port })
    const client = createClient({ endpoint: pod.socketPath })
    // The first response waits for attestation, so the caller gets a simulator that is ready.
    await client.info()
    return {
      client,
      endpoint: pod.socketPath,
      url: pod.url,
      operators: devnet.operators.map(({ url }) => url),
      stop: devnet.stop,
      [Symbol.asyncDispose]: devnet.stop,
    }
  } catch (error) {
    await devnet.stop().catch(() => undefined)
    throw error
  }
}
