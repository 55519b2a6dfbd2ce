/** Finds the initdata behind a release's hash: in its disclosure, or in a folder. Pure. @module */
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { Initdata } from '../../../policy/types.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import type { ReleaseContent } from '../../../sdk/chain/app-releases.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { pinItems } from '../../chain/pins.ts'
import { DISCLOSURE } from '../../chain/release-info.ts'

/** A release folder on this machine, which may describe a release that is not disclosed. */
export type KnownPod = {
  initdata?: Initdata | undefined
  tags?: Readonly<Record<string, string>> | undefined
  podYaml?: string | undefined
}

/** A release's own hash comes first in its pin. A further hash may be that of the release to compare with. */
export const isOwnInitdata = (release: ReleaseContent | undefined, { sha384 }: Initdata): boolean =>
  pinItems(release?.publicEnv[PIN_KEYS.initdata])[0] === bytesToHex(sha384)

export function findInitdata(
  { publicEnv }: ReleaseContent,
  known: readonly KnownPod[],
): Initdata | undefined {
  const text = publicEnv[DISCLOSURE]
  const disclosed = text ? unlessRefused(() => parseInitdata(utf8ToBytes(text))) : undefined
  const pins = pinItems(publicEnv[PIN_KEYS.initdata])
  if (disclosed && pins.includes(bytesToHex(disclosed.sha384))) return disclosed
  const documents = known.flatMap(({ initdata }) => initdata ?? [])
  return pins.flatMap((pin) => documents.filter(({ sha384 }) => bytesToHex(sha384) === pin))[0]
}

export function findOwnInitdata(
  release: ReleaseContent,
  known: readonly KnownPod[],
): Initdata | undefined {
  const found = findInitdata(release, known)
  return found && isOwnInitdata(release, found) ? found : undefined
}
