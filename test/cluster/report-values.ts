/** A container's program: prints its variables, and the mnemonic or the error code that the SDK gives it. */
import { createClient } from '../../sdk/client/client.ts'

const sdk = await createClient({ retry: false })
  .getMnemonic()
  .catch((error) => error.code)
// biome-ignore lint/style/noProcessEnv: the test examines the container's environment
process.stdout.write(`${JSON.stringify({ sdk, env: process.env })}\n`)
