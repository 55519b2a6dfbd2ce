/** The `eigenx.release.toml` in a simulator's folder. @module */

import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PLATFORM_ROWS } from '../../sdk/wire/platforms.ts'
import { rowOfTee, type SimulatedTee } from './vendor.ts'

const TEES = PLATFORM_ROWS.map(({ shortName }) => shortName)

export const methodOf = (tee: SimulatedTee): string => rowOfTee(tee).method

const optInOn = (tee: SimulatedTee): string | undefined =>
  rowOfTee(tee).cloudTpm && `[pins]\nmethods = ["${methodOf(tee)}"]\n`

const verifiableOn = (tee: SimulatedTee): string =>
  `disclose = true\n\n[pins]\nmethods = ["${methodOf(tee)}"]\nmin_binding = "launch"\n`

/**
 * Follows the TEE of this run. A folder stays verifiable, since one release without the pins would
 * spoil the app's history. Settings that somebody else wrote stay.
 */
export async function updateReleaseSettings(
  folder: string,
  { tee, verifiable }: { tee: SimulatedTee; verifiable?: boolean | undefined },
): Promise<void> {
  const path = join(folder, 'eigenx.release.toml')
  const text = await readFile(path, 'utf8').catch(() => undefined)
  const wasVerifiable = TEES.some((one) => text === verifiableOn(one))
  if (text !== undefined && !TEES.some((one) => text === optInOn(one)) && !wasVerifiable) return
  const next = verifiable || wasVerifiable ? verifiableOn(tee) : optInOn(tee)
  await (next === undefined ? rm(path, { force: true }) : writeFile(path, next))
}
