/**
 * One call over ttrpc, which the daemons of a Confidential Containers guest speak on Unix sockets.
 * A call is one connection with one request and one response.
 *
 * A frame is u32 length of the message, u32 stream, u8 type (1 request, 2 response), u8 flags, all
 * big-endian, then the message. Clients use odd stream numbers. Source: containerd/ttrpc,
 * PROTOCOL.md.
 * @module
 */
import { createConnection } from 'node:net'
import { createByteCollector } from '../../sdk/byte-collector.ts'
import { concatBytes, uintBE } from '../../sdk/bytes.ts'
import { EigenxError, inputTooLarge } from '../../sdk/errors.ts'
import { AGENT_LOG, protocolError } from './evidence.ts'
import { encodeTtrpcRequest, parseTtrpcResponse } from './ttrpc-messages.ts'

export type TtrpcCall = {
  /** Absolute path. */
  socketPath: string
  service: string
  method: string
  /** Protobuf. */
  payload: Uint8Array
  /** For the whole call, in milliseconds. */
  timeoutMs: number
  /** Maximum response size, in bytes. The protocol allows 4 MiB. */
  maxBytes: number
}

const PEER = 'Attestation Agent'
const HEADER_SIZE = 10
const STREAM = 1
const REQUEST = 1
const RESPONSE = 2
const UNIMPLEMENTED = 12
/** google.rpc.Code. */
const CODES =
  'OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED'.split(
    ' ',
  )

/**
 * @returns The payload of the response, protobuf.
 * @throws EigenxError AGENT_UNREACHABLE, AGENT_PROTOCOL, INPUT_TOO_LARGE, TIMEOUT
 */
export async function callTtrpc(call: TtrpcCall): Promise<Uint8Array> {
  const response = parseTtrpcResponse(await exchangeFrame(call))
  if (response === undefined) throw protocolError('its response is not a valid message')
  const { code, payload } = response
  if (code === 0) return payload
  throw protocolError(`it responds to ${call.method} with ${CODES[code] ?? 'an unknown status'}`, {
    hint: code === UNIMPLEMENTED ? 'Use a guest image with newer guest components.' : AGENT_LOG,
  })
}

function exchangeFrame(call: TtrpcCall): Promise<Uint8Array> {
  const { timeoutMs } = call
  return new Promise((resolve, reject) => {
    const take = createFrameReader(call)
    const socket = createConnection({ path: call.socketPath })
    const settle = (outcome: { frame: Uint8Array } | { error: EigenxError }): void => {
      clearTimeout(timer)
      socket.destroy()
      if ('frame' in outcome) resolve(outcome.frame)
      else reject(outcome.error)
    }
    const timer = setTimeout(() => settle({ error: timedOut(timeoutMs) }), timeoutMs)
    socket.on('connect', () => socket.write(encodeCall(call)))
    socket.on('data', (chunk: Uint8Array) => {
      const outcome = take(chunk)
      if (outcome !== undefined) settle(outcome)
    })
    socket.on('error', (cause) => settle({ error: unreachable(cause) }))
    socket.on('close', () => settle({ error: protocolError('it hung up before its response') }))
  })
}

function encodeCall({ service, method, payload, timeoutMs }: TtrpcCall): Uint8Array {
  const timeoutNano = BigInt(timeoutMs) * 1_000_000n
  const message = encodeTtrpcRequest({ service, method, payload, timeoutNano })
  return concatBytes(
    uintBE(message.length, 4),
    uintBE(STREAM, 4),
    Uint8Array.of(REQUEST, 0),
    message,
  )
}

/** Collects chunks until the response is complete. A wrong header ends the call at once. */
function createFrameReader({ maxBytes }: TtrpcCall) {
  const received = createByteCollector()
  let size = 0
  let length: number | undefined
  return (chunk: Uint8Array): { frame: Uint8Array } | { error: EigenxError } | undefined => {
    received.append(chunk)
    size += chunk.length
    if (size < HEADER_SIZE) return undefined
    if (length === undefined) {
      const view = new DataView(received.bytes().buffer)
      length = view.getUint32(0)
      if (length > maxBytes) return { error: tooLarge(maxBytes) }
      if (view.getUint32(4) !== STREAM || view.getUint8(8) !== RESPONSE)
        return { error: protocolError('it sent a frame that is not a response') }
    }
    if (size < HEADER_SIZE + length) return undefined
    // Bytes after the frame are ignored.
    return { frame: received.bytes().subarray(HEADER_SIZE, HEADER_SIZE + length) }
  }
}

const unreachable = (cause: unknown) =>
  new EigenxError('AGENT_UNREACHABLE', `${PEER} cannot be reached`, { endpoint: PEER }, { cause })

const timedOut = (afterMs: number) =>
  new EigenxError('TIMEOUT', `${PEER} did not respond within ${afterMs} ms`, {
    what: PEER,
    afterMs,
  })

const tooLarge = (limit: number) =>
  inputTooLarge('agent', 'answer', limit, `${PEER} responds with more than ${limit} bytes`)
