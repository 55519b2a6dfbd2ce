/** What is served from a store that others can write to, while the CA is unreachable. */
import { once } from 'node:events'
import { afterAll, expect, test } from 'vitest'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { renewalIdOf, validityOf } from '../../../sdk/tls/certificate.ts'
import { openEntries } from '../../../sdk/tls/entries.ts'
import { getAcmeAccountUrl, getTlsCertificate } from '../../../sdk/tls.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { certificateFor, createApp, tlsKeyOf } from './kit.ts'

const [closed, port] = await findFreePorts(2)
const directoryUrl = `http://127.0.0.1:${closed}/directory`
const domain = 'app.example.test'
const podWith = createApp()
const pod = podWith(0)
const key = await tlsKeyOf(pod, domain)
const pem = await certificateFor(key, domain)
const dns = { set: async () => undefined, remove: async () => undefined }
const over = new AbortController()
const common = { domain, directoryUrl, dns, signal: over.signal }
afterAll(() => over.abort())

async function storeWith(changes = {}): Promise<Map<string, string>> {
  const store = new Map<string, string>()
  await openEntries(store, { domain, directoryUrl, key, ...changes }).write({ pem, storedAt: 1 })
  return store
}

async function tampered(change: (entry: string) => string): Promise<Map<string, string>> {
  return new Map([...(await storeWith())].map(([name, entry]) => [name, change(entry)]))
}

test('serves a certificate that the app stored', async () => {
  expect((await getTlsCertificate(pod, { ...common, store: await storeWith() })).cert).toBe(pem)
})

test('ignores foreign or tampered store entries, and reports the unreachable CA', async () => {
  const other = await certificateFor(key, domain)
  const [staging = ''] = (await storeWith({ directoryUrl: `${directoryUrl}/staging` })).values()
  const stores = await Promise.all([
    new Map([[`tls/${domain}`, pem]]),
    storeWith({ directoryUrl: `${directoryUrl}/staging` }),
    storeWith({ key: await tlsKeyOf(podWith(1), domain) }),
    tampered(() => staging),
    tampered(() => pem),
    tampered((entry) => entry.replace(pem, other)),
    tampered((entry) => entry.replace(' 1 ', ' 2 ')),
    tampered((entry) => `${entry}${other}`),
  ])
  const start = (store: Map<string, string>) =>
    getTlsCertificate(pod, { ...common, store }).catch((error: Error) => error.message)
  expect(await Promise.all(stores.map(start))).toEqual(
    stores.map(() => `no certificate for ${domain}: the CA cannot be reached`),
  )
})

test('refuses a chain with garbage, or for another key or domain', async () => {
  const garbage = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n'
  expect(validityOf(pem, { domain, key })).toBeDefined()
  expect(validityOf(`${pem}${garbage}`, { domain, key })).toBeUndefined()
  expect(validityOf(pem, { domain: 'other.test', key })).toBeUndefined()
  expect(validityOf(pem, { domain, key: await tlsKeyOf(podWith(1), domain) })).toBeUndefined()
  expect(renewalIdOf(await selfSign(key, { type: 'dns', value: domain }))).toBeUndefined()
})

test('waiting for the order of another replica can be aborted', async () => {
  const waiting = new AbortController()
  const turn = `${Date.now() + 60_000} another`
  const store = { get: (name: string) => (name.endsWith('/turn') ? turn : undefined), set() {} }
  const started = getTlsCertificate(pod, { ...common, store, signal: waiting.signal })
  setTimeout(() => waiting.abort(), 50)
  await expect(started).rejects.toMatchObject({ name: 'AbortError' })
})

test('the port is free again after a failed start', async () => {
  const lost = new Error('the store is down')
  const store = { get: () => Promise.reject(lost), set: () => undefined }
  const options = { domain, directoryUrl, store, port }
  for (let tries = 0; tries < 2; tries++)
    await expect(getTlsCertificate(pod, options)).rejects.toBe(lost)
  const signal = AbortSignal.abort()
  await expect(getTlsCertificate(pod, { ...options, signal })).rejects.toBe(signal.reason)
})

test('a failing store is reported to onError', async () => {
  const stored = await storeWith()
  const events = new EventTarget()
  const store = { get: (name: string) => stored.get(name), set: () => undefined }
  const onError = (detail: Error) => events.dispatchEvent(new CustomEvent('failed', { detail }))
  await getTlsCertificate(pod, { ...common, store, onError })
  store.get = () => {
    throw new Error('the store is down')
  }
  const [{ detail }] = await once(events, 'failed')
  expect(detail).toMatchObject({ code: 'TLS_CERTIFICATE_UNAVAILABLE', details: { domain } })
})

test.each([
  { kid: 'id', hmacKey: '' },
  { kid: undefined, hmacKey: 'c2VjcmV0' },
  { kid: 'id', hmacKey: 'not base64!' },
])('the binding %j is refused', async (binding) => {
  const options = { directoryUrl, externalAccountBinding: binding as never }
  await expect(getAcmeAccountUrl(pod, options)).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
})
