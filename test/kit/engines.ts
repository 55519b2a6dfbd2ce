/**
 * Runs before each test file, and sets its curve engines. An engine is set for a whole worker, so
 * a file would otherwise compute with the engine that the file before it left.
 * @module
 */
import { expect } from 'vitest'
import { setEngine } from '../../sdk/crypto/bls.ts'
import { setSecp256k1Engine } from '../../sdk/crypto/secp256k1-sums.ts'
import { MCL } from './mcl.ts'
import './shortcuts.ts'

/** The tests of what apps and browsers compute with @noble/curves. All other files get mcl, which is five times as fast. */
const BLS_WITHOUT_MCL =
  /\/test\/sdk\/(delegation\.|client\/browser\.|crypto\/(?!recombine\.|shamir\.))/
/** The only programs that start this engine. */
const SECP256K1_WITH_MCL = /\/test\/(kms|toolkit\/manager)\//

const { testPath = '' } = expect.getState()
setEngine(BLS_WITHOUT_MCL.test(testPath) ? undefined : MCL.bls)
setSecp256k1Engine(SECP256K1_WITH_MCL.test(testPath) ? MCL.secp256k1 : undefined)
