/** `kms-client` before it reaches a chain, and its key requests to operators that answer as Go's do. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { afterAll, describe, expect, it } from 'vitest'
import { verifyEcdsaAttestation } from '../../../kms/authorize/owner-signature.ts'
import { toHex } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import { operatorX, partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import { blsGroup } from '../../../sdk/crypto/group.ts'
import { sharingOver } from '../../../sdk/crypto/shamir.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../../sdk/wire/rsa-oaep.ts'
import {
  encodeSecretsResponse,
  encodeSignResponse,
  parseSecretsRequest,
  parseSignRequest,
} from '../../../sdk/wire/secrets.ts'
import { requestAppKey } from '../../../toolkit/cli/go-client/app-key.ts'
import type { Operators } from '../../../toolkit/cli/go-client/operators.ts'
import { runClient } from '../../../toolkit/cli/go-client/program.ts'

const ADMIN = new Uint8Array(32).fill(0xc5)
const KEY = toHex(ADMIN)

describe('a command line', () => {
  const DECRYPT = '-e sepolia decrypt --app-id my-app --encrypted-data 0x00'
  it.each<[string, number, RegExp]>([
    ['', 0, /get-pubkey/],
    ['-v', 0, /^kms-client version \d/],
    ['help decrypt', 0, /--encrypted-data value/],
    ['seal', 1, /unknown command/],
    ['encrypt', 1, /Required flags "app-id, data" not set/],
    ['encrypt --app-id my-app --data x', 1, /avs-address is required/],
    ['-e moon get-pubkey --app-id my-app', 1, /unknown environment/],
    ['encrypt --app-id my-app --data=', 1, /data to encrypt is required/],
    ['encrypt --app-id my-app --data \ufffd', 1, /not valid UTF-8/],
    [`encrypt --app-id my-app --data two ${KEY}`, 1, /Quote values/],
    ['encrypt --app-id my-app --data x --output out/', 1, /is a directory/],
    ['decrypt --app-id my-app --encrypted-data missing.hex', 1, /neither an existing file/],
    [`${DECRYPT} --encrypted-data 0x4942450200000001`, 1, /later key generation/],
    ['encrypt --app-id my-app --data x --generation 4294967296', 1, /at most/],
    [`${DECRYPT} --attestation gcp`, 1, /unsupported --attestation/],
    [`${DECRYPT} --attestation ecdsa`, 1, /private key is required/],
    [`${DECRYPT} --attestation ecdsa --ecdsa-private-key ${KEY}0`, 1, /64 hex digits/],
    [`${DECRYPT} --attestation ecdsa --ecdsa-private-key-file ${KEY}`, 1, /takes a path/],
    [
      `--rpc-url http://127.0.0.1:1/${KEY} ${DECRYPT} --ecdsa-private-key ${KEY}`,
      1,
      /not used.+CHAIN_UNAV/s,
    ],
  ])('"%s" ends with %i and quotes no secret', async (line, code, text) => {
    const lines: unknown[] = []
    const print = (said: unknown): void => void lines.push(said)
    const argv = line.split(' ').filter(Boolean)
    expect(await runClient(argv, { out: print, err: print })).toBe(code)
    expect(lines.join('\n')).toMatch(text)
    expect(lines.join('\n')).not.toContain(KEY.slice(2, 12))
  })
})

describe('a set of Go operators, of which the first is Byzantine', async () => {
  const polynomial = [11n, 22n, 33n]
  const addresses = ['1', '2', '3', '4'].map((digit): Address => `0x${digit.repeat(40)}`)
  const partialOf = (operator: Address, appId: string) => {
    const share = sharingOver(blsGroup).evaluatePolynomial(polynomial, operatorX(operator))
    return partialSign(operator === addresses[0] ? 5n : share, appId)
  }
  const answer = (operator: Address, route: string | undefined, body: Uint8Array): string => {
    if (route === 'app')
      return encodeSignResponse({
        operator,
        partial: partialOf(operator, parseSignRequest(body).appId),
      })
    const request = parseSecretsRequest(body)
    const evidence = { ...request, version: 'legacy', rsaPublicKey: request.rsaPubkeyTmp } as const
    verifyEcdsaAttestation(evidence, Date.now() / 1000)
    const partial = partialOf(operator, request.appId)
    const encryptedPartialSig = wrapPartial(parseRsaPublicKeyPem(request.rsaPubkeyTmp), { partial })
    return encodeSecretsResponse({ encryptedEnv: '', publicEnv: '', encryptedPartialSig })
  }
  const server = createServer(async (request, response) => {
    const [, operator, route] = (request.url ?? '').split('/')
    try {
      response.end(answer(operator as Address, route, await buffer(request)))
    } catch {
      response.writeHead(401).end('Invalid attestation')
    }
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  afterAll(() => void server.close())
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const view: Operators = {
    operators: addresses.map((address) => ({ address, url: `${base}/${address}` })),
    threshold: 3,
    tables: [],
    masterPublicKey: publicShareOf(11n),
    attestationTime: 0,
    freshness: undefined,
    isGo: true,
  }
  const request = { appId: 'my-app', threshold: 0, adminKey: undefined }

  it.each([undefined, ADMIN])(
    'recovers the app key with and without an admin key: %#',
    async (adminKey) => {
      expect(await requestAppKey(view, { ...request, adminKey })).toEqual(
        partialSign(11n, 'my-app'),
      )
    },
  )

  it.each([
    [2, 'KEY_MISMATCH'],
    [5, 'CONFIG_INVALID'],
  ])('fails instead of returning a wrong key with --threshold %i', async (threshold, code) => {
    await expect(requestAppKey(view, { ...request, threshold })).rejects.toMatchObject({ code })
  })
})
