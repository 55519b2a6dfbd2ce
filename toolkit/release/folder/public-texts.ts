/** Every text of a release that the chain, the operators or the cluster can read. Pure. @module */
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Initdata } from '../../../policy/types.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import {
  listPinnedHashes,
  parseDisclosedFiles,
  readManifestFiles,
} from '../../chain/disclosed-files.ts'
import { DISCLOSED_FILES, DISCLOSURE } from '../../chain/release-info.ts'
import { listContainerTexts } from './plain-values.ts'

/** Without disclosure, the host and every operator still read these. */
export type PublicPod = {
  initdata: Initdata
  podYaml?: string | undefined
  workload?: string | undefined
}

/** A message calls its place "the SUBJECT NAME". */
export type PublicText = { subject: string; name: string; text: string }

/**
 * The most exact places come first.
 * @param pod - Default: what the release discloses.
 */
export function listPublicTexts(
  content: Pick<ReleaseContent, 'publicEnv'>,
  pod?: PublicPod,
): PublicText[] {
  const {
    [DISCLOSURE]: disclosed = '',
    [DISCLOSED_FILES]: packed = '',
    ...entries
  } = content.publicEnv
  const initdata = pod?.initdata ?? unlessRefused(() => parseInitdata(utf8ToBytes(disclosed)))
  const files =
    pod?.podYaml === undefined || listPinnedHashes(pod.initdata.data).length === 0
      ? parseDisclosedFiles(packed)
      : readManifestFiles(pod.podYaml, pod.workload)
  return [
    ...(initdata ? listContainerTexts(initdata, files ?? new Map()) : []),
    ...Object.entries(initdata?.data ?? {}).map(([name, text]) => ({
      subject: 'file',
      name,
      text,
    })),
    ...Object.entries(entries).map((entry) => ({
      subject: 'public variable',
      name: entry[0],
      text: entry.join(' '),
    })),
    ...(pod?.podYaml === undefined ? [] : listManifestTexts(pod.podYaml)),
  ]
}

/** The cluster gets every object, pinned or not. The file itself, which users commit, also has comments. */
export function listManifestTexts(podYaml: string): PublicText[] {
  const objects = unlessRefused(() => parseManifestFile(podYaml).objects) ?? []
  return [
    ...objects.map(({ value }) => ({
      subject: String(value.kind),
      name: String(asRecord(value.metadata).name),
      // No encoding continues across this separator.
      text: listStrings(value).join(' ; '),
    })),
    { subject: 'text of', name: 'the manifest', text: podYaml },
  ]
}

/** The keys and values of a parsed document. */
export const listStrings = (value: unknown): string[] =>
  typeof value === 'object' && value !== null
    ? Object.entries(value).flatMap(([key, one]) => [key, ...listStrings(one)])
    : [String(value)]
