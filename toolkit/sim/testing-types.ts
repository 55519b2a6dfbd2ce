/** The options and result of `createTestHelper`. @module */
import type { Client } from '../../sdk/client/client.ts'

export type TestHelperOptions = {
  /**
   * The values that `getSecret` returns. `MNEMONIC` imports a wallet, as in a release.
   * @default none
   */
  secrets?: Readonly<Record<string, string>> | undefined
  /** Each app id has its own keys, which are the same in every run. @default 0x7e577e57… */
  appId?: string | undefined
  /**
   * Also serve the API on this loopback port, as a guest does on 8010. 0 picks a free port.
   * @default none
   */
  port?: number | undefined
}

export type TestHelper = {
  /** A client that is connected to the helper. */
  client: Client
  /** The helper's Unix socket, for `createClient({ endpoint })` or EIGENX_SIMULATOR_ENDPOINT. */
  endpoint: string
  /** The URL of the loopback port, if `port` was given. */
  url: string | undefined
  stop(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}
