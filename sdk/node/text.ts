/** The one decoder for text files that users save. @module */
import { configInvalid } from '../errors.ts'

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/** From web pages and word processors. */
const PASTED = /[\u00a0\u200b\u2018\u2019\u201c\u201d]/
/** A string or a comment. */
export const TOML_TEXT =
  /"""(?:\\.|[^\\])*?(?:"{3,5}|\\?$)|'''.*?(?:'{3,5}|$)|"(?:[^"\\\n]|\\.)*"?|'[^'\n]*'?|#[^\n]*/gs

/**
 * Decodes UTF-8 or UTF-16, drops byte order marks and turns CRLF and CR into LF. Not for content
 * that must stay byte-exact, such as initdata or a secret's value.
 * @param name - Names the file in errors, which never quote its content.
 * @throws EigenxError CONFIG_INVALID for any other encoding, and for what pasting or merging left
 *   behind, with the first bad line.
 */
export function decodeText(bytes: Uint8Array, name: string): string {
  const encoding = detectEncoding(bytes)
  const refusal = (before: string, cause: string): Error =>
    configInvalid(name, `${name}, line ${before.split(/\r\n?|\n/).length}: ${cause}`, {
      hint: 'Save the file as UTF-8 text.',
    })
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    text = new TextDecoder(encoding).decode(bytes)
    // A comment in a legacy code page changes no setting.
    const significant = name.endsWith('.toml') ? withoutTomlComments(text) : text
    const bad = significant.indexOf('\ufffd')
    if (bad >= 0)
      throw refusal(
        significant.slice(0, bad),
        `the encoding is not valid ${encoding.toUpperCase()}`,
      )
  }
  const nul = text.indexOf('\0')
  if (nul >= 0) throw refusal(text.slice(0, nul), 'a NUL byte; the file is binary or UTF-32')
  const clean = text.replace(/^\ufeff+/, '').replace(/\r\n?/g, '\n')
  const [at, cause] = findDebris(clean, name) ?? []
  if (cause === undefined) return clean
  throw configInvalid(name, `${name}, line ${clean.slice(0, at).split('\n').length}: ${cause}`)
}

/** What a parser would refuse too, but for a reason that helps nobody. */
function findDebris(text: string, name: string): [offset: number, cause: string] | undefined {
  if (/^```\w* *\n/.test(text) && text.trimEnd().endsWith('\n```'))
    return [0, 'a Markdown code fence; remove the first and the last line']
  const conflict = text.search(/^<{7} /m)
  if (conflict >= 0 && /^>{7} /m.test(text)) return [conflict, 'an unresolved merge conflict']
  if (!name.endsWith('.toml') || !PASTED.test(text)) return undefined
  const pasted = text.replace(TOML_TEXT, (token) => ' '.repeat(token.length)).search(PASTED)
  return pasted < 0 ? undefined : [pasted, 'a no-break space or a curly quote; type it again']
}

/** By the byte order mark, or else by the zero byte of a leading ASCII character (YAML 1.2, 5.2). */
export function detectEncoding([first, second]: Uint8Array): Encoding {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return 'utf-8'
}

function withoutTomlComments(text: string): string {
  return text.replace(TOML_TEXT, (token) => (token.startsWith('#') ? '' : token))
}
