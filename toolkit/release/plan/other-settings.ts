/** Names the changes of the initdata that have no line of their own in a plan. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { GUARD_TABLE } from '../../../policy/container-guard.ts'
import { readHelperConfig } from '../../../policy/judge/helper-config.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import type { Initdata } from '../../../policy/types.ts'
import { diffDocuments } from './diff.ts'

const CONFIG = 'eigenx.toml'
const CONTAINER_FIELD = /^policy\.containers\[([^\]]+)\]\.(\w+)/
/** The plan has lines for these. */
const LISTED_OF_CONTAINER = [
  'image',
  'qualified_image',
  'image_digest',
  'args',
  'env',
  'overridden_env',
  'exec',
]
const LISTED_OF_GUARD = ['containers', 'open_ports', 'helper_access', 'logs_to']

/** @returns Names such as `app.user` and `eigenx.toml#operators`. */
export function listOtherSettings(before: Initdata, after: Initdata): string[] {
  const paths = new Set(diffDocuments(before.toml, after.toml).map(({ path }) => path))
  const names = [...paths].flatMap((path) => {
    if (path === CONFIG) return compareConfigs(before, after)
    const [, container, field = ''] = CONTAINER_FIELD.exec(path) ?? []
    if (container === undefined) return path
    if (paths.has(`policy.containers[${container}].name`)) return `the container ${container}`
    return LISTED_OF_CONTAINER.includes(field) ? [] : `${container}.${field}`
  })
  return [...new Set(names)]
}

function compareConfigs(before: Initdata, after: Initdata): string[] {
  const [old, next] = [readHelperConfig(before.data), readHelperConfig(after.data)]
  const isListed = (key: string): boolean =>
    key === GUARD_TABLE &&
    listChangedKeys(old[key], next[key]).every((one) => LISTED_OF_GUARD.includes(one))
  const keys = listChangedKeys(old, next)
  // Disclosure also publishes a comment.
  return keys.length === 0
    ? [CONFIG]
    : keys.flatMap((key) => (isListed(key) ? [] : `${CONFIG}#${key}`))
}

function listChangedKeys(before: unknown, after: unknown): string[] {
  const [old, next] = [asRecord(before), asRecord(after)]
  return Object.keys({ ...old, ...next }).filter((key) => !isDeepStrictEqual(old[key], next[key]))
}
