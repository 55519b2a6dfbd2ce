/**
 * Certificates in a store that the host can write to. An entry belongs to one domain, CA and TLS key,
 * and carries a MAC derived from that key:
 *
 *   tls/DOMAIN/ID  =  "eigenx-tee/tls/1 " STORED_AT " " MAC "\n" PEM
 *
 * ID differs by CA and key, so staging and production, or pods of two key generations, share a store
 * without replacing each other's certificate. Earlier versions kept bare PEM at tls/DOMAIN; that
 * entry is read as a fallback and never written.
 * @module
 */
import { createHmac, hkdfSync, type KeyObject, randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { equalBytes, utf8ToBytes } from '../bytes.ts'

/** A Map, a Keyv, `storage.map(…)`, or any object with these methods. */
export type CertificateStore = {
  get(name: string): string | undefined | Promise<string | undefined>
  set(name: string, value: string): unknown
}

/** `storedAt` is in Unix milliseconds, and orders the certificates of an app. */
export type Entry = { pem: string; storedAt: number }

export type Entries = {
  /** @returns `undefined` also for an entry that no pod of the app wrote. */
  read(): Promise<Entry | undefined>
  write(entry: Entry): Promise<void>
  /** Unauthenticated. */
  readLegacy(): Promise<string | undefined>
  /** Whether this replica may order now. Of several that try at once, the last writer wins. */
  takeTurn(): Promise<boolean>
}

const FORMAT = 'eigenx-tee/tls/1'
const ENTRY = /^eigenx-tee\/tls\/1 (\d{1,15}) ([\w-]{43})\n(.*)$/s
/** CAs rate-limit failures: five attempts an hour, for all replicas together. */
const TURN_MS = 720_000
const SETTLE_MS = 1000

export function openEntries(
  store: CertificateStore,
  { domain, directoryUrl, key }: { domain: string; directoryUrl: string; key: KeyObject },
): Entries {
  const scalar = Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url')
  const macKey = Buffer.from(hkdfSync('sha256', scalar, '', FORMAT, 32))
  const mac = (...fields: (string | number)[]): string =>
    createHmac('sha256', macKey)
      .update(JSON.stringify([domain, directoryUrl, ...fields]))
      .digest('base64url')
  const name = `tls/${domain}/${Buffer.from(mac('name'), 'base64url').toString('hex', 0, 8)}`
  return {
    read: async () => {
      const [, time, tag = '', pem = ''] = ENTRY.exec(`${await store.get(name)}`) ?? []
      const storedAt = Number(time)
      const isAuthentic = equalBytes(utf8ToBytes(tag), utf8ToBytes(mac(storedAt, pem)))
      return isAuthentic ? { pem, storedAt } : undefined
    },
    write: async ({ pem, storedAt }) => {
      await store.set(name, `${FORMAT} ${storedAt} ${mac(storedAt, pem)}\n${pem}`)
    },
    readLegacy: async () => await store.get(`tls/${domain}`),
    takeTurn: async () => {
      const [until] = (await store.get(`${name}/turn`))?.split(' ') ?? []
      const leftMs = Number(until) - Date.now()
      // A turn from a wrong clock must not block orders for good.
      if (leftMs > 0 && leftMs <= 2 * TURN_MS) return false
      const turn = `${Date.now() + TURN_MS} ${randomUUID()}`
      await store.set(`${name}/turn`, turn)
      await sleep(SETTLE_MS)
      return (await store.get(`${name}/turn`)) === turn
    },
  }
}
