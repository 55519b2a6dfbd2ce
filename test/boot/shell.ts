/** A shell in a guest, at the other end of a socket. @module */
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'

const END = '@@exit '

/** @returns Both output streams. @throws unless all commands succeed. */
export type Shell = (commands: string) => Promise<string>

export function shellOn(socket: Socket, fail: (problem: string) => Promise<never>): Shell {
  const shell = byLines(socket)
  return async (commands) => {
    shell.write(`(set -eu\n${commands}\n) </dev/null 2>&1; printf '\\n${END}%s\\n' $?`)
    const lines: string[] = []
    for (let line = await shell.read(); line !== `${END}0`; line = await shell.read()) {
      if (line === undefined || line.startsWith(END))
        return await fail(`${commands}\n${lines.join('\n')}\n${line ?? 'The guest has ended.'}`)
      lines.push(line)
    }
    return lines.join('\n').trim()
  }
}

export function byLines(socket: Socket) {
  const lines = createInterface({ input: socket }).on('error', () => undefined)
  const iterator = lines[Symbol.asyncIterator]()
  return {
    write: (line: string): boolean => socket.write(`${line}\n`),
    /** @returns `undefined` once the other end is gone. */
    read: (): Promise<string | undefined> =>
      iterator.next().then(
        ({ value }) => value,
        () => undefined,
      ),
  }
}
