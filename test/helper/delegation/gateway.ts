/**
 * The part of a Nox gateway that readers meet: it checks who asks, has the manager delegate, and
 * signs what it passes on. Facts are from iExec's nox-handle-sdk, which is its client.
 */
import { createServer } from 'node:http'
import type { Hono } from 'hono'
import { type LocalAccount, recoverTypedDataAddress } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { type Hex, toHex } from '../../../sdk/bytes.ts'
import type { Address } from '../../../sdk/chain/types.ts'
import type { Delegable } from '../../../sdk/delegation.ts'
import {
  DELEGATE_TYPES,
  delegateDomain,
  type SignedDelegation,
} from '../../../sdk/wire/delegation.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }

const { chainId } = nox
export const gateway = privateKeyToAccount(nox.gatewayKey as Hex)

export const ACCESS_TYPES = {
  DataAccessAuthorization: [
    { name: 'userAddress', type: 'address' },
    { name: 'encryptionPubKey', type: 'string' },
    { name: 'notBefore', type: 'uint256' },
    { name: 'expiresAt', type: 'uint256' },
  ],
} as const
export const accessDomain = (verifyingContract: Address) =>
  ({ name: 'Handle Gateway', version: '1', chainId, verifyingContract }) as const

type Access = {
  payload: { userAddress: Address; encryptionPubKey: string; notBefore: number; expiresAt: number }
  signature: Hex
}

/**
 * @param manager - Takes `POST /v0/delegate`.
 * @param stored - By handle.
 */
export async function startGateway(
  manager: Pick<Hono, 'request'>,
  contract: Address,
  stored: ReadonlyMap<string, Delegable>,
) {
  const answer = async (url: URL, authorization = ''): Promise<unknown> => {
    const handle = url.pathname.split('/').at(-1) ?? ''
    const salt = url.searchParams.get('salt') as Hex
    const { payload, signature }: Access = JSON.parse(atob(authorization.replace('EIP712 ', '')))
    const reader = await recoverTypedDataAddress({
      domain: accessDomain(contract),
      types: ACCESS_TYPES,
      primaryType: 'DataAccessAuthorization',
      message: {
        ...payload,
        notBefore: BigInt(payload.notBefore),
        expiresAt: BigInt(payload.expiresAt),
      },
      signature,
    })
    const data = stored.get(handle)
    if (reader !== payload.userAddress || data === undefined) throw new Error('no access')
    const { ephemeralPubKey, iv, ciphertext } = data
    const keys = { ephemeralPubKey, targetPubKey: payload.encryptionPubKey }
    const { authorization: signed } = await signRead(gateway, chainId, keys)
    const delegated = await manager.request(`/v0/delegate?chain_id=${chainId}&salt=${salt}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', authorization: `Bearer ${signed}` },
      body: JSON.stringify(keys),
    })
    if (delegated.status !== 200) throw new Error(await delegated.text())
    const { encryptedSharedSecret }: { encryptedSharedSecret: Hex } = await delegated.json()
    const message = { handle, ciphertext, encryptedSharedSecret, iv }
    const text = { type: 'string' } as const
    return {
      payload: message,
      signature: await gateway.signTypedData({
        domain: { name: 'Handle Gateway', version: '1', chainId, salt },
        types: { HandleCryptoMaterial: Object.keys(message).map((name) => ({ name, ...text })) },
        primaryType: 'HandleCryptoMaterial',
        message,
      }),
    }
  }
  const server = createServer((request, response) => {
    const send = (status: number, value: unknown) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value))
    answer(new URL(request.url ?? '', 'http://gateway'), request.headers.authorization).then(
      (value) => send(200, value),
      (error) => send(500, { error: 'kms', message: String(error) }),
    )
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const bound = server.address()
  const port = typeof bound === 'object' ? bound?.port : undefined
  return {
    url: `http://127.0.0.1:${port}` as const,
    stop: () => {
      server.close()
      server.closeAllConnections()
    },
  }
}

export async function signRead(
  signer: Pick<LocalAccount, 'signTypedData'>,
  chain: number,
  keys: Omit<SignedDelegation, 'authorization'>,
): Promise<SignedDelegation> {
  const authorization = await signer.signTypedData({
    domain: delegateDomain(chain),
    types: DELEGATE_TYPES,
    primaryType: 'DelegateAuthorization',
    message: keys,
  })
  return { ...keys, authorization }
}

export function postRead(
  managerUrl: string,
  chain: number,
  { authorization, ...keys }: SignedDelegation,
): Promise<Response> {
  return fetch(`${managerUrl}/v0/delegate?chain_id=${chain}&salt=${nox.salt}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${authorization}` },
    body: JSON.stringify(keys),
  })
}

/** Names a value of the type uint256. */
export const handleOf = (number: number): Hex => {
  const bytes = new Uint8Array(32)
  new DataView(bytes.buffer).setUint32(1, chainId)
  bytes.set([35], 5)
  bytes.set([number], 31)
  return toHex(bytes)
}
