/** One instance of each engine for a worker: Vitest evaluates a setup file anew for each test file. @module */
import type { CurveEngine, EngineGroup } from '../../sdk/crypto/bls.ts'
import { createMcl, createSecp256k1 } from '../../sdk/crypto/mcl.ts'
import { memoize } from './memoize.ts'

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
