/**
 * An operator's VCEK folder: one DER file for each chip and TCB version. Files are read by name on
 * demand, so an import needs no reload and a large fleet costs nothing at start.
 * @module
 */
import { mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { openVcek, type Vcek, vcekFileName } from '../../certs/amd/vcek.ts'
import { CERTIFICATE_LIMIT } from '../../certs/x509/pem.ts'
import { configInvalid } from '../../sdk/errors.ts'
import { readFileBounded, replaceFile } from '../../sdk/node/files.ts'
import type { KmsConfig } from '../config/operator-toml.ts'

/** Certificates are public, and another account than the operator's may import them. */
const MODE = 0o644

/** @returns `undefined` for a PostgreSQL operator that configures none. */
export function vcekFolderOf({
  attestation,
  store,
}: Pick<KmsConfig, 'attestation' | 'store'>): string | undefined {
  return attestation.vcekDir ?? (store.path && join(dirname(store.path), 'vceks'))
}

/** @throws as `openVcek`; CONFIG_INVALID for a misnamed file; Error of the file system */
export async function readVcek(
  folder: string,
  file: string,
  anchors: SnpTrustAnchors,
): Promise<Vcek> {
  const limit = { field: 'a VCEK', maxBytes: CERTIFICATE_LIMIT }
  const vcek = openVcek(await readFileBounded(join(folder, file), limit), anchors)
  if (vcekFileName(vcek.id) === file) return vcek
  throw configInvalid('attestation.vcek_dir', `${file} is not named after its chip and TCB.`, {
    hint: 'Add VCEKs with `eigenx-tee kms collateral import`.',
  })
}

/** @throws Error of the file system */
export async function writeVcek(folder: string, { id, der }: Vcek): Promise<void> {
  await mkdir(folder, { recursive: true })
  await replaceFile(join(folder, vcekFileName(id)), der, MODE)
}
