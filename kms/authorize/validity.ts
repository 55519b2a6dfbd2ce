/**
 * Validity periods of the guest images in the operator's lists, for rotating images.
 *
 * An empty list allows any image. So a list without a currently valid entry must not become empty:
 * it gets one entry that matches no image.
 * @module
 */
import type { Days } from '../../certs/evidence/images.ts'
import { byCloudTpm } from '../../sdk/wire/platforms.ts'
import { isCurrent } from '../config/guests.ts'
import type { DecisionSettings } from '../config/to-policy.ts'

/** An empty digest matches no measurement. */
const EMPTY_DIGEST = new Uint8Array(0)
const UNTRUSTED = { enforcesInitdata: false, bindsInitdata: false }

/** The settings with only the images that are valid at that time. */
export function settingsAt(settings: DecisionSettings, nowSeconds: number): DecisionSettings {
  const { snp, tdx, azure } = settings
  const current = <E extends Days>(list: readonly E[], unmatchable: E): readonly E[] => {
    const valid = list.filter((entry) => isCurrent(entry, nowSeconds))
    return valid.length === 0 && list.length > 0 ? [unmatchable] : valid
  }
  const measurements = current(tdx.measurements, { ...UNTRUSTED, mrtd: EMPTY_DIGEST })
  const images = current(azure.vm.images, {
    ...UNTRUSTED,
    pcr0: EMPTY_DIGEST,
  })
  return {
    ...settings,
    snp: { ...snp, measurements: current(snp.measurements, { ...UNTRUSTED, value: EMPTY_DIGEST }) },
    tdx: { ...tdx, measurements },
    ...byCloudTpm(({ section }) => [
      section,
      {
        ...settings[section],
        images: current(settings[section].images, { ...UNTRUSTED, pcr4: EMPTY_DIGEST }),
      },
    ]),
    azure: { ...azure, vm: { ...azure.vm, images } },
  }
}
