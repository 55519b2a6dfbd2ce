/** The commands, variables and files that a release's initdata states, and that disclosure publishes. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import { pathInContainer, readGuardTable } from '../../../policy/guard-table.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { parseVariable } from '../../assessment/variables.ts'
import { toWorkload } from '../../assessment/workload.ts'

export type PlainValue = {
  subject: 'command' | 'variable' | 'file'
  /** Unique in the pod, such as `app.env.PORT`. */
  name: string
  value: string
  /** The value only names a secret. */
  isSealed?: boolean
  /** Looks like a password, so no command prints it. */
  isSensitive?: boolean
}

const SECRET_NAME =
  /(?:PASSWORD|PASSWD|PASSPHRASE|TOKEN|SECRET|APIKEY|MNEMONIC|(?:^|_)(?:KEY|KEY_BASE|PASS)|_PWD)$/i
/** Official images, such as Python's, name the key that signed their sources. */
const PUBLIC_NAME = /(?:^|_)(?:GPG|PUBLIC|PUB)_/i
const SWITCH = /^(?:|yes|no|true|false|0|1)$/i
const URL_WITH_PASSWORD = /:\/\/[^\s/:@]{0,256}:[^\s/@$][^\s/@]{0,256}@/
const PASSWORD_FLAG =
  /--[a-z-]{0,32}(?:password|requirepass|token|secret|api-key)[= ]["']?[^\s"'$-]/

function describeVariable(prefix: string, item: string, suffix = ''): PlainValue {
  const { name, value, isSealed } = parseVariable(item)
  const isNamedSo = SECRET_NAME.test(name) && !PUBLIC_NAME.test(name) && !SWITCH.test(value)
  const isSensitive = !isSealed && (isNamedSo || URL_WITH_PASSWORD.test(value))
  return {
    subject: 'variable',
    name: `${prefix}.env.${name}${suffix}`,
    value,
    isSealed,
    isSensitive,
  }
}

function describeCommand(name: string, words: readonly string[]): PlainValue {
  const isSensitive = [URL_WITH_PASSWORD, PASSWORD_FLAG].some((one) => one.test(words.join(' ')))
  return { subject: 'command', name, value: JSON.stringify(words), isSensitive }
}

export function listPlainValues(initdata: Initdata): PlainValue[] {
  const table = readGuardTable(initdata.data)
  return toWorkload(initdata).containers.flatMap(
    ({ name, args, exec, env, overridden_env = [] }) => [
      describeCommand(name, args),
      ...exec.map((words, index) => describeCommand(`${name}.exec[${index}]`, words)),
      ...env.map((item) => describeVariable(name, item)),
      // The runtime sends the image's value too, so the policy lists it.
      ...overridden_env.map((item) => describeVariable(name, item, ' (overridden)')),
      ...(table?.get(name)?.mounts ?? []).flatMap((mount) =>
        mount.files.map(
          (file): PlainValue => ({
            subject: 'file',
            name: `${name}:${pathInContainer(mount, file)}`,
            value:
              'secret' in file ? `sealed.${file.secret}` : `sha256:${file.sha256.slice(0, 12)}…`,
            isSealed: 'secret' in file,
          }),
        ),
      ),
    ],
  )
}

/** For a release that will be disclosed. */
export function checkPlainSecrets(initdata: Initdata): Finding[] {
  const message =
    'This looks like a credential, and disclosure makes it public for ever. Remove it from the manifest or the image, and use a variable with the value sealed.NAME.'
  return listPlainValues(initdata)
    .filter(({ isSensitive }) => isSensitive)
    .map(({ subject, name }) =>
      makeFinding(
        'warn',
        'PLAIN_CREDENTIAL',
        subject === 'command' ? `${name}.command` : name,
        message,
      ),
    )
}
