/** The commands, variables and files that a release's initdata states, and that disclosure publishes. Pure. @module */
import { createHash } from 'node:crypto'
import * as z from 'zod'
import { MARKER_ROOT } from '../../../policy/container-guard.ts'
import { makeFinding } from '../../../policy/findings.ts'
import { pathInContainer, readGuardTable } from '../../../policy/guard-table.ts'
import { readPolicyData } from '../../../policy/read/policy-data.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { withoutGuard } from '../../assessment/guarded.ts'
import { parseVariable } from '../../assessment/variables.ts'
import type { SettingPath } from '../../chain/changes.ts'
import type { FileContents } from '../../chain/disclosed-files.ts'
import { findCredential } from '../../secrets/detector.ts'
import { withoutMnemonicLine } from '../../secrets/mnemonic-line.ts'

/** By the version whose detector first found such a credential, since older scripts expect no refusal. */
export const CREDENTIAL_ROWS = ['plain-credential', 'other-credential', 'sql-password'] as const

export type PlainValue = {
  subject: 'command' | 'variable' | 'file'
  /** Unique in the pod, such as `app.env.PORT`. */
  name: string
  /** For a file, its hash. */
  value: string
  /** What a plan's line with this value shows. */
  settings: readonly SettingPath[]
  /** The value only names a secret. */
  isSealed?: boolean
  /** Present if it looks like a credential: the confirmation that discloses it. */
  credential?: (typeof CREDENTIAL_ROWS)[number] | undefined
}

/** A value with the text that becomes public. */
export type PlainText = PlainValue & { text: string; variable?: string }

const strings = z.array(z.string())
/** No other field counts: a pod that `inspect` cannot assess still makes these texts public. */
const PodTexts = z.object({
  containers: z.array(
    z.object({
      name: z.string(),
      args: strings,
      exec: z.array(strings).default([]),
      env: strings,
      overridden_env: strings.default([]),
    }),
  ),
})

/** What 0.6.0 detected. */
const EARLIER_NAME =
  /(?:PASSWORD|PASSWD|PASSPHRASE|TOKEN|SECRET|APIKEY|MNEMONIC|(?:^|_)(?:KEY|KEY_BASE|PASS)|_PWD)$/i
const EARLIER_PUBLIC = /(?:^|_)(?:GPG|PUBLIC|PUB)_/i
const EARLIER_URL = /:\/\/[^\s/:@]{0,256}:[^\s/@$][^\s/@]{0,256}@/
const EARLIER_FLAG = /--[a-z-]{0,32}(?:password|requirepass|token|secret|api-key)[= ]["']?[^\s"'$-]/

function wasDetected({ subject, variable = '', text }: PlainText): boolean {
  if (subject === 'file') return false
  if (subject === 'command') return EARLIER_URL.test(text) || EARLIER_FLAG.test(text)
  return EARLIER_URL.test(text) || (EARLIER_NAME.test(variable) && !EARLIER_PUBLIC.test(variable))
}

function describeVariable(
  container: string,
  field: 'env' | 'overridden_env',
  item: string,
): PlainText {
  const { name: variable, value, isSealed } = parseVariable(item)
  const name = `${container}.env.${variable}${field === 'env' ? '' : ' (overridden)'}`
  const fields = isSealed ? [field, 'sealed'] : [field]
  const settings = fields.map((one) => ['containers', container, one, variable])
  return { subject: 'variable', name, value, settings, isSealed, variable, text: value }
}

const describeCommand = (
  name: string,
  words: readonly string[],
  setting: SettingPath,
): PlainText => ({
  subject: 'command',
  name,
  value: JSON.stringify(words),
  settings: [setting],
  text: words.join(' '),
})

const describeFile = (
  name: string,
  sha256: string,
  text: string,
  settings: readonly SettingPath[] = [],
): PlainText => ({
  subject: 'file',
  name,
  value: `sha256:${sha256.slice(0, 12)}…`,
  settings,
  text,
})

/** The settings of the images are among them, because the agent policy repeats those. */
export function listContainerTexts(initdata: Initdata, files: FileContents): PlainText[] {
  const table = readGuardTable(initdata.data)
  const containers = (readPolicyData(initdata.data, PodTexts)?.containers ?? []).map((one) => {
    const entry = table?.get(one.name)
    const isMarked = [one.args, ...one.exec].every(([first]) => first?.startsWith(MARKER_ROOT))
    return entry && isMarked ? { ...one, ...withoutGuard(one, entry) } : one
  })
  return containers.flatMap(({ name, args, exec, env, overridden_env }) => [
    describeCommand(name, args, ['containers', name, 'args']),
    ...exec.map((words, index) =>
      describeCommand(`${name}.exec[${index}]`, words, ['containers', name, 'exec', `${index}`]),
    ),
    ...env.map((item) => describeVariable(name, 'env', item)),
    // The runtime sends the image's value too, so the policy lists it.
    ...overridden_env.map((item) => describeVariable(name, 'overridden_env', item)),
    ...(table?.get(name)?.mounts ?? []).flatMap((mount) =>
      mount.files.map((file): PlainText => {
        const path = `${name}:${pathInContainer(mount, file)}`
        const at = ['containers', name, 'mounts', mount.destination, 'files', file.path]
        return 'secret' in file
          ? {
              subject: 'file',
              name: path,
              value: `sealed.${file.secret}`,
              settings: [[...at, 'secret']],
              isSealed: true,
              text: '',
            }
          : describeFile(path, file.sha256, files.get(file.sha256)?.toString('latin1') ?? '', [
              [...at, 'sha256'],
            ])
      }),
    ),
  ])
}

/** The addresses in these texts, also after an escape such as `\n`. The detector knows a bare private key only by its address. */
export const listAccounts = (texts: readonly string[]): string[] =>
  texts.flatMap((text) => text.match(/0x[0-9a-f]{40}\b/gi) ?? [])

/**
 * Also lists a file of the guest, such as cdh.toml, if that file holds a credential.
 * @param files - The contents of the pinned files, as far as they are known.
 * @param named - Further addresses that the release names, as in `[public_env]`.
 */
export function listPlainValues(
  initdata: Initdata,
  files: FileContents,
  named: readonly string[],
): PlainValue[] {
  const texts = listContainerTexts(initdata, files)
  const accounts = [...named, ...listAccounts(texts.map(({ text }) => text))]
  const judge = (one: PlainText): PlainValue => {
    const { text, variable = '', ...value } = one
    const found = value.isSealed ? undefined : findCredential(variable, text, accounts)
    return { ...value, credential: found && wasDetected(one) ? 'plain-credential' : found }
  }
  const ofGuest = Object.entries(initdata.data).flatMap(([name, text]) =>
    name === 'policy.rego'
      ? []
      : describeFile(
          name,
          createHash('sha256').update(text).digest('hex'),
          withoutMnemonicLine(text),
        ),
  )
  return [...texts.map(judge), ...ofGuest.map(judge).filter(({ credential }) => credential)]
}

/** For a release that will be disclosed. */
export function checkPlainSecrets(
  initdata: Initdata,
  files: FileContents = new Map(),
  publicEnv: Readonly<Record<string, string>> = {},
): Finding[] {
  const accounts = listAccounts([...Object.values(publicEnv), ...Object.values(initdata.data)])
  const message =
    'This looks like a credential, and disclosure makes it public for ever. Remove it from the manifest or the image, and use a variable with the value sealed.NAME.'
  return listPlainValues(initdata, files, accounts)
    .filter(({ credential }) => credential)
    .map(({ subject, name }) =>
      makeFinding(
        'warn',
        'PLAIN_CREDENTIAL',
        subject === 'command' ? `${name}.command` : name,
        message,
      ),
    )
}
