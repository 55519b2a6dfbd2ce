/**
 * Spares each worker two costly operations that many tests repeat. The programs that tests start, such as
 * the simulator's helper, have neither shortcut.
 * @module
 */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { promisify } from 'node:util'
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
