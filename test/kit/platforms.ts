/** Measurements files for the simulated guests of every platform. @module */
import { mergeTables, type Table } from '../../kms/network/file.ts'
import { GUEST_LISTS, type PlatformRow } from '../../sdk/wire/platforms.ts'
import { withEntries } from '../../toolkit/network/guests.ts'
import { SIMULATED_ID_KEY } from '../../toolkit/sim/azure.ts'
import { SIMULATED_IMAGES } from '../../toolkit/sim/vendor.ts'

const PARAVISORS = { id_key_digests: SIMULATED_ID_KEY, mrtds: SIMULATED_IMAGES.tdx.mrtd }

/** A measurement of the platform's length that repeats one hex digit. */
export function measurementOf({ guests }: PlatformRow, digit: string): string {
  const image: Table = SIMULATED_IMAGES[guests]
  return String(image[GUEST_LISTS[guests].pinned]).replace(/./g, digit)
}

export function measurementsFile(row: PlatformRow, digit: string, changes: Table = {}): Table {
  const { guests, paravisors, cloud } = row
  const entry = {
    ...SIMULATED_IMAGES[guests],
    [GUEST_LISTS[guests].pinned]: measurementOf(row, digit),
    enforces_initdata: true,
    hardened_boot: true,
    ...changes,
  }
  return mergeTables(withEntries(guests, [entry]), {
    network: { runtime_class: cloud ? 'kata-remote' : `kata-qemu-${guests}-runtime-rs` },
    ...(paravisors && { attestation: { azure: { [paravisors]: [PARAVISORS[paravisors]] } } }),
  })
}
