/** The plan's line about the containers that can request keys from the helper. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { describeHelperAccess } from '../../../policy/helper-access.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import { fingerprint, parseReleaseInfo } from '../../chain/release-info.ts'
import type { ReleaseFolder } from '../folder/folder.ts'

export const HELPER_ACCESS = 'Helper access:'
const REMEDY =
  'To keep the keys from network requests, write helper_access under [prepare] in eigenx.release.toml.'

/** @param folder - Absent for a rollback, which may lose the setting without a flag. */
export function compareHelperAccess(
  before: ReleaseContent | undefined,
  after: ReleaseContent,
  folder?: Pick<ReleaseFolder, 'initdata'>,
): Change[] {
  const [old, next] = [before, after].map((one) => one && parseReleaseInfo(one)?.helperAccess)
  if (isDeepStrictEqual(old, next)) return []
  const containers = [...((folder && readGuardTable(folder.initdata.data))?.keys() ?? [])]
  const [had, has] = [old, next].map((ids) => describeHelperAccess(ids && namesOf(ids, containers)))
  if (before === undefined)
    return [{ subject: 'host', action: 'add', detail: `${HELPER_ACCESS} ${has}.` }]
  const detail = `${HELPER_ACCESS} ${has} (before: ${had}).`
  // Without the folder, the line only counts the containers.
  const shows = folder ? [['guard', 'helper_access']] : []
  const change: Change = { subject: 'host', action: 'change', detail, shows }
  if (next !== undefined || folder === undefined) return [change]
  return [{ ...change, detail: `${detail} ${REMEDY}`, ...needs('lost-option', 'helper-access') }]
}

/** The record has only fingerprints, so a container that the folder lacks can only be counted. */
function namesOf(ids: readonly string[], containers: readonly string[]): string[] {
  const known = containers.filter((name) => ids.includes(fingerprint(name))).sort()
  const others = ids.length - known.length
  const noun = `${containers.length > 0 ? 'removed ' : ''}container${others === 1 ? '' : 's'}`
  return others === 0 ? known : [...known, `${others} ${noun}`]
}
