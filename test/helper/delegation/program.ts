/** The manager as a process of its own, in a pod of a devnet. @module */
import type { Initdata } from '../../../policy/types.ts'
import { SIMULATOR_ENDPOINT } from '../../../sdk/client/endpoint.ts'
import type { Devnet } from '../../../toolkit/sim/devnet.ts'
import { type Program, startProgram } from '../../../toolkit/sim/program.ts'

/** Those of kms/deploy/Dockerfile. */
const NODE_FLAGS = ['--max-semi-space-size=2', '--v8-pool-size=1', '--no-concurrent-recompilation']

export type ManagerProgram = { url: string; program: Program }

/** @param args - The container's. */
export async function bootManager(
  { machine, cliPath }: Devnet,
  initdata: Initdata,
  args: readonly string[],
): Promise<ManagerProgram> {
  const { socketPath } = await machine.boot({ initdata })
  const program = startProgram({
    name: 'manager',
    command: process.execPath,
    args: [...NODE_FLAGS, cliPath, ...args, '--port', '0'],
    env: { [SIMULATOR_ENDPOINT]: socketPath },
  })

  const port = await program.waitFor((line) => /^Listening on port (\d+)/.exec(line)?.[1])
  return { url: `http://127.0.0.1:${port}`, program }
}
