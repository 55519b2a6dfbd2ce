/**
 * The helper: the trusted program in the pod, which obtains the app key and serves what is derived
 * from it. `contents.txt` lists every file and package in it.
 *
 * `helper serve` is declared in `commands.ts`. A key request passes through these files:
 *
 * 1. `socket/serve.ts` reads the configuration from the pod's initdata, and opens the app's socket.
 * 2. `identity/cache.ts` retries until it has the app key. Each attempt is `identity/obtain.ts`.
 * 3. `quorum/read-chain.ts` reads the operators and the master public key from the chain, or
 *    `quorum/bootstrap.ts` gets them from bootstrap URLs.
 * 4. `identity/identity.ts` gets attestation evidence that binds a new RSA key, and builds the
 *    request.
 * 5. `quorum/round.ts` sends it to the operators, whose side starts in `kms/main.ts`.
 * 6. `quorum/response.ts` decrypts and checks each partial key. `quorum/round.ts` combines a
 *    threshold of them into the app key, and verifies that against the master public key.
 * 7. `keys/keyring.ts` derives keys from the app key, and `socket/app.ts` serves them to the app.
 * @module
 */
import { Command } from '@commander-js/extra-typings'
import { isEigenxError } from '../sdk/errors.ts'
import { VERSION } from '../sdk/version.ts'
import { registerHelperCommands } from './commands.ts'

const program = new Command('helper').version(VERSION)
registerHelperCommands(program)
try {
  await program.parseAsync(['helper', ...process.argv.slice(2)], { from: 'user' })
} catch (error) {
  if (!isEigenxError(error)) throw error
  process.stderr.write(`${error.code}: ${error.shortMessage}\n`)
  if (error.hint !== undefined) process.stderr.write(`  ${error.hint}\n`)
  process.exitCode = 1
}
