/**
 * Everything a booting pod talks to, as stand-ins on loopback: an RPC provider with an EpochLog of
 * any age, operators that hold real shares but check no evidence, and an Attestation Agent.
 * @module
 */
import { buffer } from 'node:stream/consumers'
import { stringify } from 'smol-toml'
import { bytesToHex } from '../../sdk/bytes.ts'
import { partialSign } from '../../sdk/crypto/bls.ts'
import { parseRsaPublicKeyPem, wrapPartial } from '../../sdk/wire/rsa-oaep.ts'
import { encodeSecretsResponse, hashResponse, parseSecretsRequest } from '../../sdk/wire/secrets.ts'
import { encodeView, type OperatorView } from '../../sdk/wire/view.ts'
import { startAttestationAgent } from '../../toolkit/sim/aa.ts'
import { APP_ID, evidenceJson, listen } from '../helper/kit.ts'
import { AGED_CONTRACTS, startAgedChain } from './aged-chain.ts'
import { AGED_DOMAIN, type AgedLog, blockAt, blockOfEpoch } from './aged-log.ts'

export type Reply = { status?: number; headers?: Record<string, string>; body: string | Uint8Array }

export type PodNetwork = {
  /** Any path that ends in `/v2/view` is a bootstrap server, and in `/ADDRESS/secrets` an operator. */
  url: string
  view: OperatorView
  /** `paths` are of requests other than RPC calls. */
  seen: { paths: string[]; rpcMethods: string[] }
  /** Replaces the responses of operators and bootstrap servers. */
  tamper: (path: string, honest: Reply) => Reply | Promise<Reply>
  /** A pinned eigenx.toml: with these bootstrap servers or, without any, with the RPC provider. */
  toml(bootstrapUrls?: readonly string[]): string
  reset(): void
  stop(): Promise<void>
}

/** @param expose - Gives the provider and each operator an origin of its own, which leads to this URL. */
export async function startPodNetwork(
  log: AgedLog,
  epoch: number,
  expose = async (url: string): Promise<string> => url,
): Promise<PodNetwork> {
  const chain = await startAgedChain(log, blockOfEpoch(epoch) + 170)
  const provider = chain.url
  const agent = await startAttestationAgent({ getEvidence: evidenceJson })
  const {
    body: output,
    output: { activateAt: version },
  } = log.winner(epoch)
  const freshnessBlock = blockAt(chain.final()).hash
  const partials = new Map(
    log.members.map(({ address, share }) => [`${address}`, partialSign(share, APP_ID)]),
  )

  const refuse = (status: number, code: string): Reply => ({
    status,
    body: JSON.stringify({ code }),
  })
  const reply = (path: string, body: Uint8Array): Reply => {
    if (path.endsWith('/v2/view')) return { body: encodeView(network.view) }
    if (path.endsWith('/v2/output')) return { body: output }
    const partial = partials.get(path.split('/').at(-2) ?? '')
    if (partial === undefined) return { status: 404, body: '' }
    const request = parseSecretsRequest(body)
    if (request.freshnessBlock !== freshnessBlock) return refuse(401, 'EVIDENCE_STALE')
    if (![0, version].includes(request.attestationTime)) return refuse(404, 'KEY_VERSION_NOT_FOUND')
    const fields = { encryptedEnv: '', publicEnv: '{"A":"genuine"}', version }
    const recipient = parseRsaPublicKeyPem(request.rsaPubkeyTmp)
    const encryptedPartialSig = wrapPartial(recipient, {
      partial,
      responseHash: hashResponse('', fields),
    })
    return { body: encodeSecretsResponse({ ...fields, encryptedPartialSig }) }
  }
  const relay = async (body: string): Promise<Reply> => {
    network.seen.rpcMethods.push(JSON.parse(body).method)
    const response = await fetch(provider, { method: 'POST', body })
    return { body: await response.text() }
  }
  const serve = async (path: string, body: Buffer): Promise<Reply> => {
    if (path === '/') return await relay(body.toString())
    network.seen.paths.push(path)
    return await network.tamper(path, reply(path, body))
  }
  const { url, stop } = await listen((request, response) => {
    buffer(request)
      .then((body) => serve(request.url ?? '/', body))
      .then(({ status = 200, headers, body }) => response.writeHead(status, headers).end(body))
      .catch(() => response.destroy())
  })
  const rpcUrl = await expose(url)
  const operators = await Promise.all(
    log.members.map(async ({ address }) => ({ address, url: `${await expose(url)}/${address}` })),
  )
  chain.socketOf = (address) => operators.find((one) => one.address === address)?.url ?? ''

  const initial = (): Pick<PodNetwork, 'seen' | 'tamper'> => ({
    seen: { paths: [], rpcMethods: [] },
    tamper: (_, honest) => honest,
  })
  const network: PodNetwork = {
    ...initial(),
    url,
    view: { freshnessBlock, output, operators },
    toml: (bootstrapUrls) =>
      stringify({
        app_id: APP_ID,
        chain: { chain_id: AGED_DOMAIN.chainId, rpc_urls: bootstrapUrls ? undefined : [rpcUrl] },
        operators: {
          avs_address: AGED_DOMAIN.avs,
          allocation_manager: AGED_CONTRACTS.allocationManager,
          key_registrar: AGED_CONTRACTS.keyRegistrar,
          epoch_log: AGED_DOMAIN.epochLog,
          master_public_key: bytesToHex(log.mpk),
          bootstrap_urls: bootstrapUrls,
        },
        attestation: { aa_url: agent.url },
      }),
    reset: () => void Object.assign(network, initial()),
    stop: async () => {
      chain.stop()
      await Promise.all([stop(), agent.stop()])
    },
  }
  return network
}
