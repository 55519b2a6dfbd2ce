/** Client identification, bounded slot pools and the body reader. @module */
import { BlockList, isIP } from 'node:net'
import type { Readable } from 'node:stream'
import { configInvalid, EigenxError, inputTooLarge } from '../../sdk/errors.ts'

export function overloaded(limit: number, retryAfterSeconds = 1): EigenxError<'OVERLOADED'> {
  return new EigenxError(
    'OVERLOADED',
    'service unavailable',
    { limit, retryAfterSeconds },
    { hint: 'The operator is at its concurrency limit; retry after that time.' },
  )
}

/** A bounded pool of slots for connections that may be slow. */
export type SlotPool<Occupant> = {
  /** @param evict - Called when the slot is taken away for a new occupant. */
  enter: (occupant: Occupant, caller: string, evict: () => void) => void
  leave: (occupant: Occupant) => void
}

/**
 * When the pool is full, a new occupant evicts the oldest occupant of the client with the most slots.
 * Slow senders therefore cannot lock others out.
 */
export function createSlotPool<Occupant>(limit: number): SlotPool<Occupant> {
  const occupants = new Map<Occupant, { caller: string; evict: () => void }>()
  const makeRoom = () => {
    const counts = new Map<string, number>()
    for (const { caller } of occupants.values()) counts.set(caller, (counts.get(caller) ?? 0) + 1)
    const most = [...counts.values()].reduce((a, b) => Math.max(a, b), 0)
    for (const [occupant, { caller, evict }] of occupants)
      if (counts.get(caller) === most) {
        occupants.delete(occupant)
        evict()
        return
      }
  }
  return {
    enter: (occupant, caller, evict) => {
      if (occupants.size >= limit) makeRoom()
      occupants.set(occupant, { caller, evict })
    },
    leave: (occupant) => void occupants.delete(occupant),
  }
}

/**
 * Each chunk costs a callback, and a chunked body can have one for every byte. The largest body
 * arrives in 4,000 of the smallest TCP segments.
 */
export const MAX_BODY_CHUNKS = 8192

/**
 * Reads a body of at most `maxBytes`, in at most `MAX_BODY_CHUNKS` chunks.
 * @throws EigenxError INPUT_TOO_LARGE, or OVERLOADED if a newer request evicted this one
 */
export type BodyReader = (caller: string, body: Readable, maxBytes: number) => Promise<Uint8Array>

/** Reads at most `limit` bodies at once. */
export function createBodyReader(limit: number): BodyReader {
  const slots = createSlotPool<Readable>(limit)
  return (caller, body, maxBytes) =>
    new Promise((resolve, reject) => {
      const chunks: Uint8Array[] = []
      let size = 0
      const take = (chunk: Uint8Array) => {
        size += chunk.length
        chunks.push(chunk)
        if (size > maxBytes) fail(bodyTooLarge(maxBytes))
        else if (chunks.length > MAX_BODY_CHUNKS) fail(tooManyChunks())
      }
      // The stream keeps flowing, so that the client can finish sending and read the refusal.
      const stop = () => {
        slots.leave(body)
        body.off('data', take)
        return chunks.splice(0)
      }
      const fail = (reason: unknown) => {
        stop()
        reject(reason)
      }
      slots.enter(body, caller, () => fail(overloaded(limit)))
      body.on('data', take).once('error', fail)
      body.once('end', () => resolve(new Uint8Array(Buffer.concat(stop()))))
      body.once('close', () => fail(new Error('the client closed the connection')))
    })
}

/** TCP peers whose X-Forwarded-For is trusted. */
export type Proxies = Pick<BlockList, 'check'>

/**
 * @param ranges - Addresses, or ranges such as `10.0.0.0/8`.
 * @throws EigenxError CONFIG_INVALID on anything else.
 */
export function createProxies(ranges: readonly string[]): Proxies {
  const proxies = new BlockList()
  for (const range of ranges) {
    const [address = '', prefix, ...more] = range.split('/')
    const version = isIP(address)
    const bits = version === 4 ? 32 : 128
    const isPrefix = prefix === undefined || (/^\d{1,3}$/.test(prefix) && Number(prefix) <= bits)
    if (version === 0 || !isPrefix || more.length > 0)
      throw configInvalid('listen.trusted_proxies', `${range} is no address and no range of them.`)
    proxies.addSubnet(address, Number(prefix ?? bits), familyOf(address))
  }
  return proxies
}

/**
 * The key under which a client's requests are counted. An IPv6 host controls at least a /64, so the
 * lower 64 bits are dropped.
 * @param remote - The address of the TCP peer.
 * @param forwarded - X-Forwarded-For as received.
 */
export function callerKey(
  remote: string | undefined,
  forwarded: string | undefined,
  proxies: Proxies,
): string {
  return subnetOf(followHops(remote, forwarded, proxies).caller)
}

/** @returns The client's address, and the entries of X-Forwarded-For that were not believed. */
export function followHops(
  remote: string | undefined,
  forwarded: string | undefined,
  proxies: Proxies,
): { caller: string; unread: readonly string[] } {
  let caller = normaliseAddress(remote ?? '')
  // Each proxy appends its own peer. Everything left of the first untrusted hop could be forged.
  const unread = forwarded?.split(',') ?? []
  while (unread.length > 0 && isTrusted(caller, proxies)) {
    const hop = withoutPort(unread.at(-1)?.trim() ?? '')
    if (isIP(hop) === 0) break
    caller = normaliseAddress(hop)
    unread.pop()
  }
  return { caller, unread }
}

/** Some proxies, such as Azure's Application Gateway, write `192.0.2.1:4711` or `[2001:db8::1]:4711`. */
function withoutPort(hop: string): string {
  return isIP(hop) === 0 ? hop.replace(/:\d{1,5}$/, '').replace(/^\[(.*)\]$/, '$1') : hop
}

export function isTrusted(remote: string | undefined, proxies: Proxies): boolean {
  const address = normaliseAddress(remote ?? '')
  return isIP(address) !== 0 && proxies.check(address, familyOf(address))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 4 ? 'ipv4' : 'ipv6'
}

function normaliseAddress(address: string): string {
  const lower = address.toLowerCase()
  return lower.startsWith('::ffff:') && lower.includes('.') ? lower.slice(7) : lower
}

function subnetOf(address: string): string {
  if (!address.includes(':')) return address || 'unknown'
  const [head = '', tail] = address.split('::')
  const groups = head === '' ? [] : head.split(':')
  const rest = tail === undefined || tail === '' ? [] : tail.split(':')
  if (tail !== undefined) while (groups.length + rest.length < 8) groups.push('0')
  return `${[...groups, ...rest]
    .slice(0, 4)
    .map((group) => group.replace(/^0+(?=.)/, ''))
    .join(':')}::/64`
}

/** With the message of Go's `http.MaxBytesReader`. */
export function bodyTooLarge(limit: number): EigenxError<'INPUT_TOO_LARGE'> {
  return inputTooLarge('request', 'body', limit, 'http: request body too large')
}

function tooManyChunks(): EigenxError<'INPUT_TOO_LARGE'> {
  const message = `the body has more than ${MAX_BODY_CHUNKS} chunks`
  return inputTooLarge('request', 'body', MAX_BODY_CHUNKS, message)
}
