/**
 * Data of any size as a file in the format age-encryption.org/v1, whose key is encrypted in a stanza
 * of ours.
 * @module
 */
import { concatBytes } from '../bytes.ts'
import { inputTooLarge, isEigenxError } from '../errors.ts'

/** Of a stanza: what its first line says behind its name, and its bytes. */
export type EncryptedKey = { args: readonly string[]; body: Uint8Array }

/** Ours have some 200 bytes; other recipients may stand beside them. */
const MAX_HEADER_BYTES = 65_536
const HEADER_END = /\n--- .*\n/
const HEADER_FIELD = 'the header'

/** Any damage to the header's last line makes the header of a large file endless. */
export const isEndlessHeader = (error: unknown): boolean =>
  isEigenxError(error, 'INPUT_TOO_LARGE') && error.details.field === HEADER_FIELD

export async function encryptAge(
  data: ReadableStream<Uint8Array>,
  stanza: string,
  encryptKey: (fileKey: Uint8Array) => EncryptedKey,
): Promise<ReadableStream<Uint8Array>> {
  const { Encrypter, Stanza } = await import('age-encryption')
  const encrypter = new Encrypter()
  encrypter.addRecipient({
    wrapFileKey: (fileKey) => {
      const { args, body } = encryptKey(fileKey)
      return [new Stanza([stanza, ...args], body)]
    },
  })
  return await encrypter.encrypt(data)
}

/**
 * @returns The data. Each part is authenticated before it is handed on, and a file that was cut off
 *   ends in an error.
 * @throws EigenxError INPUT_TOO_LARGE for a header without an end; Error for what does not open
 */
export async function decryptAge(
  data: ReadableStream<Uint8Array>,
  stanza: string,
  decryptKey: (key: EncryptedKey) => Uint8Array | Promise<Uint8Array>,
): Promise<ReadableStream<Uint8Array>> {
  const { Decrypter } = await import('age-encryption')
  const decrypter = new Decrypter()
  decrypter.addIdentity({
    unwrapFileKey: async (stanzas) => {
      const found = stanzas.find(({ args }) => args[0] === stanza)
      return found ? await decryptKey({ args: found.args.slice(1), body: found.body }) : null
    },
  })
  return await decrypter.decrypt(data.pipeThrough(boundedHeader()))
}

/** The library buffers a header of any length, and a malicious file's header may never end. */
function boundedHeader(): TransformStream<Uint8Array, Uint8Array> {
  let header: Uint8Array | undefined = new Uint8Array()
  return new TransformStream({
    transform: (chunk, controller) => {
      if (header === undefined) return controller.enqueue(chunk)
      header = concatBytes(header, chunk)
      const start = new TextDecoder('latin1').decode(header.subarray(0, MAX_HEADER_BYTES))
      if (HEADER_END.test(start)) {
        controller.enqueue(header)
        header = undefined
      } else if (header.length > MAX_HEADER_BYTES)
        throw inputTooLarge('request', HEADER_FIELD, MAX_HEADER_BYTES)
    },
    flush: (controller) => {
      if (header !== undefined) controller.enqueue(header)
    },
  })
}
