/**
 * The outgoing side of the peer transport: `PeerPort` over HTTP.
 *
 * URLs come from the on-chain operator set. No response is trusted: bodies have a size limit, the
 * caller verifies their hash, and redirects are refused. Every call has its own deadline, so a
 * silent peer delays only itself. A busy peer's Retry-After is honoured. Messages carry their own
 * signatures.
 * @module
 */
import * as z from 'zod'
import { tryJson } from '../../sdk/bytes.ts'
import type { Address, OperatorInfo } from '../../sdk/chain/types.ts'
import { type HttpResponse, requestBytes } from '../../sdk/http/node-http.ts'
import { CHECKPOINT_PATH, MAX_CHECKPOINT_BYTES } from '../../sdk/protocol/checkpoint.ts'
import { epochSetId } from '../../sdk/protocol/digest.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import { MAX_ATTESTATION_BYTES } from '../../sdk/wire/limits.ts'
import { MAX_BLOB_BYTES, type PeerPort, type PushResult } from '../epoch/ports.ts'

export const PEER_PATHS = {
  messages: '/v2/peer/messages',
  encryptionKey: '/v2/peer/encryption-key',
  evidence: '/v2/peer/evidence',
  blob: '/v2/blob',
  checkpoint: CHECKPOINT_PATH,
} as const

const MAX_RECORD_BYTES = 4096
/** A block hash, followed by evidence of the size that a pod may send. */
const MAX_PEER_EVIDENCE_BYTES = MAX_ATTESTATION_BYTES + 32
const PushResponse = z.strictObject({ result: z.enum(['accepted', 'later', 'refused']) })

/** Cap on a peer's Retry-After. */
const MAX_RETRY_AFTER_SECONDS = 30

export type PeerTransportOptions = {
  timeoutMs: number
  /** The key that the requests concern; default: the master key. */
  domain?: Domain
  /** Monotonic milliseconds. */
  clock?: () => number
}

export type PeerTransport = PeerPort & {
  fetchCheckpoint(peer: OperatorInfo): Promise<Uint8Array | undefined>
  /** The peer's copy of an operator's evidence, its own or another's (`evidence.ts`). */
  fetchEvidence(peer: OperatorInfo, operator: Address): Promise<Uint8Array | undefined>
}

/** The query string that selects a tenant's key. Without one, a request concerns the master key. */
export function keyQuery(domain: Domain | undefined): string {
  return domain?.delegation === undefined ? '' : `?key=${epochSetId(domain)}`
}

export function createPeerTransport(options: PeerTransportOptions): PeerTransport {
  const { timeoutMs, domain, clock = () => performance.now() } = options
  const busyUntil = new Map<string, number>()
  const call = async (
    { address, socket }: OperatorInfo,
    path: string,
    maxBytes: number,
    message?: Uint8Array,
  ): Promise<HttpResponse> => {
    // Forged proposals make this node request blobs. That must not keep it from learning a new key.
    const lane = path === PEER_PATHS.encryptionKey ? `${address}/key` : address
    if (clock() < (busyUntil.get(lane) ?? 0)) return { status: 503, body: new Uint8Array() }
    const response = await requestBytes({
      url: `${socket}${path}${keyQuery(domain)}`,
      ...(message === undefined
        ? { method: 'GET' }
        : {
            method: 'POST',
            headers: { 'content-type': 'application/octet-stream' },
            body: message,
          }),
      timeoutMs,
      maxBytes,
      peer: `operator ${address}`,
      keepAlive: true,
    })
    const seconds = Math.min(response.retryAfter ?? 0, MAX_RETRY_AFTER_SECONDS)
    if (seconds > 0) busyUntil.set(lane, clock() + 1000 * seconds)
    return response
  }
  const get = async (peer: OperatorInfo, path: string, maxBytes: number) => {
    const response = await call(peer, path, maxBytes)
    return response.status === 200 ? response.body : undefined
  }
  return {
    push: async (peer, message) =>
      parsePushResponse(await call(peer, PEER_PATHS.messages, MAX_RECORD_BYTES, message)),
    fetchBlob: (peer, hash) => get(peer, `${PEER_PATHS.blob}/${hash}`, MAX_BLOB_BYTES),
    fetchEncryptionKey: (peer) => get(peer, PEER_PATHS.encryptionKey, MAX_RECORD_BYTES),
    fetchCheckpoint: (peer) => get(peer, PEER_PATHS.checkpoint, MAX_CHECKPOINT_BYTES),
    fetchEvidence: (peer, operator) =>
      get(peer, `${PEER_PATHS.evidence}/${operator}`, MAX_PEER_EVIDENCE_BYTES),
  }
}

function parsePushResponse({ status, body }: HttpResponse): PushResult {
  if (status >= 400 && status < 500 && status !== 429) return 'refused'
  const response = status === 200 ? PushResponse.safeParse(tryJson(body)).data : undefined
  return response?.result ?? 'later'
}
