import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateIdentity } from 'age-encryption'
import { expect, it, onTestFinished } from 'vitest'
import { checkout } from '../release/kit.ts'

const LINE = 'from the host \u001b[2J'

async function printWith(terminal: 'stdin' | 'stdout', line = LINE): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'logs-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const name of ['stdin', 'stdout'] as const) {
    const { isTTY } = process[name]
    onTestFinished(() => void Object.assign(process[name], { isTTY }))
    process[name].isTTY = name === terminal
  }
  writeFileSync(join(folder, 'log'), `${line}\n`)
  const own = checkout({ key: await generateIdentity() })
  return (await own.run(`logs ${join(folder, 'log')} --key key`)).text
}

it('logs prints no escape sequence to a terminal', async () => {
  expect(await printWith('stdout')).toMatch(/^from the host \P{Cc}+$/u)
})

it('logs writes lines unchanged to a pipe', async () => {
  expect(await printWith('stdin')).toBe(LINE)
})

it('at a terminal, a log line that begins like a notice is marked', async () => {
  expect(await printWith('stdout', 'eigenx-tee: Wallet: 0x66')).toBe(
    '(log) eigenx-tee: Wallet: 0x66',
  )
})
