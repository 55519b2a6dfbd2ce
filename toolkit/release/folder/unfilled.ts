/**
 * The one rule for `${sealed.`: where a container would get that text, the guard's table must list the
 * variable or file, or the text must be escaped. Otherwise the public text may become a password. Pure.
 * @module
 */
import { makeFinding } from '../../../policy/findings.ts'
import type { GuardTable } from '../../../policy/guard-table.ts'
import {
  listPlaceholders,
  PLACEHOLDER_START,
  placeholderOf,
  withoutPlaceholders,
} from '../../../policy/placeholders.ts'
import { makeEnvironment } from '../../../policy/prepare/environment.ts'
import type { IsTemplate } from '../../../policy/prepare/filled.ts'
import { listMountedTexts } from '../../../policy/prepare/pinned-files.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers, type PodContainer } from '../../../policy/prepare/pod-spec.ts'
import type { Finding } from '../../../policy/types.ts'
import { isEnforced } from '../../chain/confirmations.ts'
import { entryOf, isMnemonicName } from '../../secrets/entries.ts'
import { hasEntry } from '../../secrets/listing.ts'
import type { StoredSecrets } from '../../secrets/store.ts'
import { listStrings } from './public-texts.ts'

export const OPT_IN = 'guarded_start = true under [prepare] in eigenx.release.toml'
/** Ends before a default such as `:-x`, which may be a password. */
const QUOTED = /^\$\{sealed\.[\w.-]{0,128}\}?/

/** `name` is the variable, the file's path, or the container's field. */
type Text = { kind: 'variable' | 'file' | 'field'; path: string; name: string; text: string }

/**
 * Before 0.8.0, `${sealed.NAME}` was plain text, as in JavaScript's `${sealed.length}`. So a text in which no
 * placeholder names a secret stays as it is, unless the folder is strict. If the secrets cannot be listed,
 * every name may be one.
 */
export function chooseTemplates(secrets: StoredSecrets, strict: string | undefined): IsTemplate {
  if (isEnforced('unknown-placeholder', { strict, optIns: [] })) return () => true
  const mayBeSecret = (name: string): boolean =>
    isMnemonicName(name) ||
    [name, entryOf(name, 'kbs')].some((entry) => hasEntry(secrets, entry) !== false)
  return (text) => listPlaceholders(text).some(mayBeSecret)
}

/** @param manifest - As the user wrote it. */
export function checkUnfilled(
  manifest: Manifest,
  table: GuardTable | undefined,
  strict: string | undefined,
): Finding[] {
  const isRefused = isEnforced('unfilled-placeholder', { strict, optIns: [] })
  return allContainers(manifest.pod).flatMap((container) => {
    const { filled = [], mounts = [] } = table?.get(container.name) ?? {}
    const isFilled = ({ kind, name }: Text): boolean =>
      filled.some((one) =>
        'file' in one
          ? kind === 'file' && one.file === name
          : kind === 'variable' && one.variable === name,
      )
    const pinned = mounts.map(({ destination }) => destination)
    return listTexts(manifest, container, pinned).flatMap(({ canFill, ...one }) => {
      const rest = isFilled(one) ? withoutPlaceholders(one.text) : one.text
      const at = rest.indexOf(PLACEHOLDER_START)
      const [found] = (at >= 0 && QUOTED.exec(rest.slice(at))) || []
      if (found === undefined) return []
      const cause = explain(found, one.kind, { isGuarded: table !== undefined, canFill })
      const keep =
        one.kind === 'file' ? 'put the file into a ConfigMap’s binaryData' : 'write $$ for its $'
      const optIn = isRefused ? '' : ' With strict = "0.9" this is refused.'
      const message = `${one.name} holds the public text ${found.endsWith('}') ? found : `${found}…`}, ${cause} To keep the text, ${keep}.${optIn}`
      return makeFinding(isRefused ? 'refuse' : 'warn', 'VARIABLE_PLACEHOLDER', one.path, message)
    })
  })
}

/** All that the manifest gives a container, without the escaped `$`. */
function listTexts(
  manifest: Manifest,
  container: PodContainer,
  pinnedMounts: readonly string[],
): (Text & { canFill: boolean })[] {
  const { name: prefix, env = [], volumeMounts = [], ...fields } = container
  const withoutEscapes = (text: string): string => text.replaceAll('$$', '\0')
  const written = env.map((one) => (one.value ? { ...one, value: withoutEscapes(one.value) } : one))
  const { fixed } = makeEnvironment(manifest, { ...container, env: written }, [], () => {})
  return [
    ...[...fixed].map(([name, text]) => ({
      kind: 'variable' as const,
      path: `${prefix}.env.${name}`,
      name,
      text,
      canFill: true,
    })),
    ...volumeMounts.flatMap((mount) =>
      listMountedTexts(manifest, mount).map((file) => ({
        kind: 'file' as const,
        path: `${prefix}.volumeMounts`,
        ...file,
        canFill: pinnedMounts.includes(mount.mountPath),
      })),
    ),
    ...Object.entries(fields).map(([name, value]) => ({
      kind: 'field' as const,
      name: `The field ${name}`,
      path: ['command', 'args'].includes(name) ? `${prefix}.command` : prefix,
      text: withoutEscapes(listStrings(value).join(' ')),
      canFill: false,
    })),
  ]
}

function explain(
  found: string,
  kind: Text['kind'],
  { isGuarded, canFill }: Record<'isGuarded' | 'canFill', boolean>,
): string {
  const [secret] = listPlaceholders(found)
  if (kind === 'field')
    return 'because the guard fills only variables and pinned files. Pass the secret in a variable.'
  if (secret === undefined)
    return `which is no placeholder. Write exactly ${placeholderOf('NAME')}, with only letters, digits and _ in the name, and no default.`
  if (!isGuarded) return `because only guarded start fills placeholders. Write ${OPT_IN}.`
  if (!canFill)
    return 'because the guard fills only pinned files. Put the file into a ConfigMap, in a volume without files of the host.'
  return `because the app has no secret ${secret}. Run "secrets set ${secret}", and prepare again.`
}
