#!/usr/bin/env node
/**
 * The entry point of `eigenx-tee`, the full command line.
 * @module
 */
import { mkdir, readdir, realpath, stat } from 'node:fs/promises'
import { isatty } from 'node:tty'
import { openOutput } from '../../sdk/node/command-line.ts'
import { exitWith } from '../../sdk/node/exit.ts'
import {
  collectBounded,
  readFileBounded,
  rewriteFile,
  writePrivateFile,
} from '../../sdk/node/files.ts'
import { type Io, isUnlogged } from '../io.ts'
import { run } from './program.ts'

// biome-ignore lint/style/noProcessEnv: NO_COLOR, see https://no-color.org
const noColor = process.env.NO_COLOR !== undefined && process.env.NO_COLOR !== ''

async function ask(question: string): Promise<string | undefined> {
  const { createInterface } = await import('node:readline')
  const lines = createInterface({ input: process.stdin, output: process.stdout })
  // A Ctrl-D from before the question arrives as NUL, once readline has put the terminal into raw mode.
  const closeAtEnd = (key: string | undefined): void => {
    if (key === '\0') lines.close()
  }
  process.stdin.on('keypress', closeAtEnd)
  const answer = await new Promise<string | undefined>((resolve) => {
    lines.once('close', () => resolve(undefined)).question(question, resolve)
  })
  process.stdin.off('keypress', closeAtEnd)
  lines.close()
  if (answer === undefined) process.stdout.write('\n')
  return answer
}

const io: Io = {
  ...openOutput(),
  outLines: (lines) =>
    new Promise((resolve) => {
      const text = lines.length === 0 ? '' : `${lines.join('\n')}\n`
      process.stdout.write(text, (error) => resolve(!error))
    }),
  readFile: readFileBounded,
  listFolder: async (path) => ((await stat(path)).isDirectory() ? readdir(path) : undefined),
  stat: (path) =>
    Promise.all([realpath(path), stat(path)]).then(
      ([realPath, { mode, uid }]) => ({ realPath, mode, uid }),
      () => undefined,
    ),
  readStdin: (limit) => collectBounded(process.stdin, limit),
  // The output may be a decrypted secret, and the file may already exist with wider permissions.
  writeFile: writePrivateFile,
  rewriteFile,
  makeFolder: async (path) => void (await mkdir(path, { recursive: true })),
  withLock: async (path, work) => (await import('../lock.ts')).withLock(path, work),
  readImage: async (reference, options) =>
    (await import('../oci/image.ts')).readImage(reference, io.err, options),
  git: async (args) => (await import('./git.ts')).runGit(args),
  color: process.stdout.isTTY === true && !noColor,
  isTerminal: process.stdout.isTTY === true,
  // biome-ignore lint/style/noProcessEnv: a convention of CI services, and no setting of ours
  isUnlogged: isUnlogged(isatty, process.env),
  // A pseudo-terminal without a size reports 0.
  columns: process.stderr.columns || undefined,
  ...(isatty(0) && isatty(1) && { ask }),
  now: () => new Date(),
  interrupted: () =>
    new Promise((resolve) => {
      // SIGHUP: the terminal was closed.
      for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
        const listener = (): void => {
          resolve()
          // Not `once`: the lock library's listener kills the process if it finds itself alone.
          setImmediate(() => process.off(signal, listener))
        }
        process.on(signal, listener)
      }
    }),
}

const argv = process.argv.slice(2)
exitWith(await run(argv, io), { isService: argv[1] === 'serve' })
