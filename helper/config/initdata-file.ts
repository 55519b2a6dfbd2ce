/**
 * Takes `eigenx.toml` out of the pod's initdata.
 *
 * The host provides the document, so the helper parses it strictly and with a size limit. The
 * attestation report binds the digest of exactly what was read.
 * @module
 */
import { createHash } from 'node:crypto'
import { encodeInitdata, MAX_INITDATA_ENCODED, parseInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import { equalBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { type EigenxConfig, parseEigenxToml } from './eigenx-toml.ts'
import { type FoundInitdata, findInitdata, initdataUnusable } from './find-initdata.ts'

/** Name of the configuration in the `[data]` table. */
const CONFIG_NAME = 'eigenx.toml'

export type PodConfig = {
  initdata: Initdata
  config: EigenxConfig
  /** Where the document was found. */
  path: string
  /** Other paths that hold the same document. */
  copies: readonly string[]
}

/** @throws EigenxError CONFIG_INVALID, INITDATA_INVALID, INPUT_TOO_LARGE */
export async function readPodConfig(paths?: readonly string[]): Promise<PodConfig> {
  return parsePod(await findInitdata(paths))
}

/**
 * @param found - If there are several, they must be identical.
 * @throws EigenxError CONFIG_INVALID, INITDATA_INVALID, INPUT_TOO_LARGE
 */
export function parsePod(found: readonly FoundInitdata[]): PodConfig {
  const documents = found.map(({ path, bytes }) => ({ path, initdata: parseFound(bytes) }))
  const [first, ...rest] = documents
  if (first === undefined) throw new RangeError('there is a document')
  const { path, initdata } = first
  // There is no way to tell which of two different documents the guest's agents were started from.
  const other = rest.find((copy) => !equalBytes(copy.initdata.toml, initdata.toml))
  if (other !== undefined)
    throw initdataUnusable(`${path} and ${other.path} are different documents`)
  return { initdata, config: configIn(initdata, path), path, copies: rest.map((copy) => copy.path) }
}

/** @param path - Where the document is from. @throws EigenxError CONFIG_INVALID */
export function configIn(initdata: Initdata, path: string): EigenxConfig {
  const toml = Object.hasOwn(initdata.data, CONFIG_NAME) ? initdata.data[CONFIG_NAME] : undefined
  if (toml !== undefined) return parseEigenxToml(toml)
  throw initdataUnusable(
    `the initdata at ${path} has no "${CONFIG_NAME}" entry in its [data] table`,
  )
}

/**
 * The host writes a sidecar's copy of the initdata, but the agent policy pins the sidecar's command.
 * @param sha256 - The SHA-256 of eigenx.toml (hex) that this command passes.
 * @throws EigenxError INITDATA_MISMATCH
 */
export function requirePinnedConfig({ initdata, path }: PodConfig, sha256: string): void {
  const actual = createHash('sha256')
    .update(initdata.data[CONFIG_NAME] ?? '')
    .digest('hex')
  if (actual === sha256.toLowerCase()) return
  throw new EigenxError(
    'INITDATA_MISMATCH',
    `the ${CONFIG_NAME} in ${path} is not the one that --config-sha256 pins`,
    { anchor: 'command' },
    { hint: 'Deploy the manifest that `release prepare` wrote, with its annotation unchanged.' },
  )
}

/** A decoded document that is too large for a key request is compressed like the annotation. */
export function parseFound(bytes: Uint8Array): Initdata {
  return parseInitdata(
    bytes.length <= MAX_INITDATA_ENCODED ? bytes : utf8ToBytes(encodeInitdata(bytes)),
  )
}
