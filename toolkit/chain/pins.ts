/** Whether a change to a pin in publicEnv lets more pods get the key. @module */
import { parseGenerationsPin } from '../../policy/judge/generations.ts'
import { PIN_KEYS } from '../../policy/judge/release.ts'
import { parseTcbFloor } from '../../policy/judge/tcb-floor.ts'
import { activeGeneration } from '../../sdk/crypto/generation.ts'

const PREFIX = 'EIGENX_TEE_'
const TCB_COMPONENTS = ['fmc', 'bootloader', 'tee', 'snp', 'microcode'] as const
/** Weakest first. Without the pin, each operator decides. */
const BINDINGS = ['report_data', undefined, 'launch']

export const isPin = (name: string): boolean => name.startsWith(PREFIX)

/** Accepts `min_binding` as well as `EIGENX_TEE_MIN_BINDING`. */
export const pinName = (name: string): string => (isPin(name) ? name : PREFIX + name.toUpperCase())

export const pinItems = (value: string | undefined): string[] =>
  value?.split(',').map((item) => item.trim().toLowerCase().replace(/^0x/, '')) ?? []

export const refusesUnhardenedBoot = (publicEnv: Readonly<Record<string, string>>): boolean =>
  pinItems(publicEnv[PIN_KEYS.refusedMarks]).includes('unhardened-boot')

export function isWeaker(
  pin: string,
  before: string | undefined,
  after: string | undefined,
): boolean {
  const [old, next] = [pinItems(before), pinItems(after)]
  const added = next.filter((item) => !old.includes(item))
  switch (pin) {
    case PIN_KEYS.minBinding:
      return BINDINGS.indexOf(after) < BINDINGS.indexOf(before)
    case PIN_KEYS.allowLogs:
      return after === 'true' && before !== 'true'
    case PIN_KEYS.refusedMarks:
      return old.some((mark) => !next.includes(mark))
    // These name the code, which every upgrade replaces.
    case PIN_KEYS.images:
    case PIN_KEYS.layerRoots:
      return false
    case PIN_KEYS.initdata:
      return before !== undefined && (after === undefined || next.length > old.length)
    case PIN_KEYS.minimumSnpTcb:
      return before !== undefined && (after === undefined || lowersFloor(before, after))
    // An older generation may have leaked, and without the pin weaker bindings are served.
    case PIN_KEYS.keyGenerations:
      return before !== undefined && (after === undefined || activeIn(after) < activeIn(before))
    // Allowlists. A pin that this version does not know counts as one.
    default:
      return before !== undefined && (after === undefined || added.length > 0)
  }
}

const activeIn = (pin: string): number => activeGeneration(parseGenerationsPin(pin))

/** A product line that is not listed gets no key, so adding one lowers the floor too. */
function lowersFloor(before: string, after: string): boolean {
  const [old = [], next = []] = [before, after].map((value) =>
    value.split(',').map((item) => parseTcbFloor(item.trim())),
  )
  return next.some((floor) => {
    const was = old.find((one) => one?.product === floor?.product)
    return was === undefined || TCB_COMPONENTS.some((at) => (floor?.[at] ?? 0) < (was[at] ?? 0))
  })
}
