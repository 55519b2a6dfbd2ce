#!/usr/bin/env node
/**
 * The delegation manager: the trusted program between a tenant's gateway and the operators. It sees
 * the shared secret of every request that is not sealed, and signs responses with its app's wallet.
 * `contents.txt` lists every file and package in it.
 *
 * `delegation serve` is declared in `command.ts`, and starts in `run.ts`. A request passes through
 * these files:
 *
 * 1. `serve.ts` reads the pod's initdata and opens the port. `view.ts` follows the operators on chain.
 * 2. `app.ts` parses the gateway's request, which `api.ts` describes.
 * 3. `queue.ts` batches it with others, and `round.ts` sends the batch to every operator.
 * 4. `sessions.ts` attests this pod to each operator, and gets a session key.
 * 5. `partials.ts` decrypts and verifies one operator's response, and `round.ts` combines a threshold
 *    of partial results.
 * 6. `app.ts` encrypts the secret to the reader, and signs the response.
 * @module
 */
import { once } from 'node:events'
import { createCommandLine, openOutput, reportFailure } from '../../sdk/node/command-line.ts'
import { exitWith } from '../../sdk/node/exit.ts'
import { addServeCommand } from './command.ts'

const argv = process.argv.slice(2)
const output = openOutput()
const interrupted = (): Promise<unknown> =>
  Promise.race(['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal)))
const program = createCommandLine(output).description('The delegation manager of eigenx-tee.')
const delegation = program.command('delegation').description('threshold ECIES decryption')
addServeCommand(delegation, { ...output, interrupted })

try {
  await program.parseAsync(argv, { from: 'user' })
  exitWith(0, { isService: true })
} catch (error) {
  exitWith(reportFailure(error, argv, output), { isService: true })
}
