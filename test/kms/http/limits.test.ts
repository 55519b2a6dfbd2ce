import { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { BoundedRequest } from '../../../kms/http/bounded-request.ts'
import { callerKey, createBodyReader, createProxies } from '../../../kms/http/limits.ts'
import { createRateLimiter, type RateLimiter } from '../../../kms/rate-limiter.ts'
import { isEigenxError } from '../../../sdk/errors.ts'

async function codeOf(work: Promise<unknown>): Promise<string> {
  try {
    await work
    return 'none'
  } catch (error) {
    return isEigenxError(error) ? error.code : 'foreign'
  }
}

describe('the rate limiter', () => {
  const ask = (allowance: RateLimiter, caller: string, nowMs: number, costMs = 1000) => {
    const waitMs = allowance.wait(caller, nowMs)
    if (waitMs === 0) allowance.take(caller, costMs, nowMs)
    return waitMs
  }

  it('allows each client a burst, and then the steady rate', () => {
    const allowance = createRateLimiter(3000, 100)
    const waits = [0, 0, 0, 0, 0, 500, 1000, 1000].map((nowMs) => ask(allowance, 'a', nowMs))
    expect(waits).toEqual([0, 0, 0, 0, 1000, 500, 0, 1000])
    expect(ask(allowance, 'b', 0)).toBe(0)
  })

  it('tracks a bounded number of clients; further ones share a budget until others are idle', () => {
    const allowance = createRateLimiter(3000, 2)
    for (const known of ['a', 'b']) ask(allowance, known, 0)
    for (let i = 0; i < 4; i++) expect(ask(allowance, `stranger-${i}`, 0)).toBe(0)
    expect(ask(allowance, 'stranger-99', 0)).toBe(1000)
    expect(ask(allowance, 'a', 0)).toBe(0)
    for (let i = 0; i < 2; i++) expect(ask(allowance, 'stranger-99', 5000)).toBe(0)
  })

  it('caps a client’s debt, and recovers when the clock is set back', () => {
    const allowance = createRateLimiter(1000, 10)
    for (let i = 0; i < 9; i++) allowance.take('a', 1000, 3_600_000)
    expect(ask(allowance, 'a', 3_600_000)).toBe(1000)
    expect(ask(allowance, 'a', 0)).toBe(0)
  })

  it('does not take a rounding error for a clock that was set back', () => {
    for (let perSecond = 1; perSecond <= 100; perSecond++) {
      const allowance = createRateLimiter(20_000 / perSecond, 10)
      allowance.take('a', 1e6, 1_800_000_000_000)
      expect(allowance.wait('a', 1_800_000_000_000)).toBeGreaterThan(0)
    }
  })
})

describe('concurrently read bodies', () => {
  const never = () => new Readable({ read: () => undefined })
  const sent = () => Readable.from([new Uint8Array(1)])

  it('make room for a new one by evicting from the client with the most', async () => {
    const read = createBodyReader(4)
    const slow = ['a', 'b', 'c', 'b'].map((caller) => codeOf(read(caller, never(), 10)))
    expect(await read('d', sent(), 10)).toHaveLength(1)
    expect(await slow[1]).toBe('OVERLOADED')
    void read('d', never(), 10)
    void read('d', never(), 10)
    expect(await slow[0]).toBe('OVERLOADED')
  })

  it('fail at the size limit, and when the connection closes', async () => {
    const read = createBodyReader(4)
    const sends = (count: number) =>
      Readable.from(Array.from({ length: count }, () => Buffer.of(1)))
    expect(await read('a', sends(10), 10)).toEqual(new Uint8Array(10).fill(1))
    expect(await codeOf(read('a', sends(11), 10))).toBe('INPUT_TOO_LARGE')
    const cut = never()
    const cutOff = read('a', cut, 10)
    cut.destroy()
    await expect(cutOff).rejects.toThrow('closed the connection')
  })
})

describe('the caller key', () => {
  it.each<[string | undefined, string | undefined, readonly string[], string]>([
    ['203.0.113.9', undefined, [], '203.0.113.9'],
    ['::ffff:203.0.113.9', undefined, [], '203.0.113.9'],
    ['2001:db8:1:2:3:4:5:6', undefined, [], '2001:db8:1:2::/64'],
    ['2001:db8:1:2:ffff::1', undefined, [], '2001:db8:1:2::/64'],
    ['2001:db8::1', undefined, [], '2001:db8:0:0::/64'],
    ['::1', undefined, [], '0:0:0:0::/64'],
    [undefined, undefined, [], 'unknown'],
    // Nobody is a proxy by default, so the header is the caller's own text.
    ['203.0.113.9', '10.0.0.1', [], '203.0.113.9'],
    ['10.0.0.2', '198.51.100.1', ['10.0.0.2'], '198.51.100.1'],
    ['10.0.0.2', '1.1.1.1, 198.51.100.1', ['10.0.0.2'], '198.51.100.1'],
    ['10.0.0.2', 'nonsense', ['10.0.0.2'], '10.0.0.2'],
    ['::ffff:10.0.0.2', '198.51.100.1', ['10.0.0.2'], '198.51.100.1'],
    ['10.0.0.2', '1.1.1.1, 198.51.100.1, 10.9.0.1', ['10.0.0.0/8'], '198.51.100.1'],
    ['10.0.0.2', '198.51.100.1:40000', ['10.0.0.2'], '198.51.100.1'],
    ['10.0.0.2', '198.51.100.1:1, 10.9.0.1:2', ['10.0.0.0/8'], '198.51.100.1'],
    ['10.0.0.2', '[2001:db8:1:2::1]:40000', ['10.0.0.2'], '2001:db8:1:2::/64'],
    ['10.0.0.2', '[2001:db8:1:2::1]', ['10.0.0.2'], '2001:db8:1:2::/64'],
    ['10.0.0.2', '2001:db8:1:2::1:40000', ['10.0.0.2'], '2001:db8:1:2::/64'],
    ['10.0.0.2', '[::ffff:198.51.100.1]:40000', ['10.0.0.2'], '198.51.100.1'],
    ['10.0.0.2', '1.1.1.1, unknown:40000', ['10.0.0.2'], '10.0.0.2'],
    ['fd00::2', '10.0.0.5', ['fd00::/8', '10.0.0.0/8'], '10.0.0.5'],
  ])('%s with X-Forwarded-For %s behind %s is %s', (remote, forwarded, proxies, expected) => {
    expect(callerKey(remote, forwarded, createProxies(proxies))).toBe(expected)
  })
})

it.each(['10.0.0.1/33', 'proxy.example', '10.0.0.0/8/8', '10.0.0.0/', ''])(
  'a proxy %j is refused at start',
  (range) => {
    expect(() => createProxies([range])).toThrow(
      expect.objectContaining({
        code: 'CONFIG_INVALID',
        details: { path: 'listen.trusted_proxies' },
      }),
    )
  },
)

// Not on a socket, because newer versions of Node join the chunks that arrive together.
describe('very many chunks', () => {
  const read = (count: number) =>
    createBodyReader(1)('a', Readable.from(Array(count).fill(Uint8Array.of(1))), 1_000_000)

  it('are refused by the body reader', async () => {
    expect(await read(8192)).toHaveLength(8192)
    await expect(read(8193)).rejects.toThrow('the body has more than 8192 chunks')
  })

  it('close the connection of a request that nobody reads', () => {
    const socket = new Socket()
    const request = new BoundedRequest(socket)
    for (let count = 0; count < 16_384; count++) request.push(Uint8Array.of(1))
    expect(socket.destroyed).toBe(false)
    request.push(Uint8Array.of(1))
    expect(socket.destroyed).toBe(true)
  })
})
