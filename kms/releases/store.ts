/**
 * The app registry's events, which an operator stores because RPC providers prune old receipts. One
 * record holds all events of one app in one block. Records are sealed like secrets, because
 * modifying one would choose the release that this operator serves.
 * @module
 */
import { numberToHex } from 'viem'
import { tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import type { ReleaseLocation } from '../../sdk/chain/release-copies.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { type ChainLog, parseLogs } from '../../sdk/chain/wire.ts'
import type { SecretName, Store } from '../store/store.ts'

/** Anybody can publish releases in the registry, so their total size is limited. */
export const MAX_STORED_BYTES = 1024 * 1024 * 1024
/**
 * Releases that no pod has requested are stored only up to this total, to leave room for the
 * others.
 */
export const MAX_UNREQUESTED_BYTES = 256 * 1024 * 1024
export const PAGE_SIZE = 1000

export type ReleaseStore = {
  has(place: ReleaseLocation): boolean
  /** @throws EigenxError STORE_* */
  load(place: ReleaseLocation): Promise<readonly ChainLog[] | undefined>
  /** @throws EigenxError STORE_* */
  save(place: ReleaseLocation, events: readonly ChainLog[]): Promise<void>
  bytes(): number
  /** One page of names, in ascending order. */
  list(after: string): string[]
  /** Picks up records that other replicas have written. @throws EigenxError STORE_* */
  refresh(): Promise<void>
}

export const storedReleaseName = ({ app, blockHash }: ReleaseLocation): string =>
  `${app}/${blockHash}`

export function parsePlace(name: string): ReleaseLocation | undefined {
  const [, app, blockHash] = /^(0x[0-9a-f]{40})\/(0x[0-9a-f]{64})$/.exec(name) ?? []
  return app && blockHash ? { app: app as Address, blockHash: blockHash as Hash32 } : undefined
}

/** @throws EigenxError STORE_* */
export async function openReleaseStore(store: Store): Promise<ReleaseStore> {
  const sizes = new Map<string, number>()
  let total = 0
  let sorted: string[] | undefined
  const index = (name: string, size: number): void => {
    if (sizes.has(name)) return
    sizes.set(name, size)
    total += size
    sorted = undefined
  }
  const refresh = async (): Promise<void> => {
    for (const { id } of await store.secretNames('release')) {
      const [name = '', size] = id.split(' ')
      index(name, Number(size))
    }
  }
  await refresh()
  return {
    has: (place) => sizes.has(storedReleaseName(place)),
    load: async (place) => {
      const size = sizes.get(storedReleaseName(place))
      const bytes = size === undefined ? undefined : await store.secret(recordName(place, size))
      return bytes && parseLogs(tryJson(bytes), Number.POSITIVE_INFINITY)
    },
    save: async (place, events) => {
      const value = encode(events)
      await store.commit([{ type: 'putSecret', name: recordName(place, value.length), value }])
      index(storedReleaseName(place), value.length)
    },
    bytes: () => total,
    list: (after) => {
      sorted ??= [...sizes.keys()].sort()
      const start = sorted.findIndex((name) => name > after)
      return start < 0 ? [] : sorted.slice(start, start + PAGE_SIZE)
    },
    refresh,
  }
}

/** The size is part of the name, so that the total is known without reading the records. */
const recordName = (place: ReleaseLocation, size: number): SecretName => ({
  kind: 'release',
  epoch: 0,
  id: `${storedReleaseName(place)} ${size}`,
})

/** As JSON-RPC does. */
const encode = (events: readonly ChainLog[]): Uint8Array =>
  utf8ToBytes(
    JSON.stringify(events, (_, value: unknown) =>
      typeof value === 'number' || typeof value === 'bigint' ? numberToHex(value) : value,
    ),
  )
