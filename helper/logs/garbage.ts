/**
 * Each encrypted line leaves buffers and OpenSSL objects outside V8's heap. Node 26 lets about 40 MiB
 * of them pile up before it collects any, so the log unit collects them itself.
 * @module
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const LINES_PER_COLLECTION = 64

let lines = 0
let collect: (() => void) | undefined

export function collectAfterLine(): void {
  if (++lines % LINES_PER_COLLECTION !== 0) return
  if (collect === undefined) {
    setFlagsFromString('--expose-gc')
    collect = runInNewContext('gc')
  }
  collect?.()
}
