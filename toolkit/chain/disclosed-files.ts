/**
 * The contents of a release's pinned files. The initdata has only their hashes, so a disclosed release
 * carries them in its public environment: a JSON list of Latin-1 strings, in gzip and base64. Readers
 * compute the hashes themselves. The HTTPS sidecar is left out, because readers know it by its hash. Pure.
 * @module
 */
import { gunzipSync, gzipSync } from 'node:zlib'
import * as z from 'zod'
import { readGuardTable } from '../../policy/guard-table.ts'
import { hashFile, readConfigMap } from '../../policy/prepare/pinned-files.ts'
import { parsePod } from '../../policy/prepare/pod.ts'
import type { Initdata } from '../../policy/types.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { findSidecarVersion } from '../built/https-sidecar.ts'
import { UsageError } from '../io.ts'
import { DISCLOSED_FILES } from './release-info.ts'

/** Of the JSON list. */
export const MAX_DISCLOSED_BYTES = 256 * 1024
const Contents = z.array(z.string()).max(1024)

/** By SHA-256. */
export type FileContents = ReadonlyMap<string, Buffer>

const needsDisclosure = (sha256: string): boolean => findSidecarVersion(sha256) === undefined

export function listPinnedHashes(data: Initdata['data']): string[] {
  const mounts = [...(readGuardTable(data)?.values() ?? [])].flatMap((entry) => entry.mounts)
  const files = mounts.flatMap((mount) => mount.files)
  const hashes = files.flatMap((file) => ('sha256' in file ? file.sha256 : []))
  return [...new Set(hashes)].filter(needsDisclosure).sort()
}

const byHash = (files: readonly Buffer[]): FileContents =>
  new Map(
    files
      .map((bytes) => [hashFile(bytes), bytes] as const)
      .filter(([hash]) => needsDisclosure(hash)),
  )

/**
 * @param podYaml - The prepared manifest.
 * @returns The entry for publicEnv, or none if the release pins no file. @throws UsageError
 */
export function discloseFiles(
  data: Initdata['data'],
  podYaml: string | undefined,
  workload: string | undefined,
): Record<string, string> {
  const hashes = listPinnedHashes(data)
  if (hashes.length === 0) return {}
  const contents: FileContents =
    podYaml === undefined ? new Map() : readManifestFiles(podYaml, workload)
  const texts = hashes.map((hash) => contents.get(hash)?.toString('latin1'))
  if (texts.includes(undefined))
    throw new UsageError(
      'the release’s pod.yaml lacks a file that the release pins: run "release prepare" again',
    )
  const json = Buffer.from(JSON.stringify(texts))
  if (json.length > MAX_DISCLOSED_BYTES)
    throw new UsageError(
      `the pinned files need ${json.length} bytes, and a release discloses at most ${MAX_DISCLOSED_BYTES}: put large files into the image`,
    )
  return { [DISCLOSED_FILES]: gzipSync(json).toString('base64') }
}

/** The files of all ConfigMaps that the manifest's pod can mount. */
export function readManifestFiles(podYaml: string, workload: string | undefined): FileContents {
  const manifest = parsePod(podYaml, workload)
  const names = [...manifest.configMaps.keys()]
  return byHash(names.flatMap((name) => [...readConfigMap(manifest, name).values()]))
}

/** @returns `undefined` if the entry is malformed or too large. */
export function parseDisclosedFiles(entry: string): FileContents | undefined {
  try {
    const json = gunzipSync(Buffer.from(entry, 'base64'), { maxOutputLength: MAX_DISCLOSED_BYTES })
    return byHash(Contents.parse(tryJson(json)).map((text) => Buffer.from(text, 'latin1')))
  } catch {
    return undefined
  }
}
