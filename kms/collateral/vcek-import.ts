/** Verifies VCEK certificates from files and adds them to an operator's folder. @module */
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { isTrustedAuthority } from '../../certs/amd/chain.ts'
import { openVcek, vcekFileName } from '../../certs/amd/vcek.ts'
import { describeTime } from '../../certs/x509/certificate.ts'
import { CERTIFICATE_FILE, parseDerFile } from '../../certs/x509/certificate-file.ts'
import { isEigenxError } from '../../sdk/errors.ts'
import { readFileBounded } from '../../sdk/node/files.ts'
import { readVcek, writeVcek } from './vcek-folder.ts'

export type ImportTarget = { folder: string; anchors: SnpTrustAnchors; nowSeconds: number }

export type Imported =
  | { source: string; result: 'written' | 'unchanged'; file: string }
  | { source: string; result: 'failed'; reason: string }

/**
 * A bad file does not stop the others. AMD's CA certificates are skipped.
 * @param paths - Files, or folders, which are searched recursively.
 */
export async function importVceks(
  paths: readonly string[],
  target: ImportTarget,
): Promise<Imported[]> {
  const results: Imported[] = []
  const fail =
    (source: string) =>
    (error: Error): [] => {
      const reason = isEigenxError(error) ? error.shortMessage : error.message
      results.push({ source, result: 'failed', reason })
      return []
    }
  for (const path of paths)
    for (const source of await certificateFiles(path).catch(fail(path)))
      for (const der of await readLeaves(source, target.anchors).catch(fail(source)))
        await importOne(source, der, target).then((done) => results.push(done), fail(source))
  return results
}

async function certificateFiles(path: string): Promise<string[]> {
  if (!(await stat(path)).isDirectory()) return [path]
  const names = await readdir(path, { recursive: true })
  const files = names.filter((name) => /\.(der|pem|crt|cert?)$/i.test(name))
  if (files.length === 0) throw new Error('the folder has no .der, .pem, .crt, .cer or .cert file')
  return files.sort().map((name) => join(path, name))
}

async function readLeaves(source: string, anchors: SnpTrustAnchors): Promise<Uint8Array[]> {
  const certificates = parseDerFile(await readFileBounded(source, CERTIFICATE_FILE), source)
  return certificates.filter((der) => !isTrustedAuthority(der, anchors))
}

async function importOne(
  source: string,
  der: Uint8Array,
  { folder, anchors, nowSeconds }: ImportTarget,
): Promise<Imported> {
  const vcek = openVcek(der, anchors)
  if (vcek.notAfter < nowSeconds)
    return { source, result: 'failed', reason: `it expired at ${describeTime(vcek.notAfter)}` }
  const file = vcekFileName(vcek.id)
  const stored = await readVcek(folder, file, anchors).catch(() => undefined)
  if (stored !== undefined && stored.notAfter >= vcek.notAfter)
    return { source, result: 'unchanged', file }
  await writeVcek(folder, vcek)
  return { source, result: 'written', file }
}
