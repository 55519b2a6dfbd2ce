/**
 * `--disclose`: a release carries its initdata, so that anybody can see what it runs. Readers compare
 * the hash with the initdata pin, and so need not trust the entry. Pure.
 * @module
 */

import { arePublic } from '../../../kms/network/providers.ts'
import { encodeInitdata } from '../../../policy/initdata/parse.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { discloseFiles } from '../../chain/disclosed-files.ts'
import { DISCLOSURE } from '../../chain/release-info.ts'
import { UsageError } from '../../io.ts'
import type { ReleaseFolder } from './folder.ts'

export const isDisclosed = (release: ReleaseContent | undefined): boolean =>
  release?.publicEnv[DISCLOSURE] !== undefined

/** A provider's API key can have any form, so the URL's parts decide. A fragment only pins CAs. */
export const mayHoldApiKey = (rpcUrl: string): boolean =>
  !URL.canParse(rpcUrl) || !arePublic([rpcUrl.replace(/#.*/, '')])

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
  if (config.chain?.rpcUrls?.some(mayHoldApiKey))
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
