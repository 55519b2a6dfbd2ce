/** Looks up the app's ACME accounts, which a CAA record must name. `deploy` and `inspect` show them. @module */
import type { Client } from '../../sdk/index.ts'
import { type AcmeAccountOptions, getAcmeAccountUrl } from '../../sdk/tls.ts'
import { log, messageOf } from './log.ts'

export type Account = { generation: number; url: string }

/** Short, because `deploy` waits for the account. */
const FIRST_RETRY_MS = 5000
const MAX_RETRY_MS = 600_000

/** Fills the list in the background, so that a stored certificate is served while the CA is down. */
export async function findAccounts(eigenx: Client, ca: AcmeAccountOptions): Promise<Account[]> {
  const accounts: Account[] = []
  async function find(generation: number, retryMs = FIRST_RETRY_MS): Promise<void> {
    try {
      accounts.push({ generation, url: await getAcmeAccountUrl(eigenx.generation(generation), ca) })
    } catch (error) {
      log(`Key generation ${generation}: ${messageOf(error)}`)
      setTimeout(find, retryMs, generation, Math.min(2 * retryMs, MAX_RETRY_MS)).unref()
    }
  }
  const generations = await eigenx.getGenerations()
  const [active = 0] = generations
  // The account key of an older generation may have leaked.
  for (const generation of generations) if (generation >= active) void find(generation)
  return accounts
}
