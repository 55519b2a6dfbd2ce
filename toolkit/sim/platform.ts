/**
 * A delegation tenant on a devnet, like iExec's Nox: a contract, a gateway that authorizes readers,
 * and data under a key that the operators share. The manager of `eigenx-tee delegation serve` sits
 * between the gateway and the operators.
 * @module
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { keyQuery } from '../../kms/peer/transport.ts'
import { type Hex, parseHex, toHex, tryJson, utf8ToBytes } from '../../sdk/bytes.ts'
import { createHelperTransport } from '../../sdk/client/transport.ts'
import { delegate, POINT_BYTES } from '../../sdk/crypto/delegation.ts'
import { createDelegationKey, decryptDelegated, encryptForKey } from '../../sdk/delegation.ts'
import { type HttpExchange, requestBytes } from '../../sdk/http/node-http.ts'
import { parseCertifiedBody } from '../../sdk/protocol/output.ts'
import {
  DELEGATE_PATH,
  DELEGATE_TYPES,
  type DelegateResponse,
  delegateDomain,
  SEALED_PREFIX,
  type SignedDelegation,
  sealedPartial,
} from '../../sdk/wire/delegation.ts'
import { encryptOaep, parseRsaPublicKeyDer } from '../../sdk/wire/rsa-oaep.ts'
import { startManager } from '../manager/serve.ts'
import { waitForFinality } from './app.ts'
import { platformCall, randomSalt, send } from './contracts/deploy.ts'
import type { Devnet } from './devnet.ts'
import type { Operator } from './operators.ts'

const POLL_MS = 100

export type Platform = Awaited<ReturnType<typeof openPlatform>>

/** Waits for the operators' second key, and names it and a gateway in the contract. */
export async function openPlatform({ contracts, operators }: Devnet, signal?: AbortSignal) {
  const { chainId, platform: contract, rpcUrl, deployerKey } = contracts
  const query = keyQuery({ ...contracts, delegation: { chainId, contract } })
  const outputs = await Promise.all(
    operators.map(async ({ url }) => {
      for (;;) {
        const response = await fetch(`${url}/v2/output${query}`, { signal: signal ?? null })
        if (response.ok) return new Uint8Array(await response.arrayBuffer())
        await sleep(POLL_MS, undefined, { signal })
      }
    }),
  )
  const [output = new Uint8Array()] = outputs
  const publicKey = toHex(parseCertifiedBody(output).output.mpk.subarray(0, POINT_BYTES))
  const gateway = privateKeyToAccount(generatePrivateKey())
  await send(rpcUrl, deployerKey, [
    platformCall(contracts, 'setGateway', [gateway.address]),
    platformCall(contracts, 'setKmsPublicKey', [publicKey]),
  ])
  await waitForFinality(rpcUrl)
  return { chainId, contract, gateway, publicKey, output, rpcUrl }
}

const SAMPLE_DATA = 'what one reader may know'

/**
 * Starts a simulated reader, whose `read` decrypts fixed sample data by delegation: the operators
 * encrypt their parts of the data's secret to the reader's key.
 * @param socketPath - The helper socket of the pod for which the manager runs. The manager is the HTTP
 *   server that passes the reader's requests on to the operators. It runs until `stop` is called.
 */
export async function startReader(platform: Platform, socketPath: string) {
  const { publicKey, output: certifiedDkgOutput } = platform

  // The manager calls the operators through this client, in which `read` can forge a response.
  const { httpClient, setForgery } = createForgingClient()
  const [manager, readerKey] = await Promise.all([
    startTenantManager(platform, socketPath, httpClient),
    createDelegationKey({ sealed: true }),
  ])
  const managerUrl = `http://127.0.0.1:${manager.port}`
  const encrypted = encryptForKey({ publicKey, data: SAMPLE_DATA })

  /** @param byzantine - An operator whose response is replaced by one from a wrong share. */
  const read = async (byzantine?: Operator) => {
    const message = {
      ephemeralPubKey: encrypted.ephemeralPubKey,
      targetPubKey: readerKey.encryptionPubKey,
    }
    setForgery(byzantine && forgeResponse(byzantine, message))
    const encryptedSharedSecret = await requestDelegation(platform, managerUrl, message)

    const loadOutput = async () => certifiedDkgOutput
    const opened = await decryptDelegated({
      ...encrypted,
      ...readerKey,
      encryptedSharedSecret,
      loadOutput,
    })
    return { isRight: new TextDecoder().decode(opened.data) === SAMPLE_DATA, liars: opened.liars }
  }
  return { platform, managerUrl, read, stop: manager.stop }
}

type Forgery = ReturnType<typeof forgeResponse>

/** The manager's HTTP client. While a forgery is set, it replaces the response of one operator. */
function createForgingClient() {
  let forgery: Forgery | undefined
  const setForgery = (next: Forgery | undefined): void => {
    forgery = next
  }
  const httpClient: HttpExchange = async (request) => {
    const response = await requestBytes(request)
    if (request.url !== forgery?.url) return response

    const forged = { ...Object(tryJson(response.body)), answers: forgery.answers }
    return { ...response, body: utf8ToBytes(JSON.stringify(forged)) }
  }
  return { httpClient, setForgery }
}

function startTenantManager(platform: Platform, socketPath: string, exchange: HttpExchange) {
  const { chainId } = platform
  return startManager({
    tenants: [platform],
    port: 0,
    helper: createHelperTransport(socketPath),
    exchange,
    // A manager follows the tenant's EpochLog, even if the pod has no RPC provider.
    viewer: (config, options) =>
      createQuorumViewer(
        { ...config, chain: { chainId, rpcUrls: [platform.rpcUrl], quorum: 1 } },
        options,
      ),
    log: () => undefined,
  })
}

/** As the gateway: authorizes the reader, and gets the encrypted shared secret from the manager. */
async function requestDelegation(
  { chainId, gateway }: Platform,
  managerUrl: string,
  message: Omit<SignedDelegation, 'authorization'>,
): Promise<Hex> {
  const authorization = await gateway.signTypedData({
    domain: delegateDomain(chainId),
    types: DELEGATE_TYPES,
    primaryType: 'DelegateAuthorization',
    message,
  })

  const url = `${managerUrl}/v0/delegate?chain_id=${chainId}`
  const response = await fetch(`${url}&salt=${randomSalt()}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${authorization}` },
    body: JSON.stringify(message),
  })
  const { encryptedSharedSecret, error }: { encryptedSharedSecret?: Hex; error?: string } =
    await response.json()
  if (encryptedSharedSecret === undefined) throw new Error(`the manager refused: ${error}`)
  return encryptedSharedSecret
}

export type Reader = Awaited<ReturnType<typeof startReader>>

/** The response of an operator that uses a wrong share. */
function forgeResponse(
  { url, address: operator }: Operator,
  { ephemeralPubKey, targetPubKey }: Omit<SignedDelegation, 'authorization'>,
) {
  const ephemeral = parseHex(ephemeralPubKey) ?? new Uint8Array()
  const wrongShare = 2n
  const { partials, proof } = delegate(wrongShare, [ephemeral])
  const [partial = ephemeral] = partials
  const target = parseHex(targetPubKey.slice(SEALED_PREFIX.length)) ?? new Uint8Array()
  const part = sealedPartial.encode({ operator, ephemeral, partial, proof })
  const sealed = toHex(encryptOaep(parseRsaPublicKeyDer(target), part))
  const answers: DelegateResponse['answers'] = [{ sealed }]
  return { url: `${url}${DELEGATE_PATH}`, answers }
}
