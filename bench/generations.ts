/** What each further key generation adds to a grant: one partial key and one RSA-OAEP encryption. @module */
import { createRequestKey } from '../helper/identity/request-key.ts'
import { toBase64 } from '../sdk/bytes.ts'
import { partialSign, randomScalar } from '../sdk/crypto/bls.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../sdk/wire/rsa-oaep.ts'
import type { Row } from './row.ts'
import { measureUnits } from './units.ts'

const APP_ID = `0x${'ab'.repeat(20)}`
const REPEAT = { runs: 40, warmups: 50 }

export async function generationRows(): Promise<Row[]> {
  const recipient = parseRsaPublicKeyPem((await createRequestKey()).publicPem)
  const share = randomScalar()
  const wrap = (partial: Uint8Array): string =>
    toBase64(wrapPartial(recipient, { partial, responseHash: new Uint8Array(32) }))
  const cached = partialSign(share, APP_ID, 1)
  let generation = 1
  const row = (name: string, run: () => unknown): Row => ({
    name: `further key generation in a grant, ${name}`,
    value: measureUnits(run, REPEAT),
    unit: 'units',
  })
  return [
    row('cached partial key', () => wrap(cached.slice())),
    row('first of an epoch', () => wrap(partialSign(share, APP_ID, 1))),
    row('unseen app', () => wrap(partialSign(share, APP_ID, ++generation))),
  ]
}
