/** Whatever one of four operators responds, the pod gets its key. */
import { sha256 } from '@noble/hashes/sha2.js'
import { expect, test } from 'vitest'
import { createRequestKey } from '../../../helper/identity/request-key.ts'
import { runQuorumRound } from '../../../helper/quorum/round.ts'
import type { KeyTable } from '../../../helper/quorum/types.ts'
import { toHex, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { partialSign } from '../../../sdk/crypto/bls.ts'
import type { HttpResponse } from '../../../sdk/http/node-http.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../../sdk/wire/rsa-oaep.ts'
import { encodeSecretsResponse, hashResponse } from '../../../sdk/wire/secrets.ts'
import { hostileVariants } from '../../kit/hostile-json.ts'
import { DOMAIN } from '../../kms/kit.ts'
import { APP_ID, makeCluster } from '../kit.ts'

const VERSION = 1_700_000_000
const ENVIRONMENT = { encryptedEnv: 'aa', publicEnv: '{"A":"1"}' }
const cluster = makeCluster(4)
const table = cluster.table(VERSION)
const [faulty = '0x'] = cluster.addresses
const key = await createRequestKey()
const recipient = toHex(sha256(key.publicPem))
const operators = cluster.addresses.map((address) => ({ address, url: `https://${address}` }))

function grantOf(
  operator: Address,
  changes: object = {},
  partial = partialSign(cluster.shareOf(operator), APP_ID),
) {
  const receipt = { record: JSON.stringify({ recipient, place: 1 }), proof: new Uint8Array(96) }
  const fields = {
    ...ENVIRONMENT,
    operator,
    version: VERSION,
    marks: ['tcb-grace'],
    receipt,
    ...changes,
  }
  const wrapped = { partial, responseHash: hashResponse('', fields) }
  const encryptedPartialSig = wrapPartial(parseRsaPublicKeyPem(key.publicPem), wrapped)
  return utf8ToBytes(encodeSecretsResponse({ ...fields, encryptedPartialSig }))
}
const honest = new Map(operators.map(({ address, url }) => [`${url}/secrets`, grantOf(address)]))

/** RSA is most of the cost, and most ciphertexts repeat. */
const opened = new Map<string, ReturnType<typeof key.unwrap>>()
function unwrap(ciphertext: Uint8Array) {
  const result = opened.get(toHex(ciphertext)) ?? key.unwrap(ciphertext)
  opened.set(toHex(ciphertext), result)
  return result
}

/** The faulty operator responds first. */
async function expectKey(name: string, response: HttpResponse, tables: KeyTable[] = [table]) {
  const exchange = async ({ url }: { url: string }) => {
    if (url.includes(faulty)) return response
    await new Promise(setImmediate)
    return { status: 200, body: honest.get(url) ?? new Uint8Array() }
  }
  const { masterPublicKey, threshold } = cluster
  const result = await runQuorumRound(
    { exchange, unwrap },
    {
      ...{ appId: APP_ID, stackId: '', recipient, domain: DOMAIN, masterPublicKey, threshold },
      ...{ operators, tables, environment: undefined, allowPlainHttp: false },
      ...{ body: new Uint8Array(), timeoutMs: 30_000 },
    },
  ).catch((error: unknown) => error)
  expect(result, name).toMatchObject({ appKey: cluster.appKey, environment: ENVIRONMENT })
}

test.each([
  [200, tryJson(grantOf(faulty))],
  [401, { code: 'EVIDENCE_INVALID', message: 'no', hint: 'none' }],
])(
  'no variant of a response with status %i fails a round',
  async (status, json) => {
    for (const { name, body } of hostileVariants(json)) await expectKey(name, { status, body })
  },
  240_000,
)

test('no malformed receipt in an authenticated response fails a round', async () => {
  for (const { name, body } of hostileVariants({ recipient, place: 1 })) {
    const receipt = { record: Buffer.from(body).toString(), proof: new Uint8Array(96) }
    await expectKey(name, { status: 200, body: grantOf(faulty, { receipt }) })
  }
}, 240_000)

test.each([
  ['with', [table]],
  ['without', []],
])('no invalid partial key fails a round, %s public shares', async (_, tables) => {
  const other = partialSign(cluster.shareOf(cluster.addresses[1] ?? faulty), APP_ID)
  const firstBytes = [0x00, 0x40, 0x80, 0xa0, 0xc0, 0xe0, 0xff]
  const points = firstBytes.map((first) => Uint8Array.of(first, ...new Uint8Array(47)))
  for (const partial of [...points, new Uint8Array(48).fill(0x9f), other])
    await expectKey(toHex(partial), { status: 200, body: grantOf(faulty, {}, partial) }, tables)
})
