/** The options that replace the embedded roots of the cloud TPMs, such as `--aws-roots`. @module */
import { CLOUD_TPMS } from '../../../sdk/wire/platforms.ts'

export const CLOUD_ROOTS_OPTIONS: readonly string[] = CLOUD_TPMS.map(({ id }) => `${id}Roots`)

export function addCloudRoots(command: { option: (flags: string, help: string) => unknown }): void {
  for (const { id, vendor, name } of CLOUD_TPMS)
    command.option(
      `--${id}-roots <file>`,
      `trust these roots INSTEAD of the ${vendor} ${name} root: for devnets only`,
    )
}
