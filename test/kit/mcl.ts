/** One instance of each engine for a worker: Vitest evaluates a setup file anew for each test file. @module */
import type { CurveEngine, EngineGroup } from '../../sdk/crypto/bls.ts'
import { createMcl, createSecp256k1 } from '../../sdk/crypto/mcl.ts'
import { LruMap } from '../../sdk/lru.ts'

const toHex = (_: string, value: unknown) =>
  typeof value === 'bigint' ? value.toString(16) : value

/** An engine's functions are pure, and tests repeat them with the same few keys. */
function memoize<Args extends unknown[], Result>(compute: (...args: Args) => Result) {
  const results = new LruMap<string, Result>(512)
  return (...args: Args): Result => {
    const key = JSON.stringify(args, toHex)
    const result = results.get(key) ?? compute(...args)
    results.set(key, result)
    return result
  }
}

const memoizeGroup = ({ multiply, sum, parse }: EngineGroup): EngineGroup => ({
  multiply: memoize(multiply),
  sum: memoize(sum),
  parse: memoize(parse),
})

const engine = await createMcl()
const bls: CurveEngine = {
  ...engine,
  G1: memoizeGroup(engine.G1),
  G2: memoizeGroup(engine.G2),
  pairingProduct: memoize(engine.pairingProduct),
}

export const MCL = { bls, secp256k1: memoizeGroup(await createSecp256k1()) }
