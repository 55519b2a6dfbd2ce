/** How `kms serve` ends, with a stand-in for the operator. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { serveWith } from '../../../kms/commands/serve.ts'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import type { RunningOperator } from '../../../kms/node.ts'
import { OWN, SHARED } from '../config/policy-kit.ts'

const config = parseKmsConfig(`${OWN}${SHARED}[log]\nlevel = "error"\n`)
const listeners = new Map<unknown, () => void>()

beforeEach(() => {
  vi.useFakeTimers()
  const record = (event: unknown, listener: () => void): NodeJS.Process => {
    listeners.set(event, listener)
    return process
  }
  for (const method of ['on', 'once'] as const) vi.spyOn(process, method).mockImplementation(record)
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

const hang = (): Promise<never> => new Promise(() => {})

async function outcomeOf(start: () => Promise<Partial<RunningOperator>>): Promise<unknown> {
  const source = { file: undefined, load: async () => config }
  const serving = serveWith(source, start as () => Promise<RunningOperator>)
  const outcome = serving.then(
    () => 'stopped',
    (error: unknown) => error,
  )
  // The chart's grace period, less its wait before SIGTERM.
  await vi.advanceTimersByTimeAsync(25_000)
  expect(vi.getTimerCount()).toBe(0)
  return outcome
}

it.each([
  ['fails', () => Promise.reject(new Error('closing'))],
  ['hangs', hang],
])('kms serve reports the fatal error when stopping %s', async (_, stop) => {
  const fatal = new Error('the disk is full')
  expect(await outcomeOf(async () => ({ failed: Promise.resolve(fatal), stop }))).toBe(fatal)
})

it('SIGTERM during the start stops the operator once it has started', async () => {
  const stop = vi.fn(async () => {})
  const outcome = await outcomeOf(() => {
    listeners.get('SIGTERM')?.()
    return new Promise((resolve) => setTimeout(resolve, 3000, { failed: hang(), stop }))
  })
  expect(outcome).toBe('stopped')
  expect(stop).toHaveBeenCalledOnce()
})

it('SIGTERM ends a start that hangs', async () => {
  const outcome = await outcomeOf(() => {
    listeners.get('SIGTERM')?.()
    return hang()
  })
  expect(outcome).toMatchObject({ code: 'TIMEOUT' })
})
