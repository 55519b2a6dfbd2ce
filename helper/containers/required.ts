/** A pod that requires the container guard gets no key in a guest that does not run it. @module */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { EigenxError } from '../../sdk/errors.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { CDI_FOLDER, GUARD_CDI_FILE } from './paths.ts'

const POLL_MS = 50
const POLLS = 100

/**
 * The guard first runs for the pause container, shortly after the helper has started.
 * @param proof - The file that only the guard writes.
 * @throws EigenxError KEY_NOT_READY
 */
export async function waitForGuard(
  { containerGuard }: Pick<EigenxConfig, 'containerGuard'>,
  proof = join(CDI_FOLDER, GUARD_CDI_FILE),
  polls = POLLS,
): Promise<void> {
  // With guarded start, the marker already keeps every container from running without the guard.
  if (containerGuard === undefined || containerGuard.isMarked) return
  for (let poll = 0; !existsSync(proof); poll++) {
    if (poll >= polls)
      throw new EigenxError(
        'KEY_NOT_READY',
        'the release requires the container guard, and this guest has not run it',
        {},
        { hint: 'Use a Kata guest that was built with eigenx-tee 0.4.0 or later.' },
      )
    await sleep(POLL_MS)
  }
}
