import { expect, onTestFinished, test } from 'vitest'
import { isRunning, namedProcesses, startChild } from './child.ts'

test('Ctrl-C of a worker ends its child, and that child’s children', async () => {
  const script = `
    import { startChild } from './test/kit/child.ts'
    const child = startChild('sh', ['-c', 'sleep 600 & echo process $$ process $!; wait'])
    await child.waitFor(/\\n/, 60_000)
    child.remove()
    console.log(child.output(), 'started')`
  const worker = startChild(process.execPath, ['--import=tsx', '--input-type=module', '-e', script])
  onTestFinished(worker.remove)
  await worker.waitFor(/started/, 100_000)
  const pids = namedProcesses(worker.output())
  expect(pids.filter(isRunning)).toHaveLength(2)
  worker.interrupt()
  await expect.poll(() => pids.filter(isRunning)).toEqual([])
})
