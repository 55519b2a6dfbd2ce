/**
 * Copies the releases that peers store, so that releases outlive the operators that first saw them.
 * A peer only says where to look: events come from the providers, or are verified by their hash.
 * @module
 */
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import { RELEASES_PATH, type ReleaseLocation } from '../../sdk/chain/release-copies.ts'
import { EigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import type { ReleaseKeeper } from './keeper.ts'
import { PAGE_SIZE, parsePlace, storedReleaseName } from './store.ts'

/** More than a full store of the smallest releases. */
const MAX_PAGES = 1024
const MAX_PAGE_BYTES = 128 * 1024
const TIMEOUT_MS = 5_000
/** Per visit. They bound the RPC calls that a peer can cause by listing what does not exist. */
const MAX_FAILURES = 8
const MAX_WANTED = 1000

const ReleaseList = z.object({ releases: z.array(z.string()).max(PAGE_SIZE) })

/** An older operator lists nothing. @throws EigenxError if the peer is unreachable */
export async function* listReleases(
  url: string,
  signal?: AbortSignal,
): AsyncGenerator<ReleaseLocation> {
  let after = ''
  for (let page = 0; page < MAX_PAGES; page++) {
    const { status, body } = await requestBytes({
      method: 'GET',
      url: `${url}${RELEASES_PATH}${after && `?after=${after}`}`,
      peer: 'an operator',
      timeoutMs: TIMEOUT_MS,
      maxBytes: MAX_PAGE_BYTES,
      signal,
    })
    if (status === 404) return
    const list = tryJson(body)
    // Unlike `safeParse`, `validate` stops at the first value of a wrong type.
    if (!z.validate(ReleaseList, list))
      throw new EigenxError(
        'BODY_UNAVAILABLE',
        `An operator sent no list of releases (status ${status}).`,
        { hash: '' },
      )
    const places = list.releases.flatMap((name) => parsePlace(name) ?? [])
    yield* places
    const last = places.at(-1)
    if (last === undefined || places.length < PAGE_SIZE || storedReleaseName(last) <= after) return
    after = storedReleaseName(last)
  }
}

export type CopySettings = {
  /** On average, one peer is visited in this time. */
  intervalMs: number
  now(): number
  signal: AbortSignal
}

/** @returns One step: it visits the peers that are due, new ones at once. It throws EigenxError. */
export function copyFromPeers(keeper: ReleaseKeeper, settings: CopySettings): () => Promise<void> {
  const { intervalMs, now, signal } = settings
  const dueAt = new Map<string, number>()
  return async () => {
    const urls = await keeper.peers()
    for (const url of dueAt.keys()) if (!urls.includes(url)) dueAt.delete(url)
    const due = urls.filter((url) => (dueAt.get(url) ?? 0) <= now())
    if (due.length > 0) await keeper.store.refresh()
    for (const url of due) {
      if (signal.aborted) return
      const result = await visit(keeper, url, signal).catch(refusalAsNothing())
      const intervals = result === undefined ? 0.1 : result === 'more' ? 0 : urls.length
      dueAt.set(url, now() + intervals * intervalMs)
    }
  }
}

async function visit(
  { store, keep, isAllowed }: ReleaseKeeper,
  url: string,
  signal: AbortSignal,
): Promise<'more' | 'done'> {
  // A random sample, so that unobtainable releases do not hide the others at every visit.
  const wanted: ReleaseLocation[] = []
  let missing = 0
  for await (const place of listReleases(url, signal)) {
    if (store.has(place) || !isAllowed(place.app)) continue
    const slot = Math.floor(Math.random() * ++missing)
    if (wanted.length < MAX_WANTED) wanted.splice(slot, 0, place)
    else if (slot < MAX_WANTED) wanted[slot] = place
  }
  let [stored, failures] = [0, 0]
  for (const place of wanted) {
    if (failures === MAX_FAILURES || signal.aborted) break
    if (await keep(place, { urls: [url] })) stored++
    else failures++
  }
  return stored > 0 && stored < missing ? 'more' : 'done'
}
