/**
 * The TPM 2.0 commands that read an NV index and quote the SHA-256 bank. All passwords are empty.
 * Source: TCG TPM 2.0 Library, Part 2 (Structures) and Part 3 (Commands).
 * @module
 */
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { concatBytes, equalBytes, uintBE } from '../../sdk/bytes.ts'
import { parseTpmQuote } from '../azure/tpm-quote.ts'
import { protocolError } from './evidence.ts'
import type { Tpm } from './tpm-device.ts'

export const COMMANDS = {
  CreatePrimary: 0x131,
  NV_Read: 0x14e,
  Quote: 0x158,
  FlushContext: 0x165,
  NV_ReadPublic: 0x169,
  PCR_Read: 0x17e,
} as const
export const ALGORITHM = { sha256: 0x0b, null: 0x10, ecdsa: 0x18 } as const
const HANDLE = { owner: 0x4000_0001, password: 0x4000_0009, endorsement: 0x4000_000b } as const
const TAG = { noSessions: 0x8001, sessions: 0x8002 } as const
/** TPM_RC_YIELDED, TPM_RC_TESTING and TPM_RC_RETRY. */
const BUSY = [0x908, 0x90a, 0x922]
const HEADER_BYTES = 10
const ATTEMPTS = 5
const NV_CHUNK = 1024
export const NV_LIMIT = 4096

export const u16 = (value: number): Uint8Array => uintBE(value, 2)
export const u32 = (value: number): Uint8Array => uintBE(value, 4)
/** A TPM2B: a 16-bit length, followed by the bytes. */
export const sized = (bytes: Uint8Array): Uint8Array => concatBytes(u16(bytes.length), bytes)
/** TPML_PCR_SELECTION of the SHA-256 bank. Each byte of the mask selects eight PCRs. */
const selection = (mask: readonly number[]): Uint8Array =>
  concatBytes(u32(1), u16(ALGORITHM.sha256), Uint8Array.of(3, ...mask))
const EMPTY_PASSWORD = concatBytes(u32(9), u32(HANDLE.password), new Uint8Array(5))

const broken = (reason: string): Error => protocolError(reason, { source: 'TPM' })

/** @throws EigenxError AGENT_PROTOCOL */
export async function readNv(tpm: Tpm, index: number): Promise<Uint8Array> {
  // dataSize is the last field of TPMS_NV_PUBLIC.
  const description = (await send(tpm, 'NV_ReadPublic', [], u32(index))).sized()
  const size = description.length < 2 ? 0 : description.readUInt16BE(description.length - 2)
  if (size === 0 || size > NV_LIMIT)
    throw broken(`NV index 0x${index.toString(16)} has ${size} bytes`)
  const chunks: Uint8Array[] = []
  for (let at = 0; at < size; at += NV_CHUNK) {
    const length = Math.min(NV_CHUNK, size - at)
    const response = await send(tpm, 'NV_Read', [HANDLE.owner, index], u16(length), u16(at))
    response.take(4) // parameterSize
    response.expect(u16(length))
    chunks.push(response.take(length))
  }
  return concatBytes(...chunks)
}

export type PcrQuote = { quote: Uint8Array; signature: Uint8Array; pcrs: Uint8Array[] }

/**
 * Quotes all 24 PCRs with the P-256 key that the endorsement hierarchy derives from the template.
 * @param template - TPMT_PUBLIC.
 * @throws EigenxError AGENT_PROTOCOL, EVIDENCE_MALFORMED, INPUT_TOO_LARGE
 */
export async function quotePcrs(
  tpm: Tpm,
  template: Uint8Array,
  extraData: Uint8Array,
): Promise<PcrQuote> {
  const noSecrets = sized(new Uint8Array(4))
  const created = await send(
    tpm,
    'CreatePrimary',
    [HANDLE.endorsement],
    noSecrets,
    sized(template),
    u16(0),
    u32(0),
  )
  const key = created.take(4).readUInt32BE()
  try {
    // A PCR can be extended between the quote and the read.
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const [signed, pcrs] = [await requestQuote(tpm, key, extraData), await readPcrs(tpm)]
      const digest = createHash('sha256')
        .update(concatBytes(...pcrs))
        .digest()
      if (equalBytes(parseTpmQuote(signed.quote).pcrDigest, digest)) return { ...signed, pcrs }
    }
    throw broken(`the PCRs changed during each of ${ATTEMPTS} quotes`)
  } finally {
    await send(tpm, 'FlushContext', [], u32(key)).catch(() => undefined)
  }
}

async function requestQuote(
  tpm: Tpm,
  key: number,
  extraData: Uint8Array,
): Promise<Omit<PcrQuote, 'pcrs'>> {
  const response = await send(
    tpm,
    'Quote',
    [key],
    sized(extraData),
    u16(ALGORITHM.null),
    selection([0xff, 0xff, 0xff]),
  )
  response.take(4) // parameterSize
  const quote = Uint8Array.from(response.sized())
  response.expect(u16(ALGORITHM.ecdsa), u16(ALGORITHM.sha256))
  const signature = new Uint8Array(64)
  for (const end of [32, 64]) {
    // A TPM may omit the leading zeros of r and s.
    const half = response.sized()
    if (half.length > 32) throw broken('the attestation key is not a P-256 key')
    signature.set(half, end - half.length)
  }
  return { quote, signature }
}

async function readPcrs(tpm: Tpm): Promise<Uint8Array[]> {
  const pcrs: Uint8Array[] = []
  // A response holds at most eight digests.
  for (const group of [0, 1, 2]) {
    const wanted = selection([0, 0, 0].with(group, 0xff))
    const response = await send(tpm, 'PCR_Read', [], wanted)
    response.take(4) // pcrUpdateCounter
    response.expect(wanted, u32(8))
    for (let count = 0; count < 8; count++) {
      response.expect(u16(32))
      pcrs.push(Uint8Array.from(response.take(32)))
    }
  }
  return pcrs
}

type Response = {
  take: (length: number) => Buffer
  sized: () => Buffer
  expect: (...fields: Uint8Array[]) => void
}

/** @param handles - Those of a command that needs authorization. */
async function send(
  tpm: Tpm,
  name: keyof typeof COMMANDS,
  handles: readonly number[],
  ...parameters: Uint8Array[]
): Promise<Response> {
  const authorized = handles.length > 0 ? [...handles.map(u32), EMPTY_PASSWORD] : []
  const body = concatBytes(...authorized, ...parameters)
  const tag = handles.length > 0 ? TAG.sessions : TAG.noSessions
  const command = concatBytes(u16(tag), u32(HEADER_BYTES + body.length), u32(COMMANDS[name]), body)
  for (let attempt = 1; ; attempt++) {
    const bytes = await tpm(command)
    const response = readResponse(bytes, name)
    response.take(2) // tag
    response.expect(u32(bytes.length))
    const code = response.take(4).readUInt32BE()
    if (code === 0) return response
    if (!BUSY.includes(code) || attempt === ATTEMPTS)
      throw broken(`${name} failed with code 0x${code.toString(16)}`)
    await sleep(20 * (attempt - 1))
  }
}

function readResponse(bytes: Buffer, name: string): Response {
  let at = 0
  const malformed = (): Error => broken(`the response to ${name} is malformed`)
  const take = (length: number): Buffer => {
    at += length
    if (at > bytes.length) throw malformed()
    return bytes.subarray(at - length, at)
  }
  return {
    take,
    sized: () => take(take(2).readUInt16BE()),
    expect: (...fields) => {
      if (!fields.every((field) => take(field.length).equals(field))) throw malformed()
    },
  }
}
