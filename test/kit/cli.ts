/** The command line without a process: files in a map, output in lists. @module */

import { collectBounded } from '../../sdk/node/files.ts'
import { run } from '../../toolkit/cli/program.ts'
import type { ExitCode, Io } from '../../toolkit/io.ts'
import { readImage } from '../../toolkit/oci/image.ts'

export type CliResult = {
  code: ExitCode
  /** What was written to standard output, one string per line. */
  out: string[]
  err: string[]
  files: Map<string, string | Uint8Array>
}

export async function runCli(
  argv: readonly string[],
  files: Readonly<Record<string, string | Uint8Array>> = {},
  world: {
    now?: Date
    stdin?: Uint8Array
    readOnly?: boolean
    noRegistry?: boolean
    isTerminal?: boolean
    columns?: number
  } = {},
): Promise<CliResult> {
  const result: Omit<CliResult, 'code'> = { out: [], err: [], files: new Map() }
  const requireWritable = () => {
    if (world.readOnly) throw Object.assign(new Error('permission denied'), { code: 'EACCES' })
  }
  const io: Io = {
    out: (text) => void result.out.push(text),
    err: (text) => void result.err.push(text),
    readFile: async (path, limit) => {
      const content = files[path]
      if (content === undefined) throw Object.assign(new Error('no such file'), { code: 'ENOENT' })
      const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : content
      return collectBounded(streamOf(bytes), limit)
    },
    listFolder: async (path) => {
      const names = Object.keys(files)
        .filter((name) => name.startsWith(`${path}/`))
        .map((name) => name.slice(path.length + 1))
      if (names.length > 0) return names
      if (files[path] !== undefined) return undefined
      throw Object.assign(new Error('no such file'), { code: 'ENOENT' })
    },
    readStdin: (limit) => collectBounded(streamOf(world.stdin ?? new Uint8Array()), limit),
    writeFile: async (path, content) => {
      requireWritable()
      result.files.set(path, content)
    },
    rewriteFile: async (path, content) => {
      if (files[path] === undefined && !result.files.has(path))
        throw Object.assign(new Error('no such file'), { code: 'ENOENT' })
      await io.writeFile(path, content)
    },
    makeFolder: async () => requireWritable(),
    withLock: (_path, work) => work(),
    readImage: async (reference, options) => {
      const { domain, digest = `sha256:${'ee'.repeat(32)}` } = reference
      // A plan compares with the registry that a test has started.
      if (options && domain?.startsWith('127.0.0.1:'))
        return readImage(reference, undefined, options)
      return world.noRegistry === true ? undefined : { digest, config: {} }
    },
    color: false,
    isTerminal: world.isTerminal === true,
    columns: world.columns,
    now: () => world.now ?? new Date('2026-06-01T00:00:00Z'),
    interrupted: () => new Promise(() => {}),
  }
  return { code: await run(argv, io), ...result }
}

async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes
}
