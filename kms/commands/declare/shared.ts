/** Shared by the declarations of the `kms` commands. @module */
import { print } from '../../../sdk/node/terminal.ts'

export const CONFIG = ['--config <file>', 'operator.toml'] as const

/** Prints a handler's result if it is text. */
export async function show(result: Promise<unknown>): Promise<void> {
  const text = await result
  if (typeof text === 'string') print(text)
}
