/** Admission control: request ids, rate limits, concurrency limits and deadlines. */
import { Readable } from 'node:stream'
import { describe, expect, it, vi } from 'vitest'
import { APP, makeBody } from '../kit.ts'
import { honestChain, makeWorld, PROBLEM, post, type World } from '../world.ts'
import { expectPlain } from './plain.ts'

/** What the HTTP server tells the app about the TCP peer, and what the peer sends. */
const connectionFrom = (remoteAddress: string, body = '') => ({
  incoming: Object.assign(Readable.from([Buffer.from(body)]), {
    complete: true,
    socket: { remoteAddress },
  }),
})

describe('request ids and limits', () => {
  it('adopts a well-formed request id and replaces any other', async () => {
    const world = await makeWorld()
    const echo = async (id: string) =>
      (await world.app.request('/pubkey', { headers: { 'x-request-id': id } })).headers.get(
        'x-request-id',
      )
    expect(await echo('abc-123_X.9')).toBe('abc-123_X.9')
    for (const bad of ['short', 'a'.repeat(65), 'with space in it', '<script>alert(1)</script>'])
      expect(await echo(bad)).toMatch(/^[0-9a-f-]{36}$/)
  })

  it('responds with Go’s 429 and Retry-After above the rate limit, which counts wrong methods too', async () => {
    const world = await makeWorld({ toml: '[limits]\nsecrets = { per_second = 1, burst = 2 }' })
    for (let i = 0; i < 3; i++) expect((await world.app.request('/secrets')).status).toBe(405)
    const answer = await post(world, '/secrets', '{}')
    expect(Number(answer.headers.get('retry-after'))).toBeGreaterThan(0)
    await expectPlain(answer, 429, 'too many requests')
  })

  it('admits the view and the key request of 250 pods behind one address by default', async () => {
    const world = await makeWorld({ toml: '[limits]' })
    for (let pod = 0; pod < 250; pod++) {
      expect((await world.app.request('/v2/view')).status).not.toBe(429)
      expect((await post(world, '/secrets', '{}')).status).toBe(400)
    }
  })

  it('responds with Go’s 503 while all slots are taken, and then serves again', async () => {
    let release = () => {}
    const blocked = new Promise<void>((resolve) => {
      release = resolve
    })
    const requireFresh = vi.fn(() => blocked)
    const world = await makeWorld({
      toml: '[limits]\nsecrets = { concurrent = 1 }',
      chain: { requireFresh },
    })
    const body = await makeBody(world.authority, { rsa: world.rsa })
    const first = post(world, '/secrets', body)
    await expect.poll(() => requireFresh).toHaveBeenCalled()
    const busy = await post(world, '/secrets', body)
    expect(busy.headers.get('eigenx-ticket')).toMatch(/^1\.[\w-]{43}$/)
    await expectPlain(busy, 503, 'service unavailable')
    release()
    expect((await first).status).toBe(200)
    expect((await post(world, '/secrets', body)).status).toBe(200)
  })

  it('keeps slots for others when one client has used its quota', async () => {
    let atWork = 0
    let release = () => {}
    const blocked = new Promise<void>((resolve) => {
      release = resolve
    })
    const world = await makeWorld({
      toml: '[limits]\nsecrets = { concurrent = 5 }\n[listen]\ntrusted_proxies = ["10.0.0.1"]',
      chain: {
        requireFresh: () => {
          atWork++
          return blocked
        },
      },
    })
    const body = JSON.stringify(await makeBody(world.authority, { rsa: world.rsa }))
    const postFrom = (caller: string) =>
      Promise.resolve(
        world.app.request(
          '/secrets',
          { method: 'POST', body, headers: { 'x-forwarded-for': caller } },
          connectionFrom('10.0.0.1', body),
        ),
      )
    const held = [1, 2, 3, 4].map(() => postFrom('198.51.100.1'))
    await expect.poll(() => atWork).toBe(4)
    await expectPlain(await postFrom('198.51.100.1'), 503, 'service unavailable')
    const other = postFrom('198.51.100.2')
    release()
    expect((await other).status).toBe(200)
    for (const answer of held) expect((await answer).status).toBe(200)
  })

  it('keeps slots for other apps when one app has used its quota from many addresses', async () => {
    let atWork = 0
    let release = () => {}
    const blocked = new Promise<void>((resolve) => {
      release = resolve
    })
    const { decideApp } = honestChain()
    const world = await makeWorld({
      toml: '[limits]\nsecrets = { concurrent = 10 }\n[listen]\ntrusted_proxies = ["10.0.0.1"]',
      chain: {
        requireFresh: () => {
          atWork++
          return blocked
        },
        decideApp: () => decideApp(APP),
      },
    })
    const other = `0x${'99'.repeat(20)}`
    const [mine, theirs] = await Promise.all(
      [APP, other].map(async (appId) =>
        JSON.stringify(await makeBody(world.authority, { rsa: world.rsa, appId })),
      ),
    )
    let callers = 0
    const ask = async (body = '') => {
      const headers = { 'x-forwarded-for': `198.51.100.${++callers}` }
      const request = { method: 'POST', body, headers }
      return (await world.app.request('/secrets', request, connectionFrom('10.0.0.1', body))).status
    }
    const held = [theirs, ...Array.from({ length: 8 }, () => mine)].map(ask)
    await expect.poll(() => atWork).toBe(9)
    expect(await ask(mine)).toBe(503)
    const next = ask(theirs)
    await expect.poll(() => atWork).toBe(10)
    release()
    await Promise.all([next, ...held])
  })

  it('warns once of a proxy that is not listed, and never of one that is', async () => {
    const ask = async (world: World, peer: string) => {
      const headers = { 'x-forwarded-for': '198.51.100.1' }
      await world.app.request('/pubkey', { headers }, connectionFrom(peer))
    }
    const count = (world: World) => world.log().split('"event":"forwarded-not-believed"').length - 1
    const world = await makeWorld({ toml: '[listen]\ntrusted_proxies = ["10.0.0.1"]' })
    await ask(world, '10.0.0.1')
    await world.app.request('/pubkey')
    expect(count(world)).toBe(0)
    for (const peer of ['10.0.0.2', '10.0.0.3']) await ask(world, peer)
    await world.app.request('/health/ready', { headers: { 'x-forwarded-for': '198.51.100.1' } })
    expect(count(world)).toBe(1)
    expect(world.log()).toContain('"peer":"10.0.0.2"')
  })

  it.each<[string, string, string | undefined, string | undefined]>([
    ['https://kms.example', '10.0.0.1', '198.51.100.1:4711', undefined],
    ['https://kms.example', '10.0.0.1', '10.0.0.1', undefined],
    ['https://kms.example', '10.0.0.2', '198.51.100.1', 'is not in listen.trusted_proxies'],
    [
      'https://kms.example',
      '10.0.0.1',
      '198.51.100.1, 203.0.113.1',
      'is not in listen.trusted_proxies',
    ],
    ['https://kms.example', '10.0.0.1', 'unknown', 'does not pass on their addresses'],
    ['https://kms.example', '10.0.0.1', undefined, 'does not pass on their addresses'],
    ['https://kms.example', '10.0.0.2', undefined, 'unless the proxy connects from'],
    ['http://127.0.0.1:9000', '10.0.0.1', undefined, 'does not pass on their addresses'],
    ['http://127.0.0.1:9000', '10.0.0.2', undefined, undefined],
    ['http://127.0.0.1:8000', '10.0.0.1', undefined, undefined],
  ])(
    'the report of %s for %s with X-Forwarded-For %s warns: %s',
    async (url, peer, forwarded, warning) => {
      const world = await makeWorld({
        toml: `[listen]\nport = 8000\npublic_url = "${url}"\ntrusted_proxies = ["10.0.0.1"]`,
      })
      const headers = forwarded === undefined ? {} : { 'x-forwarded-for': forwarded }
      const response = await world.app.request('/health/ready', { headers }, connectionFrom(peer))
      const { proxy } = Object(await response.json())
      expect(proxy?.summary).toEqual(warning && expect.stringContaining(warning))
    },
  )

  it('times out when the chain hangs', async () => {
    const world = await makeWorld({
      toml: '[limits]\nrequest_timeout_ms = 100',
      chain: { decideApp: () => new Promise(() => undefined) },
    })
    const body = await makeBody(world.authority, { rsa: world.rsa })
    await expectPlain(await post(world, '/secrets', body), 503, 'service unavailable')
  })

  it('responds to an unexpected error with a constant message', async () => {
    const world = await makeWorld({
      chain: { decideApp: () => Promise.reject(new Error('secret detail http://rpc.example/key')) },
    })
    const body = await makeBody(world.authority, { rsa: world.rsa })
    const answer = await post(world, '/secrets', body, PROBLEM)
    const text = await answer.text()
    expect(answer.status).toBe(500)
    expect(text).not.toMatch(/secret detail|rpc\.example/)
    expect(world.log()).not.toMatch(/secret detail|rpc\.example/)
  })
})
