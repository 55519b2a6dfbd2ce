/** Where commands look for the simulator without `--state`. @module */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readEnvironment } from '../../sdk/environment.ts'

/** That of `sim -- COMMAND`, unless the variable names a socket outside a state folder. */
export function defaultState(): string {
  const endpoint = readEnvironment('EIGENX_SIMULATOR_ENDPOINT')
  const folder = endpoint && dirname(endpoint)
  return folder && existsSync(join(folder, 'developer-key.hex')) ? folder : '.eigenx-sim'
}
