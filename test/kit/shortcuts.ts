/**
 * Spares each worker costly operations that many tests repeat. The programs that tests start, such as
 * the simulator's helper, have none of these shortcuts.
 * @module
 */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { promisify } from 'node:util'
import { ed25519, ristretto255 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import '../../sdk/protocol/digest.ts'
import '../../sdk/protocol/ristretto.ts'
import * as signature from '../../toolkit/secrets/signature.ts'
import { memoize } from './memoize.ts'
import { createTestRsaKeys } from './rsa-keys.ts'

// Every step of a command verifies the same secrets file.
Object.defineProperty(signature, 'verifyText', { value: memoize(signature.verifyText) })

// Every start of a helper generates an RSA key. It still gets a new key, but from known primes.
const generate = promisify(crypto.generateKeyPair)
crypto.generateKeyPair = Object.assign(crypto.generateKeyPair.bind(crypto), {
  [promisify.custom]: async (type: 'rsa', options: { modulusLength: number }) =>
    type === 'rsa' && Object.keys(options).length === 1
      ? createTestRsaKeys(options.modulusLength)
      : generate(type, options),
})
syncBuiltinESMExports()

// The two modules of sdk/protocol choose small tables, for a quick start. A worker signs thousands of times.
for (const { Point } of [secp256k1, ristretto255, ed25519]) Point.BASE.precompute(8)

// age imports the same X25519 identity for each use, and OpenSSL's decoder takes a millisecond.
const { subtle } = globalThis.crypto
const importKey = subtle.importKey.bind(subtle)
const importKeyOnce = memoize(importKey)
Object.assign(subtle, {
  importKey: (...args: Parameters<typeof importKey>) =>
    args[0] === 'pkcs8' && args[1] instanceof Uint8Array && Object(args[2]).name === 'X25519'
      ? importKeyOnce(...args)
      : importKey(...args),
})
