/** A pod's limits on the public environment, enforced before a release is written or sent. @module */
import { MAX_ENTRIES, MAX_NAME } from '../../helper/identity/environment.ts'
import type { ReleaseContent } from '../../sdk/chain/app-releases.ts'
import { UsageError } from '../io.ts'

/** @param reserved - Entries that `release publish` will add. @throws UsageError */
export function checkPublicEnv(publicEnv: ReleaseContent['publicEnv'], reserved = 0): void {
  const names = Object.keys(publicEnv)
  const count = names.length + reserved
  if (count > MAX_ENTRIES)
    throw new UsageError(
      `the public environment has ${count} entries with the pins and the release’s own, and a pod accepts at most ${MAX_ENTRIES}`,
    )
  const bad = names.find((name) => name === '' || name.length > MAX_NAME)
  if (bad !== undefined)
    throw new UsageError(
      `the public environment has a name of ${bad.length} characters, and a pod accepts 1 to ${MAX_NAME}`,
    )
}
