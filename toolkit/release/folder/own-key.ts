/** The key that controls an app must not be part of its release or its manifest. No flag permits that. Pure. @module */
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Initdata } from '../../../policy/types.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { printable } from '../../../sdk/node/printable.ts'
import {
  listPinnedHashes,
  parseDisclosedFiles,
  readManifestFiles,
} from '../../chain/disclosed-files.ts'
import { DISCLOSED_FILES, DISCLOSURE } from '../../chain/release-info.ts'
import { UsageError } from '../../io.ts'
import { holdsKeyOf } from '../../secrets/account-keys.ts'
import { listContainerTexts } from './plain-values.ts'

/** Without disclosure, the host and every operator still read these. */
type Pod = { initdata: Initdata; podYaml?: string | undefined; workload?: string | undefined }

/**
 * @param accounts - The signer and the app's owner, as far as they are known.
 * @param pod - Default: what the release discloses.
 * @throws UsageError, which names the place but not the key
 */
export function refuseOwnKey(
  content: Pick<ReleaseContent, 'publicEnv'>,
  accounts: readonly string[],
  pod?: Pod,
): void {
  if (accounts.length === 0) return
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
  const texts = [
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
  const found = texts.find(({ text }) => holdsKeyOf(text, accounts, true))
  if (found === undefined) return
  const place = holdsKeyOf(found.name, accounts) ? 'a name' : `the ${found.subject} ${found.name}`
  throw new UsageError(
    printable(
      `${place} holds the key that controls the app’s releases, so nothing was sent. Remove the key, and give the app a key of its own: sealed.MNEMONIC, or a secret. If an earlier release or an image had the key, give the app another owner with "release transfer".`,
    ),
  )
}

type Text = { subject: string; name: string; text: string }

/** The cluster gets every object, pinned or not. The file itself, which users commit, also has comments. */
function listManifestTexts(podYaml: string): Text[] {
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

const listStrings = (value: unknown): string[] =>
  typeof value === 'object' && value !== null
    ? Object.entries(value).flatMap(([key, one]) => [key, ...listStrings(one)])
    : [String(value)]
