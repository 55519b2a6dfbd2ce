/** Distinguishes evidence from initdata, and accepts evidence as tools print and editors save it. @module */
import { looksLikeNitroDocument } from '../../certs/aws/document.ts'
import { decodeBinaryText } from '../../certs/evidence/binary-text.ts'
import { type KeptEvidence, recogniseEvidence } from '../../certs/kinds.ts'
import { AWS_METHOD } from '../../certs/platforms.ts'
import { MAX_INITDATA_ENCODED } from '../../policy/initdata/parse.ts'
import { parseUtf8, utf8ToBytes } from '../../sdk/bytes.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { decodeText } from '../../sdk/node/text.ts'
import { type Io, readInput, UsageError } from '../io.ts'
import { type AppDocument, recogniseAppDocument } from './verify-app.ts'

const DOCUMENT = { field: 'evidence or initdata', maxBytes: MAX_INITDATA_ENCODED }
const GZIP = 0x1f
const INITDATA_TOML = /^[ \t]*(?:["']?(?:algorithm|version)["']?[ \t]*=|\[data\])/m

export type GivenFiles = {
  ofApp?: AppDocument | undefined
  evidence?: KeptEvidence | undefined
  /** A NitroTPM document that came without an SNP report. */
  document?: Uint8Array | undefined
  initdata?: Uint8Array | undefined
}

/** @throws UsageError */
export async function readFiles(io: Io, paths: readonly string[]): Promise<GivenFiles> {
  const found = new Map<'evidence' | 'NitroTPM document' | 'initdata', Uint8Array>()
  for (const path of paths) {
    const saved = await readInput(io, path, DOCUMENT)
    refuseOtherText(path, textOf(saved)?.trimStart())
    const bytes = decodeEvidence(saved)
    const ofApp = recogniseAppDocument(bytes)
    if (ofApp !== undefined && paths.length === 1) return { ofApp }
    if (ofApp !== undefined)
      throw new UsageError(`${path} is an app's ${ofApp.kind}: give it alone`)
    const isDocument = bytes !== undefined && looksLikeNitroDocument(bytes)
    const kind = bytes === undefined ? 'initdata' : isDocument ? 'NitroTPM document' : 'evidence'
    if (found.has(kind)) throw new UsageError(`two ${kind} files: give one`)
    found.set(kind, bytes ?? saved)
  }
  const [bytes, document] = [found.get('evidence'), found.get('NitroTPM document')]
  const evidence = bytes && recogniseEvidence(bytes)
  const initdata = found.get('initdata')
  return evidence && document
    ? { evidence: withDocument(evidence, document), initdata }
    : { evidence, document, initdata }
}

function refuseOtherText(path: string, text: string | undefined): void {
  if (text === '') throw new UsageError(`${path} is empty`)
  if (text?.startsWith('-----BEGIN'))
    throw new UsageError(`${path} is a PEM file: give it with --certificate, --crl or as roots`)
  if (text?.startsWith('```'))
    throw new UsageError(`${path} starts with a Markdown fence: remove it`)
  if (text === undefined || text.startsWith('{') || INITDATA_TOML.test(text)) return
  if (/^\[\s*\{/.test(text))
    throw new UsageError(`${path} is a JSON list: save each object in a file of its own`)
  if (/\{\s*"/.test(text))
    throw new UsageError(`${path} has a comment or other text before its JSON: remove it`)
}

function withDocument(report: KeptEvidence, nitroTpm: Uint8Array): KeptEvidence {
  return {
    tee: AWS_METHOD,
    parse: () => {
      const evidence = report.parse()
      if (evidence.tee !== 'snp')
        throw new UsageError('a NitroTPM document goes only with plain SEV-SNP evidence')
      return { ...evidence, tee: AWS_METHOD, nitroTpm }
    },
  }
}

/**
 * Evidence is JSON or binary, either perhaps in hex or base64. Initdata is TOML, or base64 of gzip.
 * @returns Binary evidence, or its JSON in UTF-8; `undefined` for anything else.
 */
export function decodeEvidence(saved: Uint8Array): Uint8Array | undefined {
  const text = textOf(saved)?.trim()
  if (text === undefined) return saved
  if (text.startsWith('{')) return utf8ToBytes(text)
  // jq prints a string with its quotes.
  const bytes = decodeBinaryText(text.replace(/^"([^"]*)"$/, '$1'))
  if (bytes === undefined || bytes[0] === GZIP) return undefined
  return bytes.includes(0) || textOf(bytes)?.trimStart().startsWith('{') ? bytes : undefined
}

function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decodeText(bytes, 'file')
  } catch (error) {
    if (!isEigenxError(error)) throw error
    // Text that is refused for its content is still not binary evidence.
    return bytes.includes(0) ? undefined : parseUtf8(bytes)
  }
}
