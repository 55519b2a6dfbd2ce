/**
 * What a network file means for a rehearsal. The values that a devnet replaces are compared with it
 * here, and the devnet's operators get its other settings. Pure.
 * @module
 */

import { hasHardenedBoot, type ImageGuarantees } from '../../../certs/evidence/images.ts'
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import {
  describePeriod,
  type Guest,
  guestName,
  isCurrent,
  isEnabled,
  listGuests,
  pinOf,
} from '../../../kms/config/guests.ts'
import { mergeTables, type Network, type Table } from '../../../kms/network/file.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { pinItems } from '../../chain/pins.ts'
import { withEntries } from '../../network/guests.ts'
import { findForeignSettings } from '../../release/prepare/network-pins.ts'
import type { ConfigOverrides } from '../operators.ts'
import { rowOfTee, SIMULATED_IMAGES } from '../vendor.ts'
import type { Platform } from './sources.ts'

type Release = {
  config: EigenxConfig
  env: Readonly<Record<string, string>>
  platform: Platform
  now: Date
}

/** Why the network's own operators would give this release no key. */
export function findMismatches(network: Network, release: Release): string[] {
  const { config, platform } = release
  const { attestation } = network.config
  const found = findForeignSettings(network, config).map(
    (name) => `${name} of eigenx.toml is not that of the network.`,
  )
  if (!attestation.methods.some((method) => method === platform.method))
    found.push(`The network does not serve the attestation method ${platform.method}.`)
  else found.push(...findGuestMismatches(network, release))
  return found
}

function findGuestMismatches(network: Network, release: Release): string[] {
  const { now } = release
  const guests = listAdmittedGuests(network, release)
  if (guests === 'any') return []
  if (guests.length === 0)
    return ['The network lists no guest image that the release’s measurements admit.']
  if (guests.some((guest) => isCurrent(guest, now.getTime() / 1000))) return []
  return guests.map(
    (guest) => `The network lists guest ${guestName(guest)} only ${describePeriod(guest)}.`,
  )
}

/** The devnet's operators trust the simulated image as far as the network trusts the real one. */
export function operatorSettings(network: Network, release: Release): ConfigOverrides {
  const { attestation } = network.config
  const [image] = listImagesToSimulate(network, release)
  const { guests } = rowOfTee(release.platform.tee)
  const entry = image && {
    ...SIMULATED_IMAGES[guests],
    // The simulated Azure VM has no Secure Boot: see `needsSecureBoot`.
    require_secure_boot: undefined,
    enforces_initdata: image.enforcesInitdata,
    ...(image.bindsInitdata && { binds_initdata: true }),
    hardened_boot: hasHardenedBoot(image),
  }
  const images: Table = entry ? Object(withEntries(guests, [entry]).attestation) : {}
  return {
    attestation: {
      allow_self_asserted_initdata: attestation.allowSelfAssertedInitdata,
      self_asserted_needs_opt_in: attestation.selfAssertedNeedsOptIn,
      require_hardened_boot: attestation.requireHardenedBoot,
      accept_report_data_v1: attestation.acceptReportDataV1,
      ...mergeTables(images, { azure: { require_secure_boot: false } }),
    },
  }
}

/** Whether the network serves the release's Azure guests only with Secure Boot, which is not simulated. */
export function needsSecureBoot(network: Network, release: Release): boolean {
  const isRequired =
    rowOfTee(release.platform.tee).guests === 'azure' &&
    network.config.attestation.azure.requireSecureBoot
  return (
    isRequired &&
    !listImagesToSimulate(network, release).some((image) => image.requireSecureBoot === false)
  )
}

type Image = ImageGuarantees & Pick<Guest, 'bindsInitdata' | 'requireSecureBoot'>

/**
 * The guests that both the network and the release's measurement pin admit, whatever their dates.
 * @returns `any` if the network lists no guest for the release's platform.
 */
function listAdmittedGuests({ config }: Network, { env, platform }: Release): Guest[] | 'any' {
  const listed = listGuests(config.attestation).filter((guest) =>
    isEnabled(guest.platform, [platform.method]),
  )
  const pinned = pinItems(env[PIN_KEYS.measurements])
  if (listed.length === 0) return 'any'
  return listed.filter((guest) => pinned.length === 0 || pinned.includes(pinOf(guest) ?? ''))
}

/**
 * The admitted guests that the network serves today. Guests that enforce initdata come first, and
 * among equals those with a hardened boot. Empty for a platform that cannot be simulated.
 */
function listImagesToSimulate(network: Network, release: Release): Image[] {
  const { platform, now } = release
  if (!platform.isSimulated) return []
  const guests = listAdmittedGuests(network, release)
  // Operators that list no image serve any, without vouching for it.
  if (guests === 'any') return [{ enforcesInitdata: false, bindsInitdata: false }]
  return guests
    .filter((guest) => isCurrent(guest, now.getTime() / 1000))
    .sort(
      (a, b) =>
        Number(b.enforcesInitdata) - Number(a.enforcesInitdata) ||
        Number(hasHardenedBoot(b)) - Number(hasHardenedBoot(a)),
    )
}
