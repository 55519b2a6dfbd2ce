/**
 * `${sealed.NAME}` in the user's own texts. The guard fills it only in a public file. Anywhere else the app
 * would take the placeholder itself for its password. Pure.
 * @module
 */
import { PLACEHOLDER_START, placeholderOf } from '../../policy/placeholders.ts'
import { isMnemonicName, MNEMONIC } from '../secrets/entries.ts'
import type { MountedText } from './local-file.ts'
import type { Reader } from './reader.ts'
import { dotenvSecret } from './secrets.ts'
import type { Node } from './yaml.ts'

/** `isExact`: the guard takes it for a placeholder. `isCode`: such as JavaScript's `${sealed.length}`. */
type Mention = { name: string; line: number; isExact: boolean; isCode: boolean }

const TOKEN = /[`\n]|\$\{sealed\.(\w{0,128})(\}?)/g
/** Other formats use backticks too, such as Traefik's rules. */
const JAVASCRIPT = /\.(?:[cm]?[jt]sx?|html?|vue|svelte)$/i
const NODE_SCRIPT = /^#!.{0,256}\b(?:node|bun|deno|tsx)\b/
const KEEP_CODE = `If that text is program code, put a space after its \${.`
const PASS_WALLET = `For the wallet, write "${MNEMONIC}: sealed.${MNEMONIC}" under environment.`

/** A mention that names no secret is a typo, unless it reads as a property in a template literal. */
export function listMentions(
  text: string,
  isSecret: (name: string) => boolean,
  isJavaScript = false,
): Mention[] {
  if (!text.includes(PLACEHOLDER_START)) return []
  const mentions: Mention[] = []
  let [line, backticks, lineOfBacktick] = [1, 0, 0]
  for (const [token, name = '', brace] of text.matchAll(TOKEN))
    if (token === '\n') line++
    else if (token === '`') [backticks, lineOfBacktick] = [backticks + 1, line]
    else {
      const isInLiteral = isJavaScript && (backticks % 2 === 1 || lineOfBacktick === line)
      const isCode = !isSecret(name) && (name === 'length' || (isInLiteral && /[a-z]/.test(name)))
      mentions.push({ name, line, isExact: name !== '' && brace === '}', isCode })
    }
  return mentions
}

const secretTest =
  ({ dotenv, secrets, project }: Reader) =>
  (name: string): boolean =>
    isMnemonicName(name) ||
    dotenv.has(name) ||
    secrets.hasName(name) ||
    project.earlier?.sealed.has(name) === true

function mentionsIn(reader: Reader, { written, target, text }: MountedText): Mention[] {
  const isJavaScript =
    [written, target].some((one) => JAVASCRIPT.test(one)) || NODE_SCRIPT.test(text)
  return listMentions(text, secretTest(reader), isJavaScript)
}

export const hasPlaceholder = (reader: Reader, mounted: MountedText): boolean =>
  mentionsIn(reader, mounted).some(({ isCode }) => !isCode)

/** @returns Whether the guard must leave the file's `${sealed.` as it is. */
export function checkPublicFile(reader: Reader, mounted: MountedText): boolean {
  const { node, written: file } = mounted
  const isSecret = secretTest(reader)
  const mentions = mentionsIn(reader, mounted)
  const first = mentions.find(({ isCode }) => !isCode)
  if (first === undefined) {
    for (const { name } of mentions.slice(0, 1))
      reader.reportDifference('placeholder-code', `${placeholderOf(name)} in ${file}`)
    return mentions.length > 0
  }
  if (!reader.enforces('file-placeholders')) {
    reader.reportDifference('literal-placeholder', `${placeholderOf(first.name)} in ${file}`)
    return true
  }
  for (const { name, line, isExact, isCode } of mentions) {
    const refuse = (fault: string): void => reader.refuse(node, `Line ${line} of ${file} ${fault}`)
    const found = placeholderOf(name)
    // The lock file records the variable, so that an import notices a .env without it.
    const value = reader.lookUpPrivately(name)
    if (isCode) refuse(`has ${found}, which names no secret. ${KEEP_CODE}`)
    else if (!isExact)
      refuse(
        `has a malformed ${PLACEHOLDER_START}${name}…}. Write exactly ${placeholderOf('NAME')}, with only letters, digits and _ in the name. ${KEEP_CODE}`,
      )
    else if (isMnemonicName(name)) refuse(`has ${found}, which is never filled. ${PASS_WALLET}`)
    else if (value !== undefined && reader.project.controlsApp(name, value))
      refuse(`has ${found}, which controls the app’s releases or secrets. Remove it.`)
    else if (value !== undefined && reader.secrets.nameOf(dotenvSecret(name, value)) !== name)
      refuse(
        `has ${found}, but ${name} of .env is sealed under another name. Rename the variable, in .env and in the file.`,
      )
    else if (!isSecret(name)) reader.reportDifference('placeholder-unset', `${found} in ${file}`)
  }
  return false
}

/**
 * The text is private, so a message quotes only the name of a secret.
 * @param otherwise - A second remedy.
 */
export function checkSealedFile(reader: Reader, mounted: MountedText, otherwise = ''): void {
  const { node, written: file, text } = mounted
  const isSecret = secretTest(reader)
  const whole = /^sealed\.(\w+)$/.exec(text.trim())?.[1]
  const isWhole = whole !== undefined && isSecret(whole)
  const { name, line } = isWhole
    ? { name: whole, line: 1 }
    : (mentionsIn(reader, mounted).find(({ isCode }) => !isCode) ?? {})
  if (name === undefined) return
  const found = isWhole ? `sealed.${name}` : placeholderOf(isSecret(name) ? name : '…')
  const remedy = isMnemonicName(name) ? PASS_WALLET : `Write the value itself there.${otherwise}`
  reader.refuseIfStrict(
    'file-placeholders',
    node,
    `${file} is sealed, and only a public file is filled, so the app would get the text ${found} in line ${line}. ${remedy}`,
  )
}

/** For a variable, a command, or a config's `content` that has a value of `.env`. @returns Whether the text passes. */
export function checkInterpolated(
  reader: Reader,
  node: Node,
  place: string,
  text: string,
): boolean {
  const isSecret = secretTest(reader)
  const { name } = listMentions(text, isSecret).find((one) => isSecret(one.name)) ?? {}
  if (name !== undefined)
    reader.refuseIfStrict(
      'file-placeholders',
      node,
      `${place} would hold the text ${placeholderOf(name)}, and not the secret. Put ${name} into .env, and write \${${name}}, with one $. In .env or an env_file, use no single quotes around it.`,
    )
  return name === undefined
}
