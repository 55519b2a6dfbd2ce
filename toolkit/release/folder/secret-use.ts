/** Compares the secrets that a prepared pod uses with those that its folder has. Pure. @module */

import { makeFinding } from '../../../policy/findings.ts'
import { listSecretsOf, pathInContainer, readGuardTable } from '../../../policy/guard-table.ts'
import { placeholderOf, type Template, withoutPlaceholders } from '../../../policy/placeholders.ts'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { PLACEHOLDER } from '../../../policy/prepare/marker.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { isSealed } from '../../../policy/prepare/resources.ts'
import { type PodPolicy, readPodPolicy } from '../../../policy/read/policy-data.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { isEnforced } from '../../chain/confirmations.ts'
import type { FileContents } from '../../chain/disclosed-files.ts'
import { FILL_FILES } from '../../compose/differences.ts'
import { entryOf, isMnemonicName, MNEMONIC } from '../../secrets/entries.ts'
import { hasEntry, listStored } from '../../secrets/listing.ts'
import { secretNamedBy } from '../../secrets/references.ts'
import type { StoredSecrets } from '../../secrets/store.ts'
import { listTemplates } from './filled.ts'
import { checkCommandPlaceholders, findShellReference } from './placeholders.ts'
import { checkUnfilled, OPT_IN } from './unfilled.ts'

/** Two attestations, and Azure's attester waits three seconds for each report. */
const AZURE_SECONDS_EACH = 6
/** Compose's `${NAME}` and `${NAME:-default}` anywhere in a value, or `$NAME` as the whole value. */
const SHELL_PLACEHOLDER = /\$\{([A-Za-z_]\w{0,127})[-:?+}]|^\$([A-Z_][A-Z\d_]*)$/

type Data = Initdata['data']
type Containers = PodPolicy['containers']
type Variable = { container: string; name: string; value: string }
/** Decides which advice works. `optIn` is what a placeholder in a file needs first. */
type Editing = { isCompose: boolean; optIn: string }

export type SecretUse = {
  data: Data
  secrets: StoredSecrets
  /** The attestation methods that the pod may use. */
  methods: readonly string[]
  /** The variables and commands of the pod's images, which the developer did not write. */
  images: readonly ImageConfig[]
  /** The files of the manifest's ConfigMaps. */
  files: FileContents
  /** As the user wrote it. */
  manifest: Manifest
  strict: string | undefined
  /** The user edits a Compose file, and not the manifest. */
  isCompose: boolean
}

/** Compose refuses `${sealed.NAME}`. */
const adviseCompose = (secret: string): string =>
  `For the secret, put ${secret} into .env, and write \${${secret}} in the Compose file, with one $.`

export function checkSecretUse(use: SecretUse): Finding[] {
  const { data, secrets, methods, images, files, manifest, strict, isCompose } = use
  const keepsFiles = isCompose && !isEnforced('file-placeholders', { strict, optIns: [] })
  const editing = { isCompose, optIn: keepsFiles ? ` ${FILL_FILES}` : '' }
  const imageVariables = images.flatMap(({ env = [] }) => env)
  const imageWords = images.flatMap(({ entrypoint = [], cmd = [] }) => [...entrypoint, ...cmd])
  const containers = readContainers(data)
  const variables = listVariables(containers)
  const written = variables.filter(
    ({ name, value }) => !imageVariables.includes(`${name}=${value}`),
  )
  const names = new Set(listStored(secrets).map(({ name }) => name))
  const pinned = listPinnedTexts(data, files)
  const templates = listTemplates(data, files)
  const unfilled = checkUnfilled(manifest, readGuardTable(data), strict)
  const otherTexts = listWrittenTexts(data, written, pinned, templates, editing).filter(
    ({ path }) => !unfilled.some((one) => one.path === path),
  )
  return [
    ...written.flatMap((variable) => checkPlaceholder(variable, names, editing)),
    ...pinned.flatMap((file) => checkPinnedFile(file, names, variables, editing)),
    ...unfilled,
    ...containers.flatMap((one) => checkCommandPlaceholders(one, imageWords)),
    ...checkEmbedded(otherTexts, names),
    ...checkUnused(data, variables, secrets),
    ...(methods.some(isAzure) ? checkUnsealingTime(variables) : []),
  ]
}

/** The secrets that the guard would not get. `isCertain` is false if the folder cannot be listed. */
export function findMissingSecrets(
  data: Data,
  secrets: StoredSecrets,
): { container: string; name: string; isCertain: boolean }[] {
  return [...(readGuardTable(data) ?? [])].flatMap(([container, entry]) =>
    listSecretsOf(entry).flatMap((name) => {
      const has = hasEntry(secrets, name) || hasEntry(secrets, entryOf(name, 'kbs'))
      return name === MNEMONIC || has ? [] : { container, name, isCertain: has === false }
    }),
  )
}

export function checkGuardSecrets(data: Data, secrets: StoredSecrets, folder: string): Finding[] {
  return findMissingSecrets(data, secrets).map(({ container, name, isCertain }) => {
    const message = isCertain
      ? `${folder} has no secret for sealed.${name}. Run "secrets set ${name}", or delete that entry from the manifest.`
      : `sealed.${name} is not checked: the secrets in ${folder} cannot be listed.`
    return makeFinding(isCertain ? 'refuse' : 'warn', 'SEALED_VALUE_UNKNOWN', container, message)
  })
}

/** Why the CDH cannot open a sealed variable, and what to do. */
export function explainUnopened(value: string, folder: string): string {
  const name = PLACEHOLDER.exec(value)?.[1]
  if (name === undefined)
    return `No secret in ${folder} opens this value. Set it, and write sealed.NAME or the reference that "secrets list" prints.`
  if (isMnemonicName(name))
    return `A container gets the app’s wallet in a variable only with guarded start. Write ${OPT_IN}.`
  return `${folder} has no secret of that name for containers. Run "secrets set ${name}", without --app-only.`
}

function readContainers(data: Data): Containers {
  const policy = readPodPolicy(data)
  if (policy === undefined) throw new Error('a prepared release has no readable policy_data')
  return policy.containers
}

function listVariables(containers: Containers): Variable[] {
  return containers.flatMap(({ name: container, env }) =>
    env.map((entry) => {
      const [name = '', value = ''] = entry.split(/=(.*)/s)
      return { container, name, value }
    }),
  )
}

function checkPlaceholder(
  { container, name, value }: Variable,
  secrets: ReadonlySet<string>,
  { isCompose }: Editing,
): Finding[] {
  const [, braced, whole = braced] = SHELL_PLACEHOLDER.exec(value) ?? []
  const wanted = whole ?? findShellReference(value, (one) => secrets.has(one))
  if (wanted === undefined) return []
  const advice = isCompose
    ? adviseCompose(wanted)
    : `For a secret, write sealed.${wanted} as the whole value, or ${placeholderOf(wanted)} inside it.`
  const message = `Kubernetes does not expand \${${wanted}}, so ${name} holds that public text. ${advice}`
  return [makeFinding('warn', 'VARIABLE_PLACEHOLDER', `${container}.env.${name}`, message)]
}

/** A pinned file, by its path in the container. */
type PinnedText = { container: string; name: string; text: string }

function listPinnedTexts(data: Data, files: FileContents): PinnedText[] {
  return [...(readGuardTable(data) ?? [])].flatMap(([container, { mounts }]) =>
    mounts.flatMap((mount) =>
      mount.files.map((file) => ({
        container,
        name: pathInContainer(mount, file),
        text: 'sha256' in file ? String(files.get(file.sha256) ?? '') : '',
      })),
    ),
  )
}

/** A script reads its container's variables, and so does Caddy's `{$NAME}`. */
function checkPinnedFile(
  { container, name, text }: PinnedText,
  secrets: ReadonlySet<string>,
  variables: readonly Variable[],
  { optIn }: Editing,
): Finding[] {
  const isScript = text.startsWith('#!') || name.endsWith('.sh')
  const own = new Set(variables.flatMap((one) => (one.container === container ? one.name : [])))
  const wanted = findShellReference(
    text,
    (one, before) => secrets.has(one) && !(own.has(one) && (isScript || before === '{')),
  )
  if (wanted === undefined) return []
  // `inspect` fails a release that runs a filled script.
  const advice = isScript
    ? `Give the container the variable ${wanted}.`
    : `For the secret, write ${placeholderOf(wanted)} in the file.${optIn}`
  const message = `Kubernetes does not expand \${${wanted}}, so ${name} holds that public text. ${advice}`
  return [makeFinding('warn', 'VARIABLE_PLACEHOLDER', `${container}.volumeMounts`, message)]
}

type WrittenText = { path: string; subject: string; text: string; hint: (secret: string) => string }

/** The values, commands and pinned files, without the placeholders that the guard fills. */
function listWrittenTexts(
  data: Data,
  variables: readonly Variable[],
  pinned: readonly PinnedText[],
  templates: readonly Template[],
  { isCompose, optIn }: Editing,
): WrittenText[] {
  const filled = new Set(templates.map(({ container, name }) => `${container} ${name}`))
  const isGuarded = readGuardTable(data) !== undefined
  const textOf = ({ container, name, text }: PinnedText): string =>
    filled.has(`${container} ${name}`) ? withoutPlaceholders(text) : text
  const describe = (path: string, one: PinnedText, hint: WrittenText['hint']): WrittenText => ({
    path,
    subject: one.name,
    text: textOf(one),
    hint,
  })
  const advise = (secret: string): string =>
    `To put the secret inside other text, write exactly ${placeholderOf(secret)}${isGuarded ? '' : `, and ${OPT_IN}`}.`
  const adviseFile = (file: PinnedText, secret: string): string => {
    if (!textOf(file).includes(placeholderOf(secret))) return advise(secret) + optIn
    return isCompose ? FILL_FILES : 'Move the file from its ConfigMap’s binaryData to data.'
  }
  const hint = (): string => 'The guard fills no command: pass the secret in a variable.'
  return [
    ...variables
      .filter(({ value }) => !isSealed(value))
      .map((one) =>
        describe(
          `${one.container}.env.${one.name}`,
          { ...one, text: one.value },
          isCompose ? adviseCompose : advise,
        ),
      ),
    ...readContainers(data).flatMap(({ name, args, exec }) => [
      { path: `${name}.command`, subject: 'The command', text: args.join(' '), hint },
      { path: name, subject: 'A probe or hook', text: exec.flat().join(' '), hint },
    ]),
    ...pinned.map((file) =>
      describe(`${file.container}.volumeMounts`, file, (secret) => adviseFile(file, secret)),
    ),
  ]
}

/** Finds `sealed.NAME` inside a longer text, such as `postgres://app:sealed.PASSWORD@db`. */
function checkEmbedded(texts: readonly WrittenText[], secrets: ReadonlySet<string>): Finding[] {
  return texts.flatMap(({ path, subject, text, hint }) => {
    const found = text
      .match(/(?<=\bsealed\.)\w+/g)
      ?.find((name) => name === MNEMONIC || secrets.has(name))
    if (found === undefined) return []
    const advice =
      found === MNEMONIC ? 'The mnemonic must be a whole variable or file.' : hint(found)
    const message = `${subject} holds the public text sealed.${found}, which is not replaced. ${advice}`
    return makeFinding('warn', 'VARIABLE_PLACEHOLDER', path, message)
  })
}

/** With guarded start, any secret may be meant for `getSecret` alone, so an unused one is no warning. */
function checkUnused(
  data: Data,
  variables: readonly Variable[],
  secrets: StoredSecrets,
): Finding[] {
  const table = readGuardTable(data)
  const used = new Set([
    ...variables.flatMap(({ value }) => (isSealed(value) ? secretNamedBy(value) : [])),
    ...[...(table?.values() ?? [])].flatMap(listSecretsOf),
  ])
  const unused = listStored(secrets)
    .filter(({ delivery }) => delivery !== 'resource' && (table || delivery !== 'app-only'))
    .flatMap(({ name }) => (used.has(name) || isMnemonicName(name) ? [] : name))
  const [first] = unused
  if (first === undefined) return []
  const isShadowed = variables.some(({ name }) => unused.includes(name))
  const otherwise = table
    ? 'getSecret() needs no entry.'
    : 'For getSecret() alone, set a secret with "secrets set --app-only".'
  const message = `No container gets ${unused.join(', ')}. For a variable, add { name: ${first}, value: sealed.${first} } to a container’s env. ${otherwise}`
  return [
    makeFinding(table && !isShadowed ? 'info' : 'warn', 'SECRET_UNUSED', 'secrets.jwe', message),
  ]
}

const isAzure = (method: string): boolean => method.startsWith('az-')

function checkUnsealingTime(variables: readonly Variable[]): Finding[] {
  const sealed = variables.flatMap(({ container, value }) => (isSealed(value) ? container : []))
  return [...new Set(sealed)].map((container) => {
    const seconds = AZURE_SECONDS_EACH * sealed.filter((one) => one === container).length
    const message = `On Azure the CDH needs about ${seconds} seconds to unseal this container’s variables, and Kata’s create_container_timeout allows 60 by default, including the image pull. Write each value as sealed.NAME, and ${OPT_IN}. Or set the secrets with "secrets set --app-only", and call getSecret().`
    return makeFinding('warn', 'UNSEALING_SLOW', `${container}.env`, message)
  })
}
