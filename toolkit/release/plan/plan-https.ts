/** The plan's lines for the HTTPS sidecar, whose program comes with the version of eigenx-tee. Pure. @module */
import { pathInContainer, readGuardTable } from '../../../policy/guard-table.ts'
import { readOpenPorts } from '../../../policy/open-ports.ts'
import type { Initdata } from '../../../policy/types.ts'
import { guessSidecarVersion, SIDECAR_PATH, SIDECAR_PORTS } from '../../built/https-sidecar.ts'
import type { Change } from '../../chain/changes.ts'
import { needs } from '../../chain/confirmations.ts'
import type { Settings } from '../folder/base.ts'

const SETTING = 'HTTPS sidecar'
const HASH_DIGITS = 12

function findProgram(initdata: Initdata | undefined): string | undefined {
  const table = initdata && readGuardTable(initdata.data)
  for (const mount of [...(table?.values() ?? [])].flatMap(({ mounts }) => mounts))
    for (const file of mount.files)
      if ('sha256' in file && pathInContainer(mount, file) === SIDECAR_PATH)
        return file.sha256.slice(0, HASH_DIGITS)
  return undefined
}

/** An undisclosed release shows its program to other folders only through its settings record. */
export function sidecarSetting(initdata: Initdata): Settings {
  const program = findProgram(initdata)
  return program === undefined ? {} : { [SETTING]: program }
}

const describe = (sha256: string): string => {
  const version = guessSidecarVersion(sha256)
  return `${version ? `eigenx-tee ${version}` : 'an unknown version'} (sha256:${sha256}…)`
}

/**
 * This version knows its own sidecar and all earlier ones, so any other is a later one.
 * @param recorded - The settings of the replaced release, in case its initdata is not known.
 */
export function compareSidecars(
  before: Initdata | undefined,
  after: Initdata,
  recorded?: Settings,
): Change[] {
  const [old, next] = [before ? findProgram(before) : recorded?.[SETTING], findProgram(after)]
  const line = { subject: 'file', name: SETTING } as const
  if (old === next) return []
  if (next === undefined) return [{ ...line, action: 'remove' }]
  if (old === undefined) return [{ ...line, action: 'add', detail: describe(next) }]
  const detail = `${describe(old)} -> ${describe(next)}`
  return guessSidecarVersion(old) === undefined
    ? [
        {
          ...line,
          action: 'change',
          detail: `${detail}: probably a downgrade, so update eigenx-tee`,
          ...needs('stale-folder'),
        },
      ]
    : [{ ...line, action: 'change', detail }]
}

/** HSTS covers every port of a domain (RFC 6797, section 8.3). */
export function warnOfPlainPorts(initdata: Initdata): Change[] {
  if (findProgram(initdata) === undefined) return []
  const own = Object.values(SIDECAR_PORTS).map((port) => `${port}/tcp`)
  const ports = (readOpenPorts(initdata.data) ?? []).filter(
    (port) => port.endsWith('/tcp') && !own.includes(port),
  )
  const detail = `warning: open without the sidecar’s TLS: ${ports.join(', ')}. The sidecar sends HSTS, so browsers refuse plain HTTP on every port of its domain. Close these ports, or use another domain for them.`
  return ports.length === 0 ? [] : [{ subject: 'host', action: 'change', detail }]
}
