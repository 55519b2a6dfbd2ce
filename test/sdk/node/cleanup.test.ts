import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { createCleanup, withCleanup } from '../../../sdk/node/cleanup.ts'
import { exitWith } from '../../../sdk/node/exit.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

const hang = (): Promise<never> => new Promise(() => {})
const failWith = (message: string) => (): never => {
  throw new Error(message)
}

describe('a cleanup', () => {
  it('runs every closer once, in reverse order, and reports the first failure', async () => {
    const closed: string[] = []
    const cleanup = createCleanup(5000)
    cleanup.add(() => closed.push('store'))
    cleanup.add(async () => failWith('second')())
    cleanup.add(failWith('first'))
    cleanup.add(() => closed.push('port'))

    await expect(cleanup.run()).rejects.toThrow('first')
    cleanup.add(() => closed.push('late'))
    await expect(cleanup.run()).rejects.toThrow('first')
    expect(closed).toEqual(['port', 'store', 'late'])
    expect(vi.getTimerCount()).toBe(0)
  })

  it('abandons closers that hang past the deadline, and runs the others', async () => {
    const closeStore = vi.fn()
    const cleanup = createCleanup(5000)
    for (const closer of [closeStore, hang, hang]) cleanup.add(closer)
    const failure = cleanup.run().catch((error: unknown) => error)

    await vi.advanceTimersByTimeAsync(5999)
    expect(closeStore).not.toHaveBeenCalled()
    await vi.advanceTimersByTimeAsync(1)
    expect(closeStore).toHaveBeenCalledOnce()
    expect(await failure).toMatchObject({ code: 'TIMEOUT', details: { afterMs: 5000 } })
  })

  it.each([
    ['work', failWith('work')],
    ['closer', () => 'done'],
  ])('reports the error of the %s if that comes first', async (first, work) => {
    const result = withCleanup(5000, async (cleanup) => {
      cleanup.add(failWith('closer'))
      return work()
    })
    await expect(result).rejects.toThrow(first)
  })
})

it('exitWith ends a process that lingers, once its output is written', () => {
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never)
  const stdout = { writableLength: 1 }
  vi.spyOn(process, 'stdout', 'get').mockReturnValue(stdout as typeof process.stdout)
  exitWith(0)

  vi.advanceTimersByTime(60_000)
  expect(exit).not.toHaveBeenCalled()
  stdout.writableLength = 0
  vi.advanceTimersByTime(2000)
  expect(exit).toHaveBeenCalledOnce()
})

it('exitWith ends a service even if the reader of its log has stalled', () => {
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never)
  vi.spyOn(process, 'stderr', 'get').mockReturnValue(Object({ writableLength: 1 }))
  exitWith(0, { isService: true })

  vi.advanceTimersByTime(2000)
  expect(exit).toHaveBeenCalledOnce()
})
