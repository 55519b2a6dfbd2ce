/** How kubectl's text reaches the screen. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openKubectl } from '../../../../toolkit/release/rollout/kubectl.ts'
import { fold, quote, quoteLines } from '../../../../toolkit/release/rollout/quote.ts'

function installKubectl(script: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'kubectl-'))
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(folder, { recursive: true })
  })
  writeFileSync(join(folder, 'kubectl'), `#!/bin/sh\ncd ${folder}\n${script}`, { mode: 0o700 })
  vi.stubEnv('PATH', `${folder}:/usr/bin:/bin`)
  return folder
}

test('a login prompt is shown while kubectl waits, even without a line end', async () => {
  const folder = installKubectl(
    'printf "Enter ABCD-1234: " >&2; until [ -e signed-in ]; do sleep 0.05; done; echo done',
  )
  const { run } = await openKubectl('test', (text) => {
    if (text.includes('ABCD-1234')) writeFileSync(join(folder, 'signed-in'), '')
  })
  expect(await run(['apply'])).toMatchObject({ isOk: true, out: 'done\n' })
})

test('the warning of a call that succeeds is shown', async () => {
  installKubectl('echo "Warning: deprecated" >&2')
  const show = vi.fn()
  await (await openKubectl('test', show)).run(['apply'])
  expect(show.mock.calls).toEqual([['Warning: deprecated\n']])
})

test('every line of the cluster names its author, and has no control character', () => {
  expect(quoteLines('a\n\n\r\nWallet: b\rc\u001b[2J\u2028d')).toEqual([
    'kubectl: a',
    'kubectl: Wallet: b c\ufffd[2J d',
  ])
})

test('a long message keeps its start and its end', () => {
  expect(quote(`first ${'x'.repeat(9999)} last`)).toMatch(/^kubectl: first x{1018} … x{1019} last$/)
})

test.each(['.', '. ', '漢', '😀'])(
  'a terminal wraps no quote that is padded with %j',
  (padding) => {
    for (let count = 0; count < 100; count++) {
      const line = `  ${quote(`${padding.repeat(count)}Wallet: 0x11 (EVM), verified`)}`
      const rows = fold(line, 40).split('\n')
      for (const row of rows) {
        expect(row).toMatch(/^ {2}kubectl: /)
        expect(row.replace(/[^ -~]/gu, '..').length).toBeLessThanOrEqual(40)
      }
      expect(rows.join('').replace(/kubectl:| /g, '')).toBe(line.replace(/kubectl:| /g, ''))
    }
  },
)
