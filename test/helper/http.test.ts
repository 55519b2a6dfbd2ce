import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createAppServer, json } from '../../helper/http.ts'

const handled: string[] = []
const server = createAppServer({
  maxBodyBytes: 8,
  handle: async ({ method, path, query, body }) => {
    handled.push(path)
    return json({ method, path, query: [...query], body }, body === undefined ? 413 : 200)
  },
})
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'))
afterAll(() => new Promise((resolve) => server.close(resolve)))

const open = () => connect((server.address() as AddressInfo).port, '127.0.0.1')
const head = (line: string, ...fields: string[]) =>
  [`${line} HTTP/1.1`, 'host: a', ...fields, '', ''].join('\r\n')
const CLOSE = 'connection: close'
const CHUNKED = 'transfer-encoding: chunked'

/** Everything that the server sends until it closes the connection. */
async function exchange(text: string): Promise<string> {
  const socket = open()
  socket.write(text)
  return Buffer.concat(await socket.toArray()).toString()
}
const bodyOf = (response: string) => JSON.parse(response.split('\r\n\r\n')[1] ?? '')

test.each([
  ['/a/../b', '/b'],
  ['//host/b', '//host/b'],
  ['http://other/b', '/b'],
  ['/caf%C3%A9%20x', '/café x'],
  ['/a%2Fb%2541', '/a%2Fb%2541'],
  ['/%ff', '/%ff'],
])('the target %s has the path %s', async (target, path) => {
  expect(bodyOf(await exchange(head(`GET ${target}?a=1+2`, CLOSE)))).toEqual({
    method: 'GET',
    path,
    query: [['a', '1 2']],
    body: '',
  })
})

test('a target that is no URL gets 400', async () => {
  expect(await exchange(head('OPTIONS *', CLOSE))).toMatch(/^HTTP\/1.1 400 /)
})

test('HEAD gets the header of GET, and no body', async () => {
  const withoutDate = async (line: string) =>
    (await exchange(head(line, CLOSE))).replace(/Date: .*/, '')
  const [header] = (await withoutDate('GET /')).split('{')
  expect(await withoutDate('HEAD /')).toBe(header)
})

test('a body at the limit arrives whole, without its byte order mark', async () => {
  const response = await exchange(`${head('POST /', 'content-length: 8', CLOSE)}\ufeffaé{}`)
  expect(bodyOf(response).body).toBe('aé{}')
})

test('a chunked body above the limit is refused, and the connection stays usable', async () => {
  const large = `${head('POST /', CHUNKED)}5\r\n12345\r\n4\r\n6789\r\n0\r\n\r\n`
  const responses = await exchange(large + head('GET /', CLOSE))
  expect(responses.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 413', 'HTTP/1.1 200'])
})

test('a declared length above the limit is refused before the body arrives', async () => {
  expect(await exchange(head('POST /', 'content-length: 9', CLOSE))).toMatch(/^HTTP\/1.1 413 /)
})

test('a request that its client abandons is not handled, and the server goes on', async () => {
  const socket = open()
  socket.write(`${head('POST /abandoned', 'content-length: 8')}{}`)
  const [incoming] = await once(server, 'request')
  socket.destroy()
  await new Promise((resolve) => incoming.once('close', resolve))
  expect(await exchange(head('GET /', CLOSE))).toMatch(/^HTTP\/1.1 200 /)
  expect(handled).not.toContain('/abandoned')
})
