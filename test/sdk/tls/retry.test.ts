import { expect, onTestFinished, test } from 'vitest'
import { openAcme } from '../../../sdk/tls/acme.ts'
import { openEntries } from '../../../sdk/tls/entries.ts'
import { getTlsCertificate } from '../../../sdk/tls.ts'
import { type Fault, startFakeCa } from './fake-ca.ts'
import { certificateFor, createApp, tlsKeyOf } from './kit.ts'

const domain = 'app.example.test'
const pod = createApp()()
const key = await tlsKeyOf(pod, domain)
const pem = await certificateFor(key, domain)
const { privateKey } = await pod.getTlsKey({ kind: 'acme-account' })
const SIGNED = ['/account', '/new-order', '/authz', '/challenge', '/finalize', '/cert']

/** Each of the paths has these faults first. */
async function order(paths: string[], ...faults: Fault[]) {
  const ca = await startFakeCa(pem)
  for (const path of paths) ca.faults[path] = [...faults]
  const waits: number[] = []
  const clock = {
    now: () => waits.reduce((sum, ms) => sum + ms, 0),
    sleep: async (ms: number) => waits.push(ms),
  }
  const acme = await openAcme(privateKey, ca, clock)
  const result = await acme
    .order({ domain, key, dns: undefined, previous: undefined })
    .catch(String)
  return { result, waits }
}

test.each<[Fault, number]>([
  [{ status: 503, retryAfter: '2' }, 2000],
  [{ status: 429, retryAfter: '7' }, 7000],
  [{ status: 500 }, 500],
  ['lost', 500],
])('every request of an order is repeated after %j', async (fault, waitMs) => {
  for (const paths of [['/dir', '/nonce'], SIGNED])
    expect(await order(paths, fault)).toEqual({ result: pem, waits: paths.map(() => waitMs) })
})

test('an object that the CA does not know yet is requested again', async () => {
  expect((await order(SIGNED, { status: 404 })).result).toBe(pem)
})

test.each<[string, Fault, number[]]>([
  ['/new-order', { status: 429, retryAfter: '86400' }, []],
  ['/new-order', { status: 429 }, []],
  ['/finalize', { status: 403 }, []],
  ['/challenge', { status: 400 }, []],
  ['/cert', { status: 503, retryAfter: '25' }, [25_000, 25_000]],
  ['/nonce', { status: 503 }, [500, 1500, 4500, 13_500]],
])('if %s keeps responding %j, the order fails after the waits %j', async (path, fault, waits) => {
  const result = expect.stringMatching(/the CA’s reason|status 503/)
  expect(await order([path], ...Array(20).fill(fault))).toEqual({ result, waits })
})

test('a full store does not stop a renewal, but one that never held a certificate orders none', async () => {
  const { directoryUrl, requests } = await startFakeCa(pem)
  const over = new AbortController()
  onTestFinished(() => over.abort())
  const stored = new Map<string, string>()
  const store = {
    get: (name: string) => stored.get(name),
    set: () => Promise.reject(new Error('full')),
  }
  const errors: Error[] = []
  const onError = (error: Error) => errors.push(error)
  const options = { domain, directoryUrl, store, port: 0, signal: over.signal, onError }
  await expect(getTlsCertificate(pod, options)).rejects.toThrow('full')
  expect(requests).toEqual([])
  const due = { pem: await certificateFor(key, domain, 10, 80), storedAt: 1 }
  await openEntries(stored, { domain, directoryUrl, key }).write(due)
  expect((await getTlsCertificate(pod, options)).cert).toBe(pem)
  expect(errors.join()).toContain('could not be stored: full')
})
