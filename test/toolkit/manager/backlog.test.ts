import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { createBacklogDrain } from '../../../toolkit/manager/backlog.ts'

test.each([
  [20, 20],
  [200, 128],
])('of %i waiting connections, %i are accepted before a round goes on', async (count, expected) => {
  const server = new EventEmitter()
  const drain = createBacklogDrain(server)
  let accepted = 0
  const accept = (): void => {
    server.emit('connection')
    if (++accepted < count) setImmediate(accept)
  }

  setImmediate(accept)
  await drain()

  expect(accepted).toBe(expected)
})
