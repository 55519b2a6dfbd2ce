import { once } from 'node:events'
import { createServer } from 'node:net'
import { randomBytes } from '@noble/hashes/utils.js'
import { afterAll, describe, expect, it } from 'vitest'
import { openReleaseStore } from '../../../kms/releases/store.ts'
import { openPostgresStore } from '../../../kms/store/postgres.ts'
import { toHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { startPostgres } from '../../kit/postgres.ts'
import { body, describeStore } from './contract.ts'
import { DOMAIN_OF_TESTS } from './owner.ts'

const server = await startPostgres()
afterAll(() => server.stop())

const KEY = new Uint8Array(32).fill(5)
const open = (operator: Address, change: Partial<Parameters<typeof openPostgresStore>[0]> = {}) =>
  openPostgresStore({
    url: server.url(),
    password: server.password,
    name: 'test',
    key: KEY,
    operator,
    domain: DOMAIN_OF_TESTS,
    rng: randomBytes,
    ...change,
  })
/** Each has tables of its own. */
const newOperator = (): Address => toHex(randomBytes(20))

describeStore('PostgreSQL', () => {
  const operator = newOperator()
  let led = 0
  return async () => {
    const shared = await open(operator)
    led = (await shared.lead(led)).term
    return shared.in(led)
  }
})

describe('the PostgreSQL store', () => {
  const setHead = (text: string) => ({ type: 'setHead' as const, head: utf8ToBytes(text) })

  it('rejects in the database the writes of a former leader and of a follower', async () => {
    const operator = newOperator()
    const [first, second] = await Promise.all([open(operator), open(operator)])
    const { term } = await first.lead(0)
    const former = first.in(term)
    await former.commit([setHead('first')])
    expect(await second.lead(0)).toMatchObject({ term, isOurs: false })
    const refusal = { code: 'STORE_UNAVAILABLE', details: { reason: '23514' } }
    await expect(second.commit([setHead('none')])).rejects.toMatchObject(refusal)
    await first.resign(term)
    const next = await second.lead(0)
    expect(next).toMatchObject({ term: term + 1, isOurs: true })
    const late = [{ type: 'putBlob', bytes: body } as const, setHead('late')]
    await expect(former.commit(late)).rejects.toMatchObject(refusal)
    expect(await second.blobHashes()).toEqual([])
    await second.in(next.term).commit([setHead('second')])
    expect(await first.head()).toEqual(utf8ToBytes('second'))
    // A process that ends in order keeps nobody waiting.
    await second.close()
    expect(await first.lead(0)).toMatchObject({ term: next.term + 1, isOurs: true })
    // Each keeps its own audit log.
    await first.commit([{ type: 'append', list: 'grants/0x', bytes: body }])
    await first.close()
  })

  it('shares a stored release between replicas, also when a follower stores it', async () => {
    const operator = newOperator()
    const [leader, follower] = await Promise.all([open(operator), open(operator)])
    await leader.lead(0)
    const [own, other] = await Promise.all([follower, leader].map(openReleaseStore))
    const place = { app: newOperator(), blockHash: toHex(randomBytes(32)) }
    const event = {
      ...{ address: newOperator(), topics: [place.blockHash], data: toHex(randomBytes(60_000)) },
      ...{ blockHash: place.blockHash, blockNumber: 7n, logIndex: 0 },
      ...{ transactionHash: place.blockHash, transactionIndex: 0 },
    }
    await own?.save(place, [event])
    await other?.refresh()
    expect(await other?.load(place)).toEqual([event])
    // Two replicas may see the same event at once.
    await other?.save(place, [event])
    expect(other?.bytes()).toBe(own?.bytes())
    await Promise.all([leader.close(), follower.close()])
  })

  it('bounds the forwarded messages while there is no leader', async () => {
    const store = await open(newOperator())
    const asked = Array.from({ length: 257 }, () => store.forward(body))
    expect(await Promise.race(asked)).toBe(undefined)
    const { term } = await store.lead(0)
    let read = 0
    await store.serveForwarded(async () => `${read++}`)
    expect([term, read]).toEqual([2, 256])
    await Promise.all(asked)
    await store.close()
  })

  it('forwards messages to the leader, also after the database has crashed', async () => {
    const operator = newOperator()
    const [leader, follower] = [await open(operator), await open(operator)]
    const { term } = await leader.lead(0)
    const serving: Promise<void>[] = []
    leader.watch((what) => {
      if (what === 'mail')
        serving.push(leader.serveForwarded(async ({ length }) => `got-${length}`))
    })
    expect(await follower.forward(body)).toBe(`got-${body.length}`)
    // The follower can have its response before the leader's statement has returned.
    await Promise.all(serving)
    await server.end('SIGQUIT')
    const away = { code: 'STORE_UNAVAILABLE' }
    await expect(leader.in(term).commit([setHead('lost')])).rejects.toMatchObject(away)
    await expect(follower.head()).rejects.toMatchObject(away)
    await server.start()
    expect(await leader.lead(term)).toMatchObject({ term, isOurs: true })
    await leader.in(term).commit([setHead('kept')])
    expect(await follower.head()).toEqual(utf8ToBytes('kept'))
    expect(await follower.forward(body)).toBe(`got-${body.length}`)
    await Promise.all(serving)
    await Promise.all([leader.close(), follower.close()])
  })

  it('fences leaders after a failover that rolled back their commits or their term', async () => {
    const [one, two] = [newOperator(), newOperator()]
    const [leader, former, rival] = [
      await open(one),
      await open(two),
      await open(two, { name: 'rival' }),
    ]
    const { term } = await leader.lead(0)
    await leader.in(term).commit([setHead('replicated')])
    const failOver = await server.snapshot()
    await leader.in(term).commit([{ type: 'putBlob', bytes: body }])
    const lostTerm = (await former.lead(0)).term
    await failOver()

    const fenced = { code: 'STORE_UNAVAILABLE', details: { reason: '23514' } }
    await expect(leader.in(term).commit([setHead('names the blob')])).rejects.toMatchObject(fenced)
    expect(await leader.lead(term)).toMatchObject({ term: term + 1, isOurs: true })
    expect(await leader.head()).toEqual(utf8ToBytes('replicated'))
    await leader.in(term + 1).commit([setHead('reloaded')])

    expect(await rival.lead(0)).toMatchObject({ term: lostTerm, isOurs: true })
    await expect(former.in(lostTerm).commit([setHead('stale')])).rejects.toMatchObject(fenced)
    expect(await former.lead(lostTerm)).toMatchObject({ isOurs: false })
    await rival.in(lostTerm).commit([setHead('rival')])
    await Promise.all([leader.close(), former.close(), rival.close()])
  })

  it('sends only startup parameters that PgBouncer accepts', async () => {
    let parameters: string[] = []
    const pooler = createServer((socket) =>
      socket.once('data', (startup: Buffer) => {
        const fields = startup.subarray(8).toString().split('\0')
        parameters = fields.filter((name, i) => i % 2 === 0 && name !== '')
        socket.destroy()
      }),
    )
    await once(pooler.listen(`${server.folder}/.s.PGSQL.6432`), 'listening')
    await expect(open(newOperator(), { url: server.url(6432) })).rejects.toThrow(/PostgreSQL: /)
    pooler.close()
    expect(parameters.sort()).toEqual(['application_name', 'client_encoding', 'database', 'user'])
  })

  it('refuses another key, and a wrong password without naming it', async () => {
    const operator = newOperator()
    await (await open(operator)).close()
    await expect(open(operator, { key: new Uint8Array(32).fill(6) })).rejects.toMatchObject({
      code: 'STORE_CORRUPT',
    })
    const thrown = await open(operator, { password: 'not-this-one' }).catch((error) => error)
    expect(thrown).toMatchObject({ code: 'STORE_UNAVAILABLE', details: { reason: '28P01' } })
    expect(thrown.message).toContain('password authentication failed')
    expect(`${thrown.stack} ${thrown.cause?.stack}`).not.toContain('not-this-one')
  })
})
