/** Reads a peer's JSON. A schema's cost grows with the number of values, so that number has a limit. @module */
import { parseUtf8 } from '../../sdk/bytes.ts'
import { JsonFault, parseJson, plainJson } from '../../sdk/json.ts'

const MAX_DEPTH = 16

/** @returns `undefined` if the body is not JSON, or exceeds a limit. */
export function readPeerJson(body: Uint8Array, maxValues: number): unknown {
  try {
    return parseJson(parseUtf8(body) ?? '', { maxDepth: MAX_DEPTH, maxValues }, plainJson(Number))
  } catch (error) {
    if (error instanceof JsonFault) return undefined
    throw error
  }
}
