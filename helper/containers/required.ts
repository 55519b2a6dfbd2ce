/** A pod that requires the container guard gets no key in a guest that does not run it. @module */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { EigenxError } from '../../sdk/errors.ts'
import type { EigenxConfig } from '../config/eigenx-toml.ts'
import { isPodNetwork } from './filter.ts'
import { CDI_FOLDER, GUARD_CDI_FILE, GUARD_FOLDER, RELAY_FILE } from './paths.ts'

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
  folder = GUARD_FOLDER,
): Promise<void> {
  if (containerGuard === undefined) return
  // The packet filter would cut a connection that is older than the filter.
  const needsFilter = containerGuard.openPorts !== undefined && isPodNetwork(folder)
  // With guarded start, the marker already keeps every container from running without the guard.
  if (containerGuard.isMarked && !needsFilter) return
  const awaited = needsFilter ? join(folder, RELAY_FILE) : proof
  for (let poll = 0; !existsSync(awaited); poll++) {
    if (poll >= polls)
      throw new EigenxError(
        'KEY_NOT_READY',
        'the release requires the container guard, and this guest has not run it',
        {},
        {
          hint: needsFilter
            ? 'The guard installs the packet filter when the host creates the pod’s sandbox.'
            : 'Use a Kata guest that was built with eigenx-tee 0.4.0 or later.',
        },
      )
    await sleep(POLL_MS)
  }
}
