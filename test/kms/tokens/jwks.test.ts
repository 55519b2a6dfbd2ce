import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import {
  createJwksSource,
  type JwksSource,
  type JwksSourceOptions,
} from '../../../kms/tokens/jwks.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { NEVER_MS } from '../../kit/frozen-timers.ts'
import { type KeyServer, serveText, startKeyServer } from '../../kit/key-server.ts'
import { type IssuerKey, makeIssuerKey, makeJwks } from '../../kit/token-issuer.ts'

let first: IssuerKey
let second: IssuerKey
let server: KeyServer
let polls: string[]
let nowMs: number
let timeoutMs: number
const open: JwksSource[] = []

beforeAll(() => {
  first = makeIssuerKey('first')
  second = makeIssuerKey('second')
})
beforeEach(async () => {
  server = await startKeyServer()
  polls = []
  nowMs = 1_000_000
  timeoutMs = NEVER_MS
})
afterEach(async () => {
  for (const source of open.splice(0)) await source.stop()
  await server.stop()
})

function makeSource(changes: Partial<JwksSourceOptions> = {}): JwksSource {
  const source = createJwksSource({
    method: 'gcp',
    location: { url: server.url },
    refreshMs: 3_600_000,
    maxAgeMs: 86_400_000,
    get timeoutMs() {
      return timeoutMs
    },
    now: () => nowMs,
    onPoll: (result) => polls.push(result),
    ...changes,
  })
  open.push(source)
  return source
}

const kids = (source: JwksSource) => source.keys().map(({ kid }) => kid)
const codeOf = (source: JwksSource) => {
  try {
    source.keys()
    return 'keys'
  } catch (error) {
    return isEigenxError(error) ? error.code : 'other'
  }
}

describe('the keys of a token issuer', () => {
  it('are unavailable until the first successful poll', async () => {
    const source = makeSource()
    expect(codeOf(source)).toBe('METHOD_NOT_READY')
    expect(source.ageSeconds()).toBeUndefined()
    await source.refresh()
    expect(codeOf(source)).toBe('METHOD_NOT_READY')
    expect(polls).toEqual(['status'])
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    expect(kids(source)).toEqual(['first'])
  })

  it('follow a rotation, and a withdrawn key is gone at once', async () => {
    const source = makeSource()
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    server.respondWith(serveText(makeJwks(first, second)))
    await source.refresh()
    expect(kids(source)).toEqual(['first', 'second'])
    server.respondWith(serveText(makeJwks(second)))
    await source.refresh()
    expect(kids(source)).toEqual(['second'])
  })

  it.each([
    ['an error', serveText('no', 500), 'status'],
    ['an empty set', serveText('{"keys":[]}'), 'not-a-key-set'],
    ['a page', serveText('<html></html>'), 'not-a-key-set'],
    ['no content', serveText('', 204), 'status'],
    [
      'a set of symmetric keys',
      serveText('{"keys":[{"kty":"oct","k":"AA","kid":"first","alg":"RS256"}]}'),
      'not-a-key-set',
    ],
    ['a key given twice', serveText('{"keys":[],"keys":[]}'), 'not-a-key-set'],
  ])('are unchanged when the issuer responds with %s', async (_name, listener, result) => {
    const source = makeSource()
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    nowMs += 5000
    server.respondWith(listener)
    await source.refresh()
    expect(kids(source)).toEqual(['first'])
    expect(polls).toEqual(['loaded', result])
    expect(source.ageSeconds()).toBe(5)
  })

  it('are unchanged by an oversized response, with or without Content-Length', async () => {
    const source = makeSource()
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    server.respondWith((_request, response) => {
      response.writeHead(200, { 'content-length': '1000000000' })
      response.write('{')
    })
    timeoutMs = 1000
    await source.refresh()
    timeoutMs = NEVER_MS
    let sent = 0
    server.respondWith((_request, response) => {
      const chunk = Buffer.alloc(65_536, 32)
      const more = () => {
        while (!response.destroyed && sent < 50_000_000) {
          sent += chunk.length
          if (!response.write(chunk)) {
            response.once('drain', more)
            return
          }
        }
      }
      more()
    })
    await source.refresh()
    expect(sent).toBeLessThan(20_000_000)
    expect(kids(source)).toEqual(['first'])
    expect(polls).toEqual(['loaded', 'timeout', 'unreachable'])
  })

  it('are unchanged when the issuer hangs before or during its response', async () => {
    const source = makeSource()
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    timeoutMs = 200
    server.respondWith(() => undefined)
    await source.refresh()
    server.respondWith((_request, response) => void response.writeHead(200).write('{"keys":'))
    await source.refresh()
    expect(kids(source)).toEqual(['first'])
    expect(polls).toEqual(['loaded', 'timeout', 'timeout'])
  })

  it('are never fetched through a redirect', async () => {
    const other = await startKeyServer()
    try {
      other.respondWith(serveText(makeJwks(second)))
      for (const status of [301, 302, 303, 307, 308])
        for (const location of [other.url, 'file:///etc/passwd', 'http://127.0.0.1:1/']) {
          server.respondWith((_request, response) => response.writeHead(status, { location }).end())
          const source = makeSource()
          await source.refresh()
          expect(codeOf(source)).toBe('METHOD_NOT_READY')
        }
      expect(other.count()).toBe(0)
    } finally {
      await other.stop()
    }
  })

  it('are refused once they are too old, until the next successful poll', async () => {
    const source = makeSource({ maxAgeMs: 60_000 })
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    nowMs += 60_000
    expect(codeOf(source)).toBe('keys')
    nowMs += 1
    expect(codeOf(source)).toBe('METHOD_NOT_READY')
    expect(source.ageSeconds()).toBe(60)
    await source.refresh()
    expect(codeOf(source)).toBe('keys')
  })

  it('are polled early for an unknown key, at most once a minute', async () => {
    const source = makeSource()
    server.respondWith(serveText(makeJwks(first)))
    await source.refresh()
    for (let i = 0; i < 50; i++) source.missed()
    nowMs += 59_999
    source.missed()
    expect(server.count()).toBe(1)
    nowMs += 1
    for (let i = 0; i < 50; i++) source.missed()
    await source.refresh()
    expect(server.count()).toBe(2)
  })

  it('are polled once for concurrent refreshes', async () => {
    const source = makeSource()
    server.respondWith(serveText(makeJwks(first)))
    await Promise.all(Array.from({ length: 20 }, () => source.refresh()))
    expect(server.count()).toBe(1)
  })

  it('are polled in the background, and sooner after a failure', async () => {
    const source = makeSource({ retryMs: 20 })
    source.start()
    while (server.count() < 3) await new Promise((resolve) => setTimeout(resolve, 10))
    server.respondWith(serveText(makeJwks(first)))
    while (codeOf(source) !== 'keys') await new Promise((resolve) => setTimeout(resolve, 10))
    await source.stop()
    const count = server.count()
    await new Promise((resolve) => setTimeout(resolve, 100))
    expect(server.count()).toBe(count)
    await source.refresh()
    expect(server.count()).toBe(count)
  })

  it('abort their poll when the operator stops', async () => {
    server.respondWith(() => undefined)
    const source = makeSource()
    source.start()
    while (server.count() === 0) await new Promise((resolve) => setTimeout(resolve, 5))
    await source.stop()
    expect(polls).toEqual([])
  })

  it('can come from a file, whose changes they follow', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'jwks-'))
    try {
      const file = join(folder, 'keys.json')
      const source = makeSource({ location: { file } })
      await source.refresh()
      expect(polls).toEqual(['unreachable'])
      await writeFile(file, makeJwks(first))
      await source.refresh()
      expect(kids(source)).toEqual(['first'])
      await writeFile(`${file}.new`, makeJwks(second))
      await rename(`${file}.new`, file)
      await source.refresh()
      expect(kids(source)).toEqual(['second'])
      await writeFile(file, ' '.repeat(300_000))
      await source.refresh()
      expect(kids(source)).toEqual(['second'])
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
