/** `init --helper-access`: which containers can request keys. @module */
import { join } from 'node:path'
import { quote } from '../../../policy/findings.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { toLabel } from '../../compose/services.ts'
import { type Io, readTextInput, UsageError } from '../../io.ts'
import { warnUser } from '../../notices.ts'
import type { PrepareTable } from '../../settings/prepare-options.ts'
import { DEFAULT_MANIFEST } from '../prepare/deployment.ts'
import { MANIFEST } from '../prepare/prepare.ts'
import type { InitAppOptions } from './flags.ts'

const NONE = 'none'
const SKIP = 'skip'
const WITHOUT_SETTING =
  'without --helper-access, every container can request the app’s mnemonic and secrets, and so can a user of a webhook feature. Under [prepare] in eigenx.release.toml, list the containers that use the SDK, or write helper_access = [].'
const EXPLANATION = `A container that uses the SDK needs access to the helper, which has the app’s mnemonic and secrets.
Variables, files and HTTPS need no access, so answer "${NONE}" for third-party images.
With "${SKIP}", every container has access, and so has a user of a webhook feature.`

/**
 * @param draft - The manifest that `init` is about to write. Without it, the folder has its own.
 * @throws UsageError
 */
export async function chooseHelperAccess(
  io: Io,
  { helperAccess: flag, json }: Pick<InitAppOptions, 'helperAccess' | 'json'>,
  { folder, hasImage }: { folder: string; hasImage: boolean },
  draft: string | undefined,
): Promise<PrepareTable> {
  if (!hasImage && flag !== undefined)
    throw new UsageError(
      '--helper-access: pass --image or --compose too. For an existing app, write helper_access = ["NAME"] under [prepare] in eigenx.release.toml',
    )
  if (!hasImage) return {}
  const text = draft ?? (await readTextInput(io, join(folder, DEFAULT_MANIFEST), MANIFEST))
  if (flag !== undefined) {
    const listed = parseNames(flag.join(), listContainers(text))
    if (typeof listed === 'string') throw new UsageError(`--helper-access: ${listed}`)
    return { helper_access: listed }
  }
  // `deploy` says what is wrong with a kept manifest.
  const containers = io.ask && !json ? unlessRefused(() => listContainers(text)) : undefined
  const listed = containers && (await askForNames(io, containers))
  if (listed !== undefined) return { helper_access: listed }
  warnUser(io, WITHOUT_SETTING)
  return {}
}

const listContainers = (manifest: string): string[] =>
  allContainers(parsePod(manifest, undefined, () => {}).pod).map(({ name }) => name)

/** @returns `undefined` if the developer skips the question, or the input ends. */
async function askForNames(io: Io, containers: readonly string[]): Promise<string[] | undefined> {
  io.err(EXPLANATION)
  const question = `Which containers use the SDK? (${[...containers, NONE, SKIP].join(', ')}) `
  for (;;) {
    const answer = await io.ask?.(question)
    if (answer === undefined || answer.trim() === SKIP) return undefined
    const listed = parseNames(answer, containers)
    if (typeof listed !== 'string') return listed
    io.err(listed)
  }
}

/** A Compose service such as `my_app` names its container, `my-app`. @returns The names, or the problem. */
function parseNames(text: string, containers: readonly string[]): string[] | string {
  const words = text.split(/[\s,]+/).filter(Boolean)
  const expected = `expected one or more of ${containers.join(', ')}, or "${NONE}" alone`
  if (words.length === 1 && words[0] === NONE) return []
  if (words.length === 0 || words.includes(NONE)) return expected
  const names = new Set<string>()
  for (const word of words) {
    const name = containers.includes(word) || !/[a-z\d]/i.test(word) ? word : toLabel(word)
    if (!containers.includes(name)) return `the pod has no container ${quote(word)}: ${expected}`
    // Services whose names differ only in punctuation become `my-app` and `my-app-2`.
    if (name !== word && containers.includes(`${name}-2`))
      return `${quote(word)} could be ${name} or ${name}-2: ${expected}`
    names.add(name)
  }
  return [...names]
}
