/**
 * Reads files that hold secrets, mostly keys of 64 hex digits. A file may be readable only by its
 * owner, by one of this process's groups (as Kubernetes mounts it), or by root's group.
 * @module
 */
import { stat } from 'node:fs/promises'
import { parseHex } from '../../sdk/bytes.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { configInvalid, type EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { readFileBounded } from '../../sdk/node/files.ts'
import { decodeText } from '../../sdk/node/text.ts'

const KEY_BYTES = 32
export const MAX_KEY_FILE_BYTES = 4096
const PASSWORD_VARIABLE = 'EIGENX_KEYSTORE_PASSWORD'

/** For error messages: the file's purpose, and the setting or option that names it. */
export type SecretFile = {
  what: string
  field: string
  maxBytes: number
  hint?: string
  /** Decode as UTF-8 without normalising: a passphrase file must always yield the same key. */
  verbatim?: boolean
  /** If set, a file that others can read is accepted, and this is called. */
  onExposed?: () => void
}
type KeyFile = Pick<SecretFile, 'what' | 'field' | 'onExposed'>

/** @returns 32 secret bytes. @throws EigenxError CONFIG_INVALID */
export async function readKeyFile(path: string, kind: KeyFile): Promise<Uint8Array> {
  const file = {
    ...kind,
    maxBytes: MAX_KEY_FILE_BYTES,
    hint: 'The file holds 64 hex digits or a Web3 keystore, and has mode 600, or 440 with a group of this process.',
  }
  const text = (await readSecretFile(path, file)).trim()
  if (text.startsWith('{')) return readKeystore(text, path, file)
  const key = parseHex(text, KEY_BYTES)
  if (key === undefined) throw invalid(file, `${path} holds no key of 64 hex digits`)
  return key
}

/**
 * @throws EigenxError CONFIG_INVALID if the file is unreadable, too large, or readable by others
 */
export async function readSecretFile(path: string, file: SecretFile): Promise<string> {
  const refuse = (cause: unknown): never => {
    const problem = isEigenxError(cause, 'INPUT_TOO_LARGE')
      ? `${path} has more than ${file.maxBytes} bytes`
      : `${path} cannot be read`
    throw invalid(file, problem, cause)
  }
  const { mode, gid } = await stat(path).catch(refuse)
  // systemd grants a service its credentials with an ACL, which appears as a permission of root's
  // group.
  const groups = [0, process.getegid?.(), ...(process.getgroups?.() ?? [])]
  const forbidden = groups.includes(gid) ? 0o037 : 0o077
  if ((mode & forbidden) !== 0) {
    if (file.onExposed === undefined)
      throw invalid(file, `${path} is readable by others: run chmod 600 on it`)
    file.onExposed()
  }
  const limit = { field: file.what, maxBytes: file.maxBytes }
  const bytes = await readFileBounded(path, limit).catch(refuse)
  return file.verbatim ? new TextDecoder().decode(bytes) : decodeText(bytes, path)
}

async function readKeystore(text: string, path: string, file: SecretFile): Promise<Uint8Array> {
  const { describeKeystoreProblem, openKeystore, parseKeystore } = await import('./keystore.ts')
  const keystore = parseKeystore(text)
  if (keystore === undefined)
    throw invalid(
      file,
      `${path} is not a version 3 Web3 keystore, or its key derivation costs too much: ${describeKeystoreProblem(text)}`,
    )
  const field = `${PASSWORD_VARIABLE}_FILE`
  const passwordFile = readEnvironment(field)
  const kind = { what: 'the keystore password', field, maxBytes: MAX_KEY_FILE_BYTES }
  const password = passwordFile
    ? await readSecretFile(passwordFile, kind)
    : readEnvironment(PASSWORD_VARIABLE)
  if (password === undefined)
    throw invalid(file, `${path} is a keystore: set ${PASSWORD_VARIABLE} or ${field}`)
  const key = openKeystore(keystore, password)
  if (key === undefined) throw invalid(file, `the password does not open ${path}`)
  return key
}

function invalid(
  { what, field, hint }: SecretFile,
  problem: string,
  cause?: unknown,
): EigenxError<'CONFIG_INVALID'> {
  return configInvalid(field, `The file of ${what} cannot be used: ${problem}.`, { hint, cause })
}
