/** What `kms-client` and `kms-server` need of their process. @module */
import { isEigenxError } from '../../sdk/errors.ts'
import { printableLines } from '../../sdk/node/printable.ts'

export type Terminal = {
  /** One line. Bytes are a plaintext, which reaches a pipe or a file unchanged. */
  out: (...parts: readonly (string | Uint8Array)[]) => void
  err: (line: string) => void
}

/**
 * Takes the arguments out of the process list, where every user of the machine can read them: they
 * may hold keys and plaintexts.
 */
export function openTerminal(program: string): Terminal {
  process.title = program
  const { stdout, stderr } = process
  for (const stream of [stdout, stderr])
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') throw error
    })
  return {
    out: (...parts) => {
      const line = Buffer.concat([...parts, '\n'].map((part) => Buffer.from(part)))
      stdout.write(stdout.isTTY ? printableLines(line.toString()) : line)
    },
    err: (line) => void stderr.write(`${printableLines(line)}\n`),
  }
}

export function explainFailure(error: unknown): string {
  if (!isEigenxError(error))
    return `INTERNAL: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown failure'}`
  const refusals = isEigenxError(error, 'QUORUM_NOT_REACHED') ? error.details.refusals : []
  return [
    `${error.code}: ${error.shortMessage}`,
    ...refusals.map(({ operator, message }) => `  ${operator}: ${message}`),
    ...(error.hint === undefined ? [] : [`  ${error.hint}`]),
  ].join('\n')
}
