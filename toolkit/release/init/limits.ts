/** What the host can do to a new app, which its developer must know before the first release. Pure. @module */
import { parsePod } from '../../../policy/prepare/pod.ts'
import { isSealed } from '../../../policy/prepare/resources.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { type Notice, note, warning } from '../../notices.ts'
import { isMnemonicName } from '../../secrets/entries.ts'
import { secretNamedBy } from '../../secrets/references.ts'
import { describeVolumeKeys, listVolumeUsers } from '../prepare/volume-keys.ts'

const VOLUME =
  'the host can read and replace the volume’s files if the app stores data that the host sends, as every public app does. See docs/how-to/use-a-persistent-volume.md.'
const FIRST_START =
  'the host can repeat the app’s first start on a blank disk, with the real keys. If your app makes its first visitor the administrator, set the administrator from a secret instead.'
const BEHIND_SIDECAR =
  'behind the HTTPS sidecar every visitor is localhost, so the app must not trust that address.'

/** @param manifest - `deploy` says what is wrong with one that cannot be parsed. */
export function describeLimits(
  manifest: string,
  { hasHttps, helperAccess }: { hasHttps: boolean; helperAccess: readonly string[] | undefined },
): Notice[] {
  const users = unlessRefused(() => listVolumeUsers(parsePod(manifest, undefined, () => {}))) ?? []
  const exposed = users.flatMap(({ name, env = [] }) => {
    const hasMnemonic = env.some(
      ({ value = '' }) => isSealed(value) && isMnemonicName(secretNamedBy(value.trim())),
    )
    return describeVolumeKeys(name, hasMnemonic, helperAccess) ?? []
  })
  return [
    ...(users.length > 0 ? [note(VOLUME)] : []),
    note(FIRST_START),
    ...(hasHttps ? [note(BEHIND_SIDECAR)] : []),
    ...exposed.map(warning),
  ]
}
