/** The plan's line about the ports that can be reached from outside the pod. Pure. @module */
import { describePorts } from '../../../policy/open-ports.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { allowHostFlag, type Change } from '../../chain/changes.ts'
import { parseReleaseInfo } from '../../chain/release-info.ts'

/** @param needsConsent - Whether the loss of the packet filter requires a flag. */
export function comparePorts(
  before: ReleaseContent | undefined,
  after: ReleaseContent,
  needsConsent = false,
): Change[] {
  const [old, next] = [before, after].map((release) => release && parseReleaseInfo(release)?.ports)
  const [had, has] = [describePorts(old), describePorts(next)]
  if (had === has) return []
  if (before === undefined)
    return [{ subject: 'host', action: 'add', detail: `Open ports: ${has}.` }]
  const detail = `Open ports: ${has} (before: ${had}).`
  const change: Change = { subject: 'host', action: 'change', detail }
  if (next !== undefined || !needsConsent) return [change]
  const remedy =
    'To keep the other ports closed, write declared_ports_only = true under [prepare] in eigenx.release.toml.'
  return [{ ...change, detail: `${detail} ${remedy}`, requires: allowHostFlag('ALL_PORTS') }]
}
