import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { readOperator } from '../../../kms/commands/read-operator.ts'

type Answer = [status: number, retryAfter?: string | undefined, body?: string]

/** The operator gives these answers in turn, and 200 afterwards. */
async function read(...answers: Answer[]) {
  let asked = 0
  const server = createServer((_, response) => {
    const [status = 200, retryAfter, body] = answers[asked++] ?? []
    response
      .writeHead(status, retryAfter === undefined ? {} : { 'retry-after': retryAfter })
      .end(body)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { status } = await readOperator({ url, timeoutMs: 30_000, maxBytes: 64, peer: 'It' })
  return { status, asked }
}

it('waits out rate limits and overload', async () => {
  expect(await read([429, '0'], [503, '0'])).toEqual({ status: 200, asked: 3 })
})

it.each([undefined, 'soon', '-5', '9'.repeat(400)])(
  'treats a 503 without a valid Retry-After as "not ready" (%#)',
  async (retryAfter) => {
    expect(await read([503, retryAfter])).toEqual({ status: 503, asked: 1 })
  },
)

it.each<[string, Answer[]]>([
  ['longer than its timeout', [[429, '3600']]],
  ['that outlasts four attempts', Array(4).fill([429, '0'])],
])('fails with a rate-limit error for a limit %s', async (_, answers) => {
  await expect(read(...answers)).rejects.toThrow(/rate limiting or overloaded \(status 429\)/)
})

it('refuses an oversized response', async () => {
  await expect(read([200, undefined, 'x'.repeat(65)])).rejects.toMatchObject({
    code: 'INPUT_TOO_LARGE',
  })
})
