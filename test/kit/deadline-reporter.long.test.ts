import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { TestCase, TestModule, Vitest } from 'vitest/node'
import { isRunning } from './child.ts'
import { DeadlineReporter } from './deadline-reporter.ts'
import { freezeTimers } from './frozen-timers.ts'

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))
const RECORD_PID = `(await import('node:fs')).writeFileSync('pid', String(process.pid))`

async function runVitest(source: string, limitMs: number) {
  const cwd = await mkdtemp(join(tmpdir(), 'eigenx-tee-deadline-'))
  onTestFinished(() => rm(cwd, { recursive: true, force: true }))
  await writeFile(join(cwd, 'a.test.mjs'), `${RECORD_PID}\n${source}`)
  await writeFile(
    join(cwd, 'vitest.config.mts'),
    `import { DeadlineReporter } from ${JSON.stringify(pathOf('deadline-reporter.ts'))}
    export default { test: { globals: true, reporters: ['default', new DeadlineReporter(${limitMs})] } }`,
  )
  const args = [pathOf('../../node_modules/vitest/vitest.mjs'), 'run']
  const result = await new Promise<{ code: unknown; text: string }>((resolve) =>
    execFile(process.execPath, args, { cwd }, (error, out, err) =>
      resolve({ code: error?.code ?? 0, text: out + err }),
    ),
  )
  return { ...result, worker: Number(await readFile(join(cwd, 'pid'), 'utf8')) }
}

test.for([
  [
    'a blocked thread',
    `test('stuck', () => { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0) })`,
  ],
  ['an import that never ends', 'await new Promise(() => {})'],
] as const)('%s fails the run, is named, and leaves no worker', async ([, source]) => {
  const { code, text, worker } = await runVitest(source, 5000)
  expect(text).toContain('a.test.mjs made no progress for 5 s')
  expect(code).toBe(1)
  await expect.poll(() => isRunning(worker), { timeout: 20_000 }).toBe(false)
})

test('a file that ends passes, and the run does not wait for its deadline', async () => {
  expect((await runVitest(`test('quick', () => expect(1).toBe(1))`, 600_000)).code).toBe(0)
})

/** A reporter with a deadline of one second, and one queued file. */
function queueFile() {
  freezeTimers()
  const catchError = vi.fn()
  const reporter = new DeadlineReporter(1000)
  const module = { id: 'a', relativeModuleId: 'a' } as TestModule
  reporter.onInit({ state: { catchError }, cancelCurrentRun: vi.fn() } as unknown as Vitest)
  reporter.onTestModuleQueued(module)
  return { reporter, module, catchError }
}

test('each finished test resets the deadline of its file', () => {
  const { reporter, module, catchError } = queueFile()
  for (const fullName of ['first', 'second', 'third']) {
    vi.advanceTimersByTime(999)
    reporter.onTestCaseResult({ module, fullName } as TestCase)
  }
  expect(catchError).not.toHaveBeenCalled()
  vi.advanceTimersByTime(1000)
  expect(String(catchError.mock.lastCall)).toContain('Last reported test: third')
})

test('a result that arrives after the end of its file starts no deadline', () => {
  const { reporter, module, catchError } = queueFile()
  reporter.onTestModuleEnd(module)
  reporter.onTestCaseResult({ module, fullName: 'late' } as TestCase)
  vi.advanceTimersByTime(2000)
  expect(catchError).not.toHaveBeenCalled()
})
