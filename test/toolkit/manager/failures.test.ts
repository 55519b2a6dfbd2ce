/** What the manager does and logs when a session or a poll is late or fails. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { QuorumView } from '../../../helper/quorum/types.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { createFailureLog } from '../../../toolkit/manager/failure-log.ts'
import { createSessions, type SessionRequest } from '../../../toolkit/manager/sessions.ts'
import { pollView } from '../../../toolkit/manager/view.ts'

const OPERATOR = { address: `0x${'0a'.repeat(20)}`, url: 'http://127.0.0.1:9000' } as const
const EVIDENCE: SessionRequest = { body: new Uint8Array(), unwrap: (key) => key }

function sessionsWith(status: number, response: object) {
  const clock = { ms: 0 }
  const now = () => clock.ms
  const log = vi.fn()
  const attest = vi.fn(async () => EVIDENCE)
  const exchange = vi.fn(async () => ({ status, body: utf8ToBytes(JSON.stringify(response)) }))
  const sessions = createSessions({ exchange, attest, now, logFailure: createFailureLog(log, now) })
  return { clock, log, attest, exchange, open: () => sessions.of(OPERATOR) }
}

test('a refused session is logged once a minute, with the operator’s reason', async () => {
  const { clock, log, open } = sessionsWith(403, { code: 'APP_NOT_RUNNING', message: 'stopped' })

  for (const ms of [0, 59_999, 60_000]) {
    clock.ms = ms
    await expect(open()).rejects.toMatchObject({ code: 'PEER_UNAUTHENTICATED' })
  }

  const line = `the session with operator ${OPERATOR.address} failed: PEER_UNAUTHENTICATED: no session: stopped (APP_NOT_RUNNING)`
  expect(log.mock.calls.flat()).toEqual([line, line])
})

test('an operator that does not list the manager is logged', async () => {
  const { log, open } = sessionsWith(403, { code: 'METHOD_DISABLED' })

  expect(await open()).toBeUndefined()
  expect(log).toHaveBeenCalledWith(expect.stringContaining('check managers in its operator.toml'))
})

test('reads use a session while it is being renewed, but not once it has expired', async () => {
  const response = { expires: 600, key: '0x01' }
  const { clock, attest, exchange, open } = sessionsWith(200, response)
  const first = await open()
  let deliver = (_: SessionRequest): void => undefined
  attest.mockReturnValue(
    new Promise((resolve) => {
      deliver = resolve
    }),
  )

  clock.ms = 540_000
  expect(await open()).toBe(first)
  expect(attest).toHaveBeenCalledTimes(2)

  clock.ms = 600_000
  const renewed = open()
  Object.assign(response, { expires: 1200, key: '0x02' })
  deliver(EVIDENCE)
  expect((await renewed)?.key).toEqual(Uint8Array.of(2))
  expect(exchange).toHaveBeenCalledTimes(2)
})

test('a failed poll is reported, and the last good view stays in use', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const failure = new Error('unreachable')
  const good = {
    operators: [],
    tables: [{ version: 7 }],
    attestationTime: 7,
  } as unknown as QuorumView
  const read = vi
    .fn()
    .mockRejectedValueOnce(failure)
    .mockResolvedValueOnce(good)
    .mockRejectedValue(failure)
  const onFailure = vi.fn()
  const polling = new AbortController()

  const view = pollView(read, onFailure, polling.signal)
  await expect(view()).rejects.toBe(failure)
  await vi.advanceTimersByTimeAsync(40_000)
  polling.abort()

  expect((await view()).table.version).toBe(7)
  expect(onFailure.mock.calls).toEqual([[failure], [failure]])
  expect(vi.getTimerCount()).toBe(0)
})

test('a library’s error message stays out of the log', () => {
  const log = vi.fn()
  createFailureLog(log, () => 0)('a read', new Error('http://127.0.0.1/api-key'))
  expect(log.mock.calls).toEqual([['a read failed: unexpected failure']])
})
