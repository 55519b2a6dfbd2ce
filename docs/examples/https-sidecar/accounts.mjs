/** Looks up the app's ACME accounts, which a CAA record must name. `inspect` shows them. */
import { getAcmeAccountUrl } from 'eigenx-tee-sdk/tls'

const RETRY_MS = 600_000

/** Fills the list in the background, so that a stored certificate is served while the CA is down. */
export async function findAccounts(eigenx, ca) {
  const accounts = []
  async function find(generation) {
    try {
      accounts.push({ generation, url: await getAcmeAccountUrl(eigenx.generation(generation), ca) })
    } catch (error) {
      process.stderr.write(`Key generation ${generation}: ${error.message}\n`)
      setTimeout(find, RETRY_MS, generation).unref()
    }
  }
  const generations = await eigenx.getGenerations()
  // The account key of an older generation may have leaked.
  for (const generation of generations) if (generation >= generations[0]) void find(generation)
  return accounts
}
