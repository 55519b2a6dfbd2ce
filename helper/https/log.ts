/** The sidecar's lines in the team's log. They hold nothing that a visitor has sent. @module */
export type Log = (line: string) => void

const REPEAT_MS = 60_000

export const log: Log = (line) => void process.stderr.write(`${line}\n`)

export const messageOf = (error: unknown): string => Object(error).shortMessage ?? String(error)

/** Writes each line at most once a minute, so that visitors cannot fill the log. */
export function throttle(write: Log): Log {
  const recent = new Set<string>()
  return (line) => {
    if (recent.has(line)) return
    recent.add(line)
    setTimeout(() => recent.delete(line), REPEAT_MS).unref()
    write(line)
  }
}
