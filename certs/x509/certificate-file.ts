/** Certificate files as users save them. Evidence on the wire uses the strict `pem.ts`. @module */
import { configInvalid } from '../../sdk/errors.ts'
import { decodeText } from '../../sdk/node/text.ts'
import { decodeBinaryText } from '../evidence/binary-text.ts'

export const CERTIFICATE_FILE = { field: 'a chain of certificates', maxBytes: 64 * 1024 } as const

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----([^-]*)(-----END \1-----)?/g

/**
 * Reads DER, its hex or base64, or PEM blocks with any white space and any text between them
 * (RFC 7468, lax parsing).
 * @returns The DER of each; at least one.
 * @throws EigenxError CONFIG_INVALID with file, line and cause
 */
export function parseDerFile(
  bytes: Uint8Array,
  name: string,
  label: 'CERTIFICATE' | 'X509 CRL' = 'CERTIFICATE',
): Uint8Array[] {
  if (isDer(bytes)) return [bytes]
  const text = decodeText(bytes, name)
  const blocks = [...text.matchAll(BLOCK)].map(({ 1: found, 2: body = '', 3: end, index }) => {
    const refusal = (cause: string): Error =>
      configInvalid(name, `${name}, line ${text.slice(0, index).split('\n').length}: ${cause}`)
    if (found !== label) throw refusal(`expected a ${label} PEM block, found ${found}`)
    if (end === undefined) throw refusal('the PEM block has no END line; is the file truncated?')
    const der = decodeBinaryText(body)
    if (der === undefined || !isDer(der)) throw refusal('the PEM block is not base64 of DER')
    return der
  })
  if (blocks.length > 0) return blocks
  const der = decodeBinaryText(text)
  if (der !== undefined && isDer(der)) return [der]
  const cause = text.trim() === '' ? 'the file is empty' : `no ${label} in PEM, DER, hex or base64`
  throw configInvalid(name, `${name}: ${cause}`)
}

/** A SEQUENCE with a long-form length, which no text begins with. */
const isDer = ([tag, length = 0]: Uint8Array): boolean =>
  tag === 0x30 && length > 0x80 && length < 0x84
