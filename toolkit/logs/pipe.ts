/** Decrypts logs no faster than their reader takes the output. @module */
import { createEntryParser, type Entry } from './entries.ts'
import { splitLines } from './input.ts'
import { createLogReader, type LogCounts } from './reader.ts'

const BATCH_CHARACTERS = 32 * 1024

export type LogOutput = {
  /** Resolves once the reader can take more; with `false` if it has closed the pipe, as `| head` does. */
  write: (lines: readonly string[]) => Promise<boolean>
  notice: (text: string) => void
  proof?: (hex: string) => Promise<void>
}

export async function pipeLogs(
  chunks: AsyncIterable<string> | Iterable<string>,
  identities: readonly string[],
  output: LogOutput,
): Promise<LogCounts> {
  const batch: string[] = []
  const proofs: string[] = []
  let characters = 0
  let written = Promise.resolve(true)
  const flush = (): Promise<boolean> => {
    characters = 0
    written = output.write(batch.splice(0))
    return written
  }
  const reader = createLogReader(identities, {
    proof: (hex) => void proofs.push(hex),
    line(text) {
      batch.push(text)
      characters += text.length + 1
    },
    notice(text) {
      // A notice refers to its place in the output.
      void flush()
      output.notice(text)
    },
  })
  const print = async (entries: readonly Entry[]): Promise<boolean> => {
    for (const entry of entries) {
      reader.add(entry)
      const proof = proofs.pop()
      if (proof !== undefined) await output.proof?.(proof)
      if (!(await (characters >= BATCH_CHARACTERS ? flush() : written))) return false
    }
    return flush()
  }
  const parser = createEntryParser()
  for await (const segments of splitLines(chunks, parser.isInJson))
    if (!(await print(segments.flatMap(parser.write)))) return reader.end()
  await print(parser.end())
  const counts = reader.end()
  await flush()
  return counts
}
