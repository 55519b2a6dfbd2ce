/**
 * The messages in which kata-agent sends `kata-agent init` the OCI spec and the process. Each is JSON
 * after two big-endian 32-bit numbers: the type 3, and the length. Pure.
 * Source: kata-agent 3.19 to 4.1, `rustjail/src/sync.rs`.
 * @module
 */
import { randomUUID } from 'node:crypto'
import * as z from 'zod'
import { parseUtf8, tryJson } from '../../sdk/bytes.ts'
import { Refusal } from './refusal.ts'

export const HEADER_BYTES = 8
/** The limit of the ttrpc request from which the agent took the spec. */
export const MAX_MESSAGE_BYTES = 4 * 1024 * 1024
const SYNC_DATA = 3

const list = <T extends z.ZodType>(item: T) =>
  z
    .array(item)
    .nullish()
    .transform((items) => items ?? [])

export const OciProcess = z.looseObject({ args: list(z.string()), env: list(z.string()) })
export type OciProcess = z.infer<typeof OciProcess>

export const OciSpec = z.looseObject({
  root: z.looseObject({ path: z.string() }),
  process: OciProcess,
  mounts: list(
    z.looseObject({
      destination: z.string(),
      source: z.string().catch(''),
      options: list(z.string()),
    }),
  ),
  annotations: z.record(z.string(), z.string()).nullish(),
})
export type OciSpec = z.infer<typeof OciSpec>

/**
 * A spec has 64-bit integers, such as an unlimited rlimit, which `JSON.parse` would round. Between
 * parsing and encoding, each is a string with this prefix, which the host cannot guess.
 */
const LONG_NUMBER = randomUUID()
const MAX_EXACT_DIGITS = 15

const unknownMessage = (): Refusal =>
  new Refusal('kata-agent sent a message that the container guard does not know')

/** @returns The length of the message's body. @throws Refusal */
export function parseHeader(header: Buffer): number {
  if (header.length !== HEADER_BYTES || header.readUInt32BE(0) !== SYNC_DATA) throw unknownMessage()
  const length = header.readUInt32BE(4)
  if (length === 0 || length > MAX_MESSAGE_BYTES) throw unknownMessage()
  return length
}

/** @throws Refusal */
export function parseBody<T>(schema: z.ZodType<T>, body: Uint8Array): T {
  let isInString = false
  const text = (parseUtf8(body) ?? '').replace(/\\.|"|[-\d][-+.\deE]*/g, (token) => {
    if (token === '"') isInString = !isInString
    return isInString || token.length <= MAX_EXACT_DIGITS ? token : `"${LONG_NUMBER}${token}"`
  })
  const { data } = schema.safeParse(tryJson(text))
  if (data === undefined) throw unknownMessage()
  return data
}

export function encodeMessage(value: object): Buffer {
  const text = JSON.stringify(value).replace(new RegExp(`"${LONG_NUMBER}([^"]*)"`, 'g'), '$1')
  const header = Buffer.alloc(HEADER_BYTES)
  header.writeUInt32BE(SYNC_DATA, 0)
  header.writeUInt32BE(Buffer.byteLength(text), 4)
  return Buffer.concat([header, Buffer.from(text)])
}
