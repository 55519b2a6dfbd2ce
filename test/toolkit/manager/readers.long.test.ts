/**
 * Readers of a Nox platform whose key four operators share. One of them lies, and is named.
 *
 * Where EIGENX_TEE_NOX_SDK names a checkout of iExec's nox-handle-sdk, its unchanged source reads
 * along. For sealed answers two of its functions are exchanged, as a platform would do it.
 */
import { join } from 'node:path'
import { recoverTypedDataAddress } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { fromUintBE, type Hex, toHex, uintBE } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import {
  createDelegationKey,
  type DecryptDelegatedInput,
  type Decrypted,
  type Delegable,
  decryptDelegated,
  encryptForKey,
} from '../../../sdk/delegation.ts'
import { encodeCertifiedBody } from '../../../sdk/protocol/output.ts'
import { SEALED_PREFIX } from '../../../sdk/wire/delegation.ts'
import {
  ACCESS_TYPES,
  accessDomain,
  gateway,
  handleOf,
  startGateway,
} from '../../helper/delegation/gateway.ts'
import { CONTRACT, createNoxWorld } from '../../helper/delegation/kit.ts'
import { GENESIS } from '../../sdk/protocol/kit.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }

const VALUE = 2n ** 200n + 42n
const HANDLE = handleOf(1)
const { chainId } = nox
const user = privateKeyToAccount(generatePrivateKey())

const world = await createNoxWorld()
const output = {
  ...GENESIS,
  members: world.operators.map((address) => ({ address, encryptionKey: new Uint8Array(32) })),
  publicShares: [...world.table.publicShares.values()],
}
const loadOutput = async () => encodeCertifiedBody({ output, certificate: { signatures: [] } })
let place: Awaited<ReturnType<typeof startGateway>>

beforeAll(async () => {
  world.state.behaviours[1] = 'wrong share'
  const data = encryptForKey({ publicKey: toHex(world.publicKey), data: uintBE(VALUE, 32) })
  place = await startGateway(world.app, CONTRACT, new Map([[HANDLE, data]]))
})
afterAll(() => place.stop())

type Answer = { payload: Delegable & { encryptedSharedSecret: Hex } }

/** What a client of the gateway has to do, in full. */
async function readWithOurs(sealed: boolean): Promise<Decrypted> {
  const { privateKey, encryptionPubKey } = await createDelegationKey({ sealed })
  const now = Math.floor(Date.now() / 1000)
  const payload = {
    userAddress: user.address,
    encryptionPubKey,
    notBefore: now - 60,
    expiresAt: now + 3540,
  }
  const signature = await user.signTypedData({
    domain: accessDomain(CONTRACT),
    types: ACCESS_TYPES,
    primaryType: 'DataAccessAuthorization',
    message: { ...payload, notBefore: BigInt(now - 60), expiresAt: BigInt(now + 3540) },
  })
  const authorization = `EIP712 ${btoa(JSON.stringify({ payload, signature }))}`
  const url = `${place.url}/v0/secrets/${HANDLE}?chain_id=${chainId}&salt=${nox.salt}`
  const answer: Answer = await (await fetch(url, { headers: { authorization } })).json()
  return decryptDelegated({ ...answer.payload, privateKey, loadOutput })
}

// biome-ignore lint/style/noProcessEnv: names a place of this machine
const CHECKOUT = process.env.EIGENX_TEE_NOX_SDK
type Secret = Pick<DecryptDelegatedInput, 'privateKey' | 'encryptedSharedSecret'>

async function readWithTheirs(sealed: boolean): Promise<Decrypted> {
  const file = (path: string) => join(CHECKOUT ?? '', 'src', path)
  let liars: readonly Address[] = []
  vi.resetModules()
  if (sealed) {
    const rsa = await vi.importActual<{
      exportRsaPublicKey: (key: CryptoKeyPair) => Promise<string>
    }>(file('utils/rsa.ts'))
    vi.doMock(file('utils/rsa.ts'), () => ({
      ...rsa,
      exportRsaPublicKey: async (key: CryptoKeyPair) =>
        `${SEALED_PREFIX}${await rsa.exportRsaPublicKey(key)}`,
      rsaDecrypt: async (input: { privateKey: CryptoKey; ciphertext: Hex }): Promise<Secret> => ({
        privateKey: input.privateKey,
        encryptedSharedSecret: input.ciphertext,
      }),
    }))
    vi.doMock(file('utils/ecies.ts'), () => ({
      eciesDecrypt: async (input: { ciphertext: Hex; iv: Hex; sharedSecret: Secret }) => {
        const opened = await decryptDelegated({ ...input, ...input.sharedSecret, loadOutput })
        liars = opened.liars
        return toHex(opened.data)
      },
    }))
  }
  const { decrypt } = await import(file('methods/decrypt.ts'))
  const { ApiService } = await import(file('services/api/ApiService.ts'))
  const { InMemoryStorageService } = await import(
    file('services/storage/InMemoryStorageService.ts')
  )
  const verifyTypedData = (data: object, signature: Hex) =>
    recoverTypedDataAddress({ ...data, signature } as Parameters<typeof recoverTypedDataAddress>[0])
  const { value }: { value: bigint } = await decrypt({
    handle: HANDLE,
    apiService: new ApiService(place.url, {
      gatewayAddress: gateway.address,
      chainId,
      verifyTypedData,
    }),
    blockchainService: {
      getChainId: async () => chainId,
      getAddress: async () => user.address,
      readContract: async () => true,
      signTypedData: (data: Parameters<typeof user.signTypedData>[0]) => user.signTypedData(data),
    },
    storageService: new InMemoryStorageService(),
    config: { smartContractAddress: CONTRACT },
  })
  return { data: uintBE(value, 32), liars }
}

describe.each([
  ['the SDK of this package', readWithOurs, false],
  ['iExec’s own SDK', readWithTheirs, CHECKOUT === undefined],
] as const)('%s', (_, read, isLeftOut) => {
  test.skipIf(isLeftOut)(
    'reads through an unchanged gateway; the manager reports the Byzantine operator',
    async () => {
      world.liars.splice(0)
      expect(fromUintBE((await read(false)).data)).toBe(VALUE)
      expect(world.liars.map(({ operator }) => operator)).toEqual([world.operators[1]])
    },
  )

  test.skipIf(isLeftOut)(
    'reads results that the manager cannot see, and identifies the Byzantine operator itself',
    async () => {
      const { data, liars } = await read(true)
      expect(fromUintBE(data)).toBe(VALUE)
      expect(liars).toEqual([world.operators[1]])
    },
  )
})
