/** An operator's trust anchors: the vendors' roots, or test roots on a devnet. @module */

import {
  AMD_ANCHORS,
  parseSnpRoots,
  ROOTS_FILE,
  type SnpTrustAnchors,
} from '../../certs/amd/anchors.ts'
import { parseCloudRoots } from '../../certs/cloud-tpm/roots.ts'
import type { CloudAnchors } from '../../certs/cloud-tpm/types.ts'
import { INTEL_ANCHORS, parseTdxRoots, type TdxTrustAnchors } from '../../certs/intel/anchors.ts'
import { configInvalid } from '../../sdk/errors.ts'
import { readTextFileBounded } from '../../sdk/node/files.ts'
import { CLOUD_TPMS } from '../../sdk/wire/platforms.ts'
import type { KmsConfig } from '../config/operator-toml.ts'

export type Anchors = { snp: SnpTrustAnchors; tdx: TdxTrustAnchors } & CloudAnchors

/** @throws EigenxError CONFIG_INVALID */
export async function readAnchors(files: KmsConfig['development']): Promise<Anchors> {
  const { snpRootsFile: snp, tdxRootsFile: tdx } = files
  const clouds: CloudAnchors = {}
  for (const tpm of CLOUD_TPMS) {
    const path = files[`${tpm.id}RootsFile`]
    if (path !== undefined)
      clouds[tpm.id] = parseCloudRoots(tpm, await read(path, `${tpm.id}_roots_file`))
  }
  return {
    snp: snp === undefined ? AMD_ANCHORS : parseSnpRoots(await read(snp, 'snp_roots_file')),
    tdx: tdx === undefined ? INTEL_ANCHORS : parseTdxRoots(await read(tdx, 'tdx_roots_file')),
    ...clouds,
  }
}

async function read(path: string, name: string): Promise<string> {
  const field = `development.${name}`
  return readTextFileBounded(path, ROOTS_FILE).catch((cause: unknown) => {
    const problem = 'the file cannot be read, or is larger than 256 KiB'
    throw configInvalid(field, `${field}: ${problem}`, { cause })
  })
}
