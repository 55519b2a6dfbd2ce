/** One instance of each engine for a worker: Vitest evaluates a setup file anew for each test file. @module */
import { createMcl, createSecp256k1 } from '../../sdk/crypto/mcl.ts'

export const MCL = { bls: await createMcl(), secp256k1: await createSecp256k1() }
