/**
 * Node.js reads each chunk of a socket into a new buffer outside V8's heap, and lets about 40 MiB of
 * them pile up. So the server collects them itself.
 * @module
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Store } from './store.ts'

const BYTES_PER_COLLECTION = 8 * 2 ** 20
/** Estimates of what a request leaves beside its data, and of the most that a connection leaves. */
const REQUEST_BYTES = 2048
export const CONNECTION_BYTES = 128 * 1024

let garbage = 0
let collect: (() => void) | undefined

export function addGarbage(bytes: number): void {
  garbage += bytes
  if (garbage < BYTES_PER_COLLECTION) return
  garbage = 0
  if (collect === undefined) {
    setFlagsFromString('--expose-gc')
    collect = runInNewContext('gc')
  }
  collect?.()
}

export const countingGarbage = (store: Store): Store => ({
  ...store,
  read(into, at) {
    addGarbage(REQUEST_BYTES)
    return store.read(into, at)
  },
  write(bytes, at) {
    addGarbage(REQUEST_BYTES + bytes.length)
    return store.write(bytes, at)
  },
})
