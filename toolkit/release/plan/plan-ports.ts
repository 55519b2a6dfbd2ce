/** The plan's line about the ports that can be reached from outside the pod. Pure. @module */

import { describePorts } from '../../../policy/open-ports.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { parseReleaseInfo } from '../../chain/release-info.ts'
import type { ReleaseFolder } from '../folder/folder.ts'

export const OPEN_PORTS = 'Open ports:'

/** @param folder - Absent for a rollback, which may lose the packet filter without a flag. */
export function comparePorts(
  before: ReleaseContent | undefined,
  after: ReleaseContent,
  folder?: Pick<ReleaseFolder, 'portCauses'>,
): Change[] {
  const [old, next] = [before, after].map((release) => release && parseReleaseInfo(release)?.ports)
  const [had, has] = [describePorts(old), describePorts(next, folder?.portCauses)]
  if (had === describePorts(next)) return []
  if (before === undefined)
    return [{ subject: 'host', action: 'add', detail: `${OPEN_PORTS} ${has}.` }]
  const detail = `${OPEN_PORTS} ${has} (before: ${had}).`
  const change: Change = {
    subject: 'host',
    action: 'change',
    detail,
    shows: [['guard', 'open_ports']],
  }
  if (next !== undefined || folder === undefined) return [change]
  const remedy =
    'To keep the other ports closed, write declared_ports_only = true under [prepare] in eigenx.release.toml.'
  return [{ ...change, detail: `${detail} ${remedy}`, ...needs('lost-option', 'all-ports') }]
}
