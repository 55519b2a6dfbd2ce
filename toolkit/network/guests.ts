/** The guests of a network file, as `--measurements`, `--retire` and `--guest` name them. @module */

import {
  GUEST_LISTS,
  GUEST_PLATFORMS,
  type GuestIdentity,
  type GuestPlatform,
  guestId,
  guestName,
  REGISTER,
} from '../../kms/config/guests.ts'
import { isTable, NETWORK_FILE, parseTable, type Table } from '../../kms/network/file.ts'
import { PLATFORM_ROWS, type PlatformRow } from '../../sdk/wire/platforms.ts'
import { type Io, readTextInput, UsageError } from '../io.ts'

const MEASUREMENT = new RegExp(`^(0x|(${GUEST_PLATFORMS.join('|')})-)?[0-9a-f]{4,96}$`, 'i')

/** @param path - The output of `eigenx-tee measure`: TOML, and a pin that is not. */
export async function readMeasurements(io: Io, path: string): Promise<Table> {
  const text = await readTextInput(io, path, NETWORK_FILE)
  const table = parseTable(text.replace(/^EIGENX_TEE_\w+=.*$/gm, ''), path)
  const hasParavisor = PLATFORM_ROWS.some((row) => paravisorsOf(table, row).length > 0)
  if (guestsOf(table).length > 0 || hasParavisor) return table
  throw new UsageError(`${path} has no measurement: expected the output of "eigenx-tee measure"`)
}

/** The value at this path below `[attestation]`. */
export const settingAt = (document: Table, ...path: readonly string[]): unknown =>
  path.reduce((value, key) => (isTable(value) ? value[key] : undefined), document.attestation)

export function listAt(document: Table, ...path: readonly string[]): readonly unknown[] {
  const value = settingAt(document, ...path)
  return Array.isArray(value) ? value : []
}

export const entriesOf = (document: Table, platform: GuestPlatform): readonly Table[] =>
  listAt(document, ...GUEST_LISTS[platform].path).map((entry) => Object(entry))

export const paravisorsOf = (document: Table, { paravisors }: PlatformRow): readonly unknown[] =>
  paravisors === undefined ? [] : listAt(document, 'azure', paravisors)

/** The change of a document that replaces one platform's list. */
export function withEntries(platform: GuestPlatform, entries: readonly Table[]): Table {
  const [first, second] = GUEST_LISTS[platform].path
  return { attestation: { [first]: second === undefined ? entries : { [second]: entries } } }
}

export const idOf = (platform: GuestPlatform, entry: Table): string =>
  guestId(identityOf(platform, entry))

function identityOf(platform: GuestPlatform, entry: Table): GuestIdentity {
  const registers = Object.entries(entry).filter(([name]) => REGISTER.test(name))
  return {
    platform,
    registers: Object.fromEntries(registers.map(([name, value]) => [name, String(value)])),
  }
}

function guestsOf(document: Table): GuestIdentity[] {
  const all = GUEST_PLATFORMS.flatMap((platform) =>
    entriesOf(document, platform).map((entry) => identityOf(platform, entry)),
  )
  return [...new Map(all.map((guest) => [guestId(guest), guest])).values()]
}

/**
 * @param wanted - A measurements file; or a measurement, a guest's name, or a unique prefix of one.
 * @returns At least one guest that the document lists, and for a file all of that file's.
 * @throws UsageError
 */
export async function selectGuests(
  io: Io,
  document: Table,
  option: string,
  wanted: string,
): Promise<GuestIdentity[]> {
  const listed = guestsOf(document)
  if (!MEASUREMENT.test(wanted)) {
    const ids = new Set(listed.map(guestId))
    const guests = guestsOf(await readMeasurements(io, wanted))
    if (guests.some((guest) => ids.has(guestId(guest)))) return guests
    throw new UsageError(`${option}: the network file lists no measurement of ${wanted}`)
  }
  const prefix = wanted.toLowerCase().replace(/^0x/, '')
  const found = listed.filter((guest) =>
    [guestName(guest), ...Object.values(guest.registers)].some((text) => text.startsWith(prefix)),
  )
  if (found.length === 1) return found
  throw new UsageError(
    found.length === 0
      ? `${option}: the network file lists no guest ${wanted}; for a file of that name, write ./${wanted}`
      : `${option}: ${wanted} fits several guests: ${found.map(guestName).join(', ')}`,
  )
}
