/** Whether a podVM could open a volume. The preflight asks, and its own pod has none. @module */
import { existsSync } from 'node:fs'
import type { DoctorFinding } from '../../../sdk/client/types.ts'
import {
  findMissingPrograms,
  NETWORK_MODULES,
  NETWORK_PROGRAMS,
  runProgram,
  VOLUME_PROGRAMS,
} from '../programs.ts'
import { VOLUME_REMEDIES } from '../status.ts'
import { POD_NETWORK } from './locate.ts'

/** Loads nothing. @returns No finding outside a podVM. */
export async function examineVolumeSupport(): Promise<DoctorFinding[]> {
  if (!existsSync(POD_NETWORK)) return []
  const missing: string[] = findMissingPrograms([...VOLUME_PROGRAMS, ...NETWORK_PROGRAMS])
  for (const name of missing.includes('modprobe') ? [] : NETWORK_MODULES)
    await runProgram('modprobe', ['--dry-run', name]).catch(() => missing.push(`module ${name}`))
  const subject = 'volumes'
  if (missing.length === 0)
    return [{ subject, state: 'ok', text: 'the guest has the programs and modules for a volume' }]
  const text = `a pod with a volume would not start: the guest lacks ${missing.join(', ')}`
  return [{ subject, state: 'warn', text, hint: VOLUME_REMEDIES['missing-program'] }]
}
