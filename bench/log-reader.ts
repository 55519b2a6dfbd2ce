/** The built command `logs`: the CPU time of a line, and its memory behind a reader that waits. @module */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { type Recipient, readRecipient } from '../helper/logs/age.ts'
import { encryptLine } from '../helper/logs/line.ts'
import { MAX_LOG_RECIPIENTS } from '../policy/container-guard.ts'
import { bundleCli } from '../scripts/bundle.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'
import { startConverter } from './units.ts'

const TEXT = `${'a line of the log '.repeat(5)}\n`
const LINES = 2000
const EXPORT_BYTES = 400e6
const PAUSE_MS = 3000
/** Makes the command report its own CPU time and peak memory. */
export const PROBE = `process.on('exit', () => {
  const fs = require('node:fs')
  const kib = /VmHWM:\\s+(\\d+)/.exec(fs.readFileSync('/proc/self/status', 'utf8'))[1]
  const { user, system } = process.cpuUsage()
  fs.writeFileSync('usage.json', JSON.stringify({ seconds: (user + system) / 1e6, mib: kib / 1024 }))
})`

type Usage = { seconds: number; mib: number }

export async function logReaderRows(): Promise<Row[]> {
  const folder = mkdtempSync(join(tmpdir(), 'log-reader-'))
  try {
    await bundleCli(join(folder, 'cli'))
    writeFileSync(join(folder, 'package.json'), '{"type":"module"}')
    writeFileSync(join(folder, 'probe.cjs'), PROBE)
    const keys = await Promise.all(
      Array.from({ length: MAX_LOG_RECIPIENTS }, generateX25519Identity),
    )
    const recipients = (await Promise.all(keys.map(identityToRecipient))).map(readRecipient)
    for (const [at, key] of keys.entries()) writeFileSync(join(folder, `${at + 1}.key`), key)
    return [
      ...(await speedRows(folder, recipients)),
      await memoryRow(folder, recipients.slice(0, 1)),
    ]
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function* encrypt(count: number, text: string, recipients: Recipient[]): Generator<string> {
  const bytes = Buffer.from(text)
  for (let at = 0; at < count; at++)
    yield encryptLine({ stream: 'a'.repeat(16), offset: at * bytes.length, bytes }, recipients)
}

async function speedRows(folder: string, recipients: Recipient[]): Promise<Row[]> {
  const text = TEXT.repeat(10)
  const lines = [...encrypt(LINES, text, recipients)].join('')
  const startUp = await runLogs(folder, 1, encrypt(1, text, recipients), text.length)
  const rows: Row[] = []
  for (const position of [1, recipients.length]) {
    const toUnits = startConverter()
    const { seconds } = await runLogs(folder, position, [lines], LINES * text.length)
    const value = toUnits(seconds - startUp.seconds) / LINES
    rows.push({
      name: `logs, one encrypted line for recipient ${position} of ${recipients.length}`,
      value,
      unit: 'units',
      budget: BUDGETS.logLineUnits,
    })
  }
  return rows
}

async function memoryRow(folder: string, recipients: Recipient[]): Promise<Row> {
  const text = TEXT.repeat(110)
  const count = Math.ceil(EXPORT_BYTES / ((text.length * 4) / 3))
  function* asJson(): Generator<string> {
    yield '['
    for (const log of encrypt(count, text, recipients)) yield `${JSON.stringify({ log })},`
    yield '{}]'
  }
  const { mib } = await runLogs(folder, 1, asJson(), count * text.length, PAUSE_MS)
  const note = 'one line of JSON, and a reader that first waits'
  return {
    name: 'logs, peak memory for 400 MB',
    value: mib,
    unit: 'MiB',
    budget: BUDGETS.logsMib,
    note,
  }
}

async function runLogs(
  folder: string,
  key: number,
  input: Iterable<string>,
  expectedBytes: number,
  pauseMs = 0,
): Promise<Usage> {
  const command = ['--require', './probe.cjs', 'cli/main.js', 'logs', '--key', `${key}.key`]
  const child = spawn(process.execPath, command, {
    cwd: folder,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  let bytes = 0
  const read = async (): Promise<void> => {
    await sleep(pauseMs)
    for await (const chunk of child.stdout) bytes += chunk.length
  }
  const [[code]] = await Promise.all([once(child, 'close'), pipeline(input, child.stdin), read()])
  if (code !== 0 || bytes !== expectedBytes)
    throw new Error(`logs printed ${bytes} of ${expectedBytes} bytes, with exit code ${code}`)
  return JSON.parse(readFileSync(join(folder, 'usage.json'), 'utf8'))
}
