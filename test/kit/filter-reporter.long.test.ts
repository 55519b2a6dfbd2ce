import { expect, test } from 'vitest'
import { ROOT } from './child.ts'
import { run } from './installed.ts'

test('npm test fails for a filter that names only a file of another tier', async () => {
  const filters = ['test/tiers.test', 'epoch/reshare-crash']
  await expect(run('npm', ['test', '--', ...filters], ROOT)).rejects.toMatchObject({
    stderr: expect.stringContaining('no test file of this tier matches epoch/reshare-crash'),
  })
})
