#!/usr/bin/env node
/**
 * The operator's program: the `kms` commands and nothing else. It is the trusted program that holds
 * a key share, and `contents.txt` lists every file and package in it.
 *
 * `kms serve` starts in `commands/serve.ts`, and `node.ts` connects the parts. A key request
 * (`POST /secrets`) then passes through these files:
 *
 * 1. `http/guard.ts` limits the request's size and duration, and sheds load.
 * 2. `http/secrets.ts` parses it. Under load, `threads/threads.ts` runs steps 2 to 5 in worker threads.
 * 3. `authorize/decide.ts` runs the checks in order. The first one that fails refuses the request.
 * 4. `authorize/pod.ts` verifies the attestation evidence, and that it binds the pod's initdata and
 *    the RSA key in the request.
 * 5. `authorize/chain.ts` reads the app's release from the chain, and `authorize/release.ts` checks
 *    the pod's agent policy against that release.
 * 6. `epoch/key-versions.ts` signs the app id with this operator's share. That signature is the
 *    partial key, which `authorize/decide.ts` encrypts to the pod's RSA key.
 * 7. `audit/audit-log.ts` records the decision, and `http/secrets.ts` sends the response.
 *
 * The share comes from the DKG and the reshares that `epoch/driver.ts` runs.
 * @module
 */
import { createCommandLine, openOutput, reportFailure } from '../sdk/node/command-line.ts'
import { help } from '../sdk/node/commands.ts'
import { exitWith } from '../sdk/node/exit.ts'
import { registerKmsCommands } from './commands/kms.ts'
import { addDeprecatedKmsCommands } from './deprecated/commands.ts'

const OTHER_COMMANDS =
  'The operator’s image has only the "kms" commands. For the others, install the package eigenx-tee, or build the image with "docker build --target cli -f kms/deploy/Dockerfile ."'

const argv = process.argv.slice(2)
const isService = argv[1] === 'serve'
const output = openOutput()
const program = createCommandLine(output)
  .description('An operator of the eigenx-tee threshold KMS.')
  .addHelpText('after', help(OTHER_COMMANDS))
registerKmsCommands(program)
addDeprecatedKmsCommands(program, output)
// Last, because subcommands inherit this setting when they are declared.
program.showHelpAfterError(OTHER_COMMANDS)

try {
  await program.parseAsync(argv, { from: 'user' })
  exitWith(0, { isService })
} catch (error) {
  exitWith(reportFailure(error, argv, output), { isService })
}
