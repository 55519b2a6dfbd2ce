/** The simulator's page acts for the person who opened it, and for nobody else who reaches its port. */
import { request } from 'node:http'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { openPage, type SimCommands } from '../../../toolkit/sim/control.ts'

const restart = vi.fn(async (argument: string) => [`restarted ${argument}`])
const refuse = async () => {
  throw new Error('no such operator')
}
const view = vi.fn(async () => ({ secrets: ['TOKEN'] }))
const commands = { 'restart-pod': restart, 'kill-operator': refuse } as unknown as SimCommands

let page: Awaited<ReturnType<typeof openPage>>
beforeAll(async () => {
  page = await openPage({ commands, view })
})
afterAll(() => page.close())

/** `fetch` would not let us lie about the host. */
function ask(path: string, headers: Record<string, string> = {}, method = 'POST') {
  const { origin, hash } = new URL(page.url)
  const authorization = `Bearer ${hash.slice(1)}`
  return new Promise<[number | undefined, string]>((resolve, reject) => {
    const sent = request(`${origin}${path}`, { method, headers: { authorization, ...headers } })
    sent.on('error', reject).on('response', async (response) => {
      const chunks = await response.toArray()
      resolve([response.statusCode, Buffer.concat(chunks).toString()])
    })
    sent.end(method === 'POST' ? '2' : undefined)
  })
}

it('the control server serves the view and runs commands', async () => {
  expect(await ask('/view', {}, 'GET')).toEqual([200, '{"secrets":["TOKEN"]}'])
  expect(await ask('/restart-pod')).toEqual([200, 'restarted 2'])
  expect(await ask('/kill-operator')).toEqual([400, 'no such operator'])
})

it('a failing view gets 500 with the reason', async () => {
  view.mockRejectedValueOnce(new Error('the chain is gone'))
  expect(await ask('/view', {}, 'GET')).toEqual([500, 'the chain is gone'])
})

it.each([
  ['another website', { origin: 'https://site.invalid' }, 403],
  ['a name that leads here', { host: 'example.com' }, 403],
  ['a sandboxed frame', { origin: 'null' }, 403],
  ['somebody without the token', { authorization: '' }, 401],
  ['somebody with a token of his own', { authorization: `Bearer ${'A'.repeat(32)}` }, 401],
])('the control server refuses %s', async (_, headers, status) => {
  restart.mockClear()
  expect((await ask('/restart-pod', headers))[0]).toBe(status)
  expect((await ask('/view', headers, 'GET'))[0]).toBe(status)
  expect(restart).not.toHaveBeenCalled()
})

it.each(['/constructor', '/__proto__', '/toString'])(
  'the unknown command %s gets 404',
  async (path) => {
    expect(await ask(path)).toEqual([404, 'the simulator has no such command'])
  },
)
