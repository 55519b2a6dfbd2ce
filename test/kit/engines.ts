/**
 * Runs before each test file, and sets its curve engines. An engine is set for a whole worker, so
 * a file would otherwise compute with the engine that the file before it left.
 * @module
 */
import { expect } from 'vitest'
import { setEngine } from '../../sdk/crypto/bls.ts'
import { setSecp256k1Engine } from '../../sdk/crypto/secp256k1-sums.ts'
import { MCL } from './mcl.ts'

/** What apps and browsers compute with @noble/curves. All other files get mcl, as operators do. */
const WITHOUT_MCL = /\/test\/sdk\/(?!chain\/|protocol\/|crypto\/(recombine|shamir)\.)/

const engines = WITHOUT_MCL.test(expect.getState().testPath ?? '') ? undefined : MCL
setEngine(engines?.bls)
setSecp256k1Engine(engines?.secp256k1)
