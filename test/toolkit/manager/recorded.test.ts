/** Every exchange that was recorded of nox-kms 0.6.0, with our manager and four operators. */
import { createPrivateKey } from 'node:crypto'
import { recoverTypedDataAddress } from 'viem'
import { expect, test } from 'vitest'
import { type Hex, parseHex, toHex } from '../../../sdk/bytes.ts'
import { DELEGATE_TYPES, delegateDomain } from '../../../sdk/wire/delegation.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { MANAGER_API } from '../../../toolkit/manager/api.ts'
import { createNoxWorld } from '../../helper/delegation/kit.ts'
import { holdToApi } from '../../kit/openapi.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }
import recorded from '../../vectors/nox/recorded.json' with { type: 'json' }

/** What no gateway sends, and ours refuses. */
const REFUSED: Readonly<Record<string, number>> = {
  'v of EIP-155': 401,
  'K of prefix 05': 400,
  'RSA-1792': 400,
  'array in place of object': 422,
}

const { app, account } = await createNoxWorld()
const key = createPrivateKey({
  key: Buffer.from(recorded.rsaPrivateKeyPkcs8, 'hex'),
  format: 'der',
  type: 'pkcs8',
})
const beforeColon = (text: string) => text.replace(/^{"error":"|"}$/g, '').split(':')[0]

holdToApi(MANAGER_API, app)

test('serves its OpenAPI document and its health', async () => {
  const { paths } = await (await app.request('/openapi.json')).json()
  expect(Object.keys(paths)).toEqual(['/v0/delegate', '/health'])
  expect((await app.request('/health')).status).toBe(200)
})

test.each(recorded.rows)('$name', async ({ name, request, noxKms }) => {
  const { method, path, query, headers, body } = request
  const answer = await app.request(`${path}?${query}`, {
    method,
    headers: headers as unknown as Record<string, string>,
    ...(method === 'GET'
      ? {}
      : { body: body.startsWith('3000002') ? 'x'.repeat(3_000_002) : body }),
  })
  expect(answer.status).toBe(REFUSED[name] ?? noxKms.status)
  const text = await answer.text()
  if (REFUSED[name] !== undefined) return
  if (noxKms.status !== 200) {
    expect(beforeColon(text)).toBe(beforeColon(noxKms.body ?? ''))
    expect(answer.headers.get('allow')).toBe(noxKms.allow ?? null)
    expect(answer.headers.get('content-type')?.toLowerCase() ?? null).toBe(noxKms.type)
    return
  }
  const { encryptedSharedSecret, proof } = JSON.parse(text)
  const secret = decryptOaep(key, parseHex(encryptedSharedSecret) ?? new Uint8Array())
  expect(toHex(secret)).toBe(nox.sharedSecretX)
  const signer = await recoverTypedDataAddress({
    domain: delegateDomain(nox.chainId, nox.salt as Hex),
    types: DELEGATE_TYPES,
    primaryType: 'DelegateResponseProof',
    message: { encryptedSharedSecret },
    signature: proof,
  })
  expect(signer).toBe(account.address)
})
