/** The key that controls an app must not be part of its release or its manifest. No flag permits that. Pure. @module */
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { printable } from '../../../sdk/node/printable.ts'
import { UsageError } from '../../io.ts'
import { holdsKeyOf } from '../../secrets/account-keys.ts'
import { listPublicTexts, type PublicPod } from './public-texts.ts'

/**
 * @param accounts - The signer and the app's owner, as far as they are known.
 * @param pod - Default: what the release discloses.
 * @throws UsageError, which names the place but not the key
 */
export function refuseOwnKey(
  content: Pick<ReleaseContent, 'publicEnv'>,
  accounts: readonly string[],
  pod?: PublicPod,
): void {
  if (accounts.length === 0) return
  const found = listPublicTexts(content, pod).find(({ text }) => holdsKeyOf(text, accounts, true))
  if (found === undefined) return
  const place = holdsKeyOf(found.name, accounts) ? 'a name' : `the ${found.subject} ${found.name}`
  throw new UsageError(
    printable(
      `${place} holds the key that controls the app’s releases, so nothing was sent. Remove the key, and give the app a key of its own: sealed.MNEMONIC, or a secret. If an earlier release or an image had the key, give the app another owner with "release transfer".`,
    ),
  )
}
