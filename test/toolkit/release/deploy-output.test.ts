import { expect, test } from 'vitest'
import { stale, walletChange } from '../../../toolkit/chain/changes.ts'
import type { Io } from '../../../toolkit/io.ts'
import { deploy, readAppConfig } from '../../../toolkit/release/deploy/deploy.ts'
import { describePlan, jsonNameOf } from '../../../toolkit/release/publish/outcome-text.ts'
import type { Target } from '../../../toolkit/release/rollout/target.ts'
import { checkout, readerOf } from './kit.ts'

test.each([
  ['.env', {}, true],
  ['.env', { envFile: '.env' }, false],
  ['other.env', {}, false],
])('deploy beside %s with %j notes an unread .env: %s', async (file, flags, isNoted) => {
  const app = checkout({ [file]: 'TOKEN=example' })
  await app.run(`secrets import ${file}`)
  const said: string[] = []
  const io: Io = {
    ...readerOf(app.files),
    err: (line) => void said.push(line),
    now: () => new Date('2028-01-01'),
    readImage: async ({ digest = '' }) => ({ digest, config: {} }),
  }
  const target = { check: async () => ['stop here'] } as Partial<Target> as Target
  await deploy(io, await readAppConfig(io), target, { dryRun: true, ...flags })
  expect(said.join().includes('.env was not read')).toBe(isNoted)
})

test('JSON keeps the names that scripts compare', () => {
  const internal = ['final', 'ready', 'inactive', 'operators-unready', 'refused']
  expect(internal.map(jsonNameOf).join()).toBe('served,served,not-served,not-served,refused')
})

test('the plan asks only for the flags that are missing', () => {
  const changes = [stale('older'), walletChange('another')]
  expect(describePlan(changes)).toContain('(needs --allow-stale)')
  expect(describePlan(changes, { allowStale: true }).match(/\(.*\)/g)).toEqual([
    '(confirmed with --allow-stale)',
    '(needs --change-wallet)',
  ])
})
