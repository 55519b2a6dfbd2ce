/** The lifecycle of worker threads, and the fallback to the main thread. */
import { afterEach, expect, it, vi } from 'vitest'
import { createSeenCrls } from '../../../kms/collateral/seen-crls.ts'
import { createConcurrencyQuota } from '../../../kms/http/gate.ts'
import type { RouteHandler } from '../../../kms/http/guard.ts'
import type { RouteResponse } from '../../../kms/http/responses.ts'
import type { SecretsDeps } from '../../../kms/http/secrets.ts'
import { createLog } from '../../../kms/telemetry/log.ts'
import { createThreads, type Threads } from '../../../kms/threads/threads.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import type { ChainReader } from '../../../sdk/chain/reader.ts'
import { makeWorld } from '../world.ts'

/** Answers `wait` when it is told to, `app …` once that has its share, and does not survive `die`. */
const WORKER = `
import { parentPort } from 'node:worker_threads'
const held = []
const entering = new Map()
const judge = ({ i, m, a, e }) => {
  if (m === undefined) return entering.get(i)?.(e)
  const text = m === 'handle' ? Buffer.from(a[0].body).toString() : ''
  if (m === 'refresh') return
  if (text === 'die') process.exit(1)
  const answer = () => parentPort.postMessage([{ t: 's', i, r: { status: 200, headers: {}, body: 'there' } }])
  if (text.startsWith('app')) {
    entering.set(i, (error) => error ? parentPort.postMessage([{ t: 's', i, r: { body: error.code } }]) : held.push(answer))
    parentPort.postMessage([{ t: 'q', i, m: 'takeQuota', a: [a[0].callId, [text]] }])
  } else if (text === 'wait') held.push(answer)
  else answer()
  if (text === 'go on') for (const go of held.splice(0)) go()
}
parentPort.on('message', (messages) => messages.forEach(judge))
parentPort.postMessage([{ t: 'q', m: 'ready', a: [] }])
`
let threads: Threads
afterEach(() => threads.close())

async function start(worker = WORKER) {
  const lines: string[] = []
  const log = createLog({ level: 'info', destination: { write: (line) => void lines.push(line) } })
  const { config } = await makeWorld()
  threads = createThreads({
    config: { ...config, limits: { ...config.limits, threads: 2 } },
    reader: {} as ChainReader,
    seen: createSeenCrls(),
    log,
    now: () => Date.now(),
    file: new URL(`data:text/javascript,${encodeURIComponent(worker)}`),
  })
  const quota = vi.fn(createConcurrencyQuota(5))
  const deps = { log, onRefused: () => undefined, decision: { quota } } as unknown as SecretsDeps
  const handle: RouteHandler = threads.handler(deps)
  const context = { get: () => 'request-1', req: { path: '/secrets', header: () => undefined } }
  const ask = async (text: string): Promise<RouteResponse['body']> => {
    const received = { body: utf8ToBytes(text), caller: '', arrivedMs: 0, isGone: () => false }
    return (await handle(context as never, received)).body
  }
  const askMany = () => Promise.all(Array.from({ length: 8 }, () => ask('?')))
  const begun = () => lines.filter((line) => line.includes('"event":"thread"')).length
  return { ask, askMany, begun, quota }
}

const HERE = expect.stringContaining('Failed to parse request')

it('worker threads start under load, and then handle all requests', async () => {
  const { ask, askMany, begun } = await start()
  expect(await ask('?')).toEqual(HERE)
  expect(begun()).toBe(0)
  expect(await askMany()).toEqual(Array(8).fill(HERE))
  await vi.waitFor(() => expect(begun()).toBe(2), 20_000)
  expect(await askMany()).toEqual(Array(8).fill('there'))
  expect(await ask('?')).toBe('there')
})

it('a worker’s exit loses no request, and the worker is replaced', async () => {
  const { ask, askMany, begun } = await start()
  await askMany()
  await vi.waitFor(() => expect(begun()).toBe(2), 20_000)
  const waiting = [ask('wait'), ask('wait')]
  // Nobody waits for this one.
  void threads.refresh()
  expect(await Promise.all([ask('die'), ask('die')])).toEqual([HERE, HERE])
  expect(await Promise.all(waiting)).toEqual([HERE, HERE])
  await vi.waitFor(async () => {
    await askMany()
    expect(begun()).toBe(4)
  }, 20_000)
  expect(await ask('?')).toBe('there')
})

it('a worker may exit right after its start', async () => {
  const { ask, askMany, begun } = await start(`${WORKER}\nprocess.exit()`)
  await askMany()
  // Ready and gone: both are news for a listening thread that had much to do.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500)
  await vi.waitFor(() => expect(begun()).toBe(2), 20_000)
  expect(await ask('?')).toEqual(HERE)
})

it('a retired worker finishes its requests', async () => {
  const { ask, askMany, begun } = await start()
  await askMany()
  await vi.waitFor(() => expect(begun()).toBe(2), 20_000)
  const [first, second] = [ask('wait'), ask('wait')]
  const last = [ask('go on'), ask('go on')]
  threads.retire()
  expect(await ask('?')).toEqual(HERE)
  expect(await Promise.all([first, second, ...last])).toEqual(Array(4).fill('there'))
})

it('workers share one concurrency quota per app, even when one of them exits', async () => {
  const { ask, askMany, begun, quota } = await start()
  const fill = async () => {
    quota.mockClear()
    const answers = ['app b', 'app a', 'app a', 'app a', 'app a'].map(ask)
    await expect.poll(() => quota).toHaveBeenCalledTimes(5)
    expect(await ask('app a')).toBe('OVERLOADED')
    return { answers }
  }
  await askMany()
  await vi.waitFor(() => expect(begun()).toBe(2), 20_000)
  const { answers } = await fill()
  expect(await Promise.all([ask('die'), ask('die'), ...answers])).toEqual(Array(7).fill(HERE))
  await vi.waitFor(async () => {
    await askMany()
    expect(begun()).toBe(4)
  }, 20_000)
  const again = await fill()
  const last = [ask('go on'), ask('go on'), ...again.answers]
  expect(await Promise.all(last)).toEqual(Array(7).fill('there'))
}, 30_000)
