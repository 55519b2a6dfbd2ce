/**
 * The fields that every platform's guest image entries share.
 * @module
 */
import * as z from 'zod'
import { date, flag } from './appraisal.ts'

/**
 * `from` and `until` are Unix times of midnight in UTC. Appraisal ignores them: the caller filters
 * out entries that are not valid today.
 */
export const imageFields = {
  enforcesInitdata: flag(false),
  bindsInitdata: flag(false),
  /**
   * The host cannot run its own code under this measurement: the firmware starts only what is
   * measured, a failed or changed read stops the guest, and the host's ACPI bytecode does not run.
   * Counts only with `enforcesInitdata`.
   */
  hardenedBoot: z.boolean().optional(),
  /** @deprecated Ignored: it claimed less than `enforcesInitdata`, so it cannot imply it. */
  coversImage: z.boolean().optional(),
  from: date.optional(),
  until: date.optional(),
}

export type Days = { from?: number | undefined; until?: number | undefined }
export const isWindow = ({ from, until }: Days) =>
  from === undefined || until === undefined || from <= until
export const WINDOW_ORDER = { message: 'from must not be after until', path: ['until'] }

export type ImageGuarantees = {
  enforcesInitdata: boolean
  bindsInitdata?: boolean
  hardenedBoot?: boolean | undefined
}

export const hasHardenedBoot = (image: ImageGuarantees | undefined): boolean =>
  image?.enforcesInitdata === true && image.hardenedBoot === true

/** Of several matching entries, the one with the strongest guarantees. */
export function strongest<T extends ImageGuarantees>(fitting: readonly T[]): T | undefined {
  const worth = ({ enforcesInitdata, bindsInitdata, hardenedBoot }: ImageGuarantees) =>
    enforcesInitdata ? 1 + (hardenedBoot ? 1 : 0) + (bindsInitdata ? 2 : 0) : 0
  return fitting.toSorted((a, b) => worth(b) - worth(a))[0]
}
