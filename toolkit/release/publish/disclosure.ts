/**
 * `--disclose`: a release carries its initdata, so that anybody can see what it runs. Readers compare
 * the hash with the initdata pin, and so need not trust the entry. Pure.
 * @module
 */

import { arePublic } from '../../../kms/network/providers.ts'
import { encodeInitdata } from '../../../policy/initdata/parse.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { discloseFiles } from '../../chain/disclosed-files.ts'
import { DISCLOSED_FILES, DISCLOSURE, isSame } from '../../chain/release-info.ts'
import { UsageError } from '../../io.ts'
import type { ReleaseFolder } from '../folder/folder.ts'

export const DISCLOSURE_WARNING =
  'Disclosure makes the initdata public for ever: image names, commands, plain variables, pinned files and eigenx.toml. Sealed values stay secret.'

export const END_OF_DISCLOSURE_WARNING =
  'This upgrade ends disclosure. Once an undisclosed manifest has had the app key, "inspect" cannot verify the app without that release’s files. Pass --disclose, or write disclose = true at the top of eigenx.release.toml.'

export const isDisclosed = (release: ReleaseContent | undefined): boolean =>
  release?.publicEnv[DISCLOSURE] !== undefined

/** @throws UsageError if the initdata may hold an API key */
export function withDisclosure(
  content: ReleaseContent,
  {
    initdata,
    config,
    podYaml,
    workload,
  }: Pick<ReleaseFolder, 'initdata' | 'config' | 'podYaml'> &
    Partial<Pick<ReleaseFolder, 'workload'>>,
): ReleaseContent {
  // A fragment only pins CAs.
  if (!arePublic((config.chain?.rpcUrls ?? []).map((url) => url.replace(/#.*/, ''))))
    throw new UsageError(
      'disclosure would publish chain.rpc_urls of eigenx.toml, whose path, query or credentials may hold an API key: use operators.bootstrap_urls instead',
    )
  const publicEnv = {
    ...content.publicEnv,
    [DISCLOSURE]: encodeInitdata(initdata.toml),
    ...discloseFiles(initdata.data, podYaml, workload),
  }
  return { ...content, publicEnv }
}

/** An unchanged release stays disclosed, also if it is sent again to close its window. Nothing new becomes public. */
export function keepDisclosure(content: ReleaseContent, head?: ReleaseContent): ReleaseContent {
  if (head === undefined || !isSame(head, content)) return content
  const disclosed = Object.entries(head.publicEnv).filter(
    ([name]) => name === DISCLOSURE || name === DISCLOSED_FILES,
  )
  return { ...content, publicEnv: { ...content.publicEnv, ...Object.fromEntries(disclosed) } }
}

/** The line of the plan, if `content` begins or ends disclosure. */
export function describeDisclosure(
  head: ReleaseContent | undefined,
  content: ReleaseContent,
  isNew: boolean,
): Change[] {
  const line = { subject: 'variable', name: DISCLOSURE } as const
  if (isDisclosed(content) === isDisclosed(head)) return []
  if (isDisclosed(content)) return [{ ...line, action: 'add', detail: 'discloses the initdata' }]
  const detail = 'without --disclose, users cannot see what this release runs'
  return isNew ? [{ ...line, action: 'remove', detail, ...needs('end-of-disclosure') }] : []
}
