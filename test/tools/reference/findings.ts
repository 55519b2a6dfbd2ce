/** The page of finding codes. Its texts are here, so that no program bundles them. @module */
import type { Entries } from './codes/entry.ts'
import { GUEST_CODES } from './codes/guest.ts'
import { MANIFEST_CODES } from './codes/manifest.ts'
import { POLICY_CODES } from './codes/policy.ts'
import { SECRET_CODES } from './codes/secrets.ts'
import { SETTING_CODES } from './codes/settings.ts'
import { VOLUME_CODES } from './codes/volumes.ts'

export const FINDING_SECTIONS: Readonly<Record<string, Entries>> = {
  Volumes: VOLUME_CODES,
  Secrets: SECRET_CODES,
  'Images, ports, logs and size': MANIFEST_CODES,
  'Settings and deployments': SETTING_CODES,
  'Initdata and agent policy': POLICY_CODES,
  'Guest images': GUEST_CODES,
}

const INTRODUCTION = [
  '`deploy`, `release prepare`, `inspect`, `policy explain` and `image check` print findings with these codes. An operator that refuses a pod’s policy lists them too. A finding is a refusal (`refuse`), a warning (`warn`) or a note (`info`). For the code of a failed request, see [Error codes](errors.md).',
  'The remedies are for the app’s owner, or for the builder of a guest. Settings such as `guarded_start` go under `[prepare]` in [`eigenx.release.toml`](release-pins.md#eigenxreleasetoml).',
  'A release *pins its initdata* if it names the hash of the pod’s configuration, as every release of `deploy` and `release prepare` does. Operators then treat most findings about the agent policy as the owner’s choice, and serve the pod.',
]

export function describeFindingCodes(): string[] {
  const sections = Object.entries(FINDING_SECTIONS).flatMap(([title, entries]) => [
    `## ${title}`,
    ...Object.entries(entries)
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .map(([code, [meaning, remedy]]) => `### ${code}\n\n${meaning}\n**Remedy:** ${remedy}`),
  ])
  return [...INTRODUCTION, ...sections]
}
