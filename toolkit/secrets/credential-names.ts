/** Whether a variable, flag or setting holds a credential, judging by its name and its value's shape. Pure. @module */
import { countPlaceholders, withoutPlaceholders } from '../../policy/placeholders.ts'

/** Whatever such a name holds is a credential. Words may be joined, as in PGPASSWORD. */
const SECRET =
  '(?:pass(?:word|wd|phrase|code)|mnemonic|(?:seed|recovery|secret)_?(?:phrase|words)|(?:priv(?:ate)?|secret|api|access|master|signing|encryption)_?key|(?:auth|access|api|bot|refresh)_?token|requirepass|masterauth|(?:^|_|admin|root|db|user)(?:pass|pw)|_pwd)(?:e?s)?'
const ENDS_SECRET = new RegExp(`${SECRET}$`)
const HAS_SECRET = new RegExp(`${SECRET}_`)
const ENDS_VARIABLE = /(?:token|secret|(?:^|_)key(?:_base)?)$/
const ENDS_FLAG = /(?:secret|token)$/
const ENDS_SETTING = /(?<!existing|pull|tls)_(?:secret|token)$/
/** These also name things that are public, so the value must look random. */
const MAYBE_SECRET =
  /(?:key|token|secret|credential|(?:^|_)(?:seed|salt|auth|jwt|pk|sk|pat))s?(?=_|$)/
/** The last word of a name whose value only describes a credential. */
const ABOUT =
  /_(?:file(?:name)?|path|dir|name|ids?|hash|sha\d*|digest|fingerprint|address|addr|url|uri|endpoint|length|size|type|ref|arn|version)$/
/** Official images, such as Python's, name the key that signed their sources. */
const PUBLIC =
  /(?:^|_)(?:gpg|public|pub)_|pub(?:lic)?keys?(?:_|$)|(?:^|_)(?:cache|routing|partition|sort|site|authorized|publishable|topology)_?keys?$/
const NOT_PRIVATE = /(?:^|_)(?:public|pub)_(?:\w{1,64}_)?(?:api_?key|access_?token)$/
const ASSET =
  /(?:^|_)(?:quote|base|rewards?|stak(?:e|ing)|collateral|fee|gas|native|input|output|buy|sell|from|to|lp|asset)_tokens?$/

const SWITCH = /^(?:|yes|no|on|off|true|false|null|none|0|1)$/i
/** `$NAME`, `${NAME}`, `$(NAME)`, `{{ … }}`, `%(name)s` or `sealed.NAME`. */
const REFERENCE = /^(?:\$[{(][A-Za-z_]|\$[A-Z_][A-Z_\d]*$|\{\{|%\(|sealed\.)/
/** A file's path or name. */
const LOCATION =
  /^(?:file:\/\/)?[~.]{0,2}\/[\w.-]+\/[\w./-]+$|^[\w./-]+\.(?:key|pem|hex|json|txt|p12|jks)$/
const ADDRESSES = /^0x[0-9a-f]{40}(?:[, ]{1,2}0x[0-9a-f]{40})*$/i
const TICKER = /^[a-z]{0,3}[A-Z]{2,5}0?(?:\.e)?$/
const MINT = /^[1-9A-HJ-NP-Za-km-z]{32,44}$/

/** `--l1.privateKey2` becomes `l1_private_key`. */
const normalise = (name: string): string =>
  (
    name
      .replace(/([a-z\d])([A-Z])/g, '$1_$2')
      .toLowerCase()
      .match(/[a-z\d]+/g) ?? []
  )
    .join('_')
    .replace(/(?<!sha\d{0,2})_?\d{1,3}$/, '')

/** Like generated text: a long run of letters and digits that is neither a word nor a number. */
export const looksRandom = (text: string): boolean =>
  (text.match(/[A-Za-z\d+/]{16,}/g) ?? []).some(
    (run) => (run.match(/[A-Za-z]\d|\d[A-Za-z]|[a-z][A-Z]{2}/g) ?? []).length >= 3,
  )

export const isReference = (value: string): boolean =>
  (REFERENCE.test(value) && !/:-[^}]/.test(value)) ||
  (countPlaceholders(value) > 0 && !looksRandom(withoutPlaceholders(value)))

/**
 * @param isVariable - A variable such as `APP_KEY` holds a credential whatever its value looks like. In
 *   a file, `key` and `token` mostly name something else.
 */
export function isNamedCredential(name: string, value: string, isVariable: boolean): boolean {
  const words = normalise(name)
  if (SWITCH.test(value) || isReference(value) || ABOUT.test(words)) return false
  if (LOCATION.test(value) && !looksRandom(value)) return false
  if (ENDS_SECRET.test(words)) return !NOT_PRIVATE.test(words)
  const isAsset =
    /tokens?$/.test(words) && (TICKER.test(value) || (ASSET.test(words) && MINT.test(value)))
  if (isAsset || ADDRESSES.test(value) || PUBLIC.test(words)) return false
  const isUpperCase = !/[a-z]/.test(name)
  const ending =
    isVariable || isUpperCase ? ENDS_VARIABLE : name.startsWith('--') ? ENDS_FLAG : ENDS_SETTING
  if (ending.test(words)) return true
  const isSuspect = (HAS_SECRET.test(words) || MAYBE_SECRET.test(words)) && !value.includes('://')
  return isSuspect && (looksRandom(value) || isUuid(value))
}

export const isUuid = (text: string): boolean =>
  /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)
