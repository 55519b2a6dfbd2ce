/**
 * What a measured kernel command line guarantees about the host's disks and ACPI tables. Whatever the
 * kernel could read differently counts as not hardened.
 *
 * Sources: Linux `lib/cmdline.c`, `kernel/params.c`, `init/main.c` and `drivers/md/dm-init.c`.
 * @module
 */

/** x86 Linux ignores what follows 2,047 bytes, and the firmware can add to the line. */
export const MAX_CMDLINE_LENGTH = 2000
/** Ends a dm-verity table. `panic_on_error` needs Linux 6.12; an older kernel refuses the table. */
export const VERITY_OPTIONS = '2 panic_on_corruption panic_on_error'
/** States that the extension disk gives its own dm-verity table these options, as ours does since 0.4.0. */
export const DISK_PARAMETER = 'eigenx.disk_errors=panic'
/** `acpi_init` loads the bytecode. `erst_init` runs the instructions of the ERST table. */
const ACPI_INITCALLS = ['acpi_init', 'erst_init']
export const ACPI_PARAMETER = `initcall_blacklist=${ACPI_INITCALLS.join(',')}`

const STRICT_TABLE = new RegExp(
  String.raw`^[\w-]+,,,ro,0 \d+ verity 1 (?:[\w/=:-]+ ){2}(?:\d+ ){4}sha256 [0-9a-f]{64} [0-9a-f]+ ${VERITY_OPTIONS}$`,
)

export type CmdlineHardening = { stopsOnFailedRead: boolean; blocksAcpiBytecode: boolean }

/** It assumes a boot without an initrd, which could mount any root. */
export function reviewCmdlineHardening(cmdline: string): CmdlineHardening {
  const parameters = parseParameters(cmdline)
  const valuesOf = (wanted: string): string[] =>
    parameters.flatMap(({ name, value }) => (name === wanted ? [value] : []))
  // The last value usually wins. Requiring all to be safe does not depend on that.
  const isAlways = (name: string, isSafe: (value: string) => boolean): boolean =>
    valuesOf(name).length > 0 && valuesOf(name).every(isSafe)

  const isDiskStrict = parameters.some(({ name, value }) => `${name}=${value}` === DISK_PARAMETER)
  // Kata's scripts find extensions anywhere in the line, also within quotes and after `--`.
  const extensions = cmdline.match(/kata\.extension\.[^ =]*/g) ?? []
  const skipped = valuesOf('initcall_blacklist').flatMap((list) => list.split(','))
  return {
    stopsOnFailedRead:
      isAlways('root', (device) => device === '/dev/dm-0') &&
      isAlways('dm_mod.create', (table) => STRICT_TABLE.test(table)) &&
      extensions.every((name) => isDiskStrict && name === 'kata.extension.coco.verity_params'),
    blocksAcpiBytecode: ACPI_INITCALLS.every((name) => skipped.includes(name)),
  }
}

/** @returns The parameters that the kernel itself reads, or none if the line is ambiguous. */
function parseParameters(cmdline: string): { name: string; value: string }[] {
  if (/[^ -~]/.test(cmdline) || cmdline.length > MAX_CMDLINE_LENGTH) return []
  const parameters = []
  for (const word of cmdline.match(/(?:[^ "]|"[^"]*"?)+/g) ?? []) {
    if (word === '--') break
    const [, name, plain, quoted] = /^([^="]+)(?:=(?:([^"]*)|"([^"]*)"))?$/.exec(word) ?? []
    if (name === undefined) return []
    // In names, the kernel treats hyphens as underscores.
    parameters.push({ name: name.replaceAll('-', '_'), value: plain ?? quoted ?? '' })
  }
  return parameters
}
