/**
 * The warnings that this machine's user has seen in full for an app. A warning that repeats at every
 * `deploy` would hide a new one. The list lies outside the repository, so that each teammate sees each once.
 * @module
 */
import { dirname, join } from 'node:path'
import { parseStoredEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import type { Finding } from '../../policy/types.ts'
import { utf8ToBytes } from '../../sdk/bytes.ts'
import { fingerprint } from '../chain/release-info.ts'
import { type Io, makeOutputFolder, readIfThere, UsageError, writeOutput } from '../io.ts'
import { SECRETS_KEY } from '../secrets/keys.ts'
import { needsAttention } from '../terminal.ts'

const FOLDER = join(dirname(SECRETS_KEY), 'warnings')
const FILE = { field: 'a list of shown warnings', maxBytes: 1024 * 1024 }

export type StandingWarnings = {
  /** Never true of a refusal. */
  has: (finding: Finding) => boolean
  /** Replaces the list, so that a warning that ends and returns is new again. */
  save: (findings: readonly Finding[]) => Promise<void>
}

const idOf = ({ code, path, message }: Finding): string => fingerprint(`${code} ${path} ${message}`)

/** Without a usable home folder, every warning is new. */
function ignoreFileError(error: unknown): undefined {
  if (!(error instanceof UsageError)) throw error
}

/** @returns `undefined` for a pod that was prepared without eigenx.toml. */
export function readAppId(initdataToml: string): string | undefined {
  const toml = parseInitdata(utf8ToBytes(initdataToml)).data['eigenx.toml']
  return toml === undefined ? undefined : parseStoredEigenxToml(toml).appId
}

export async function openStandingWarnings(io: Io, appId: string): Promise<StandingWarnings> {
  const path = join(FOLDER, fingerprint(appId.toLowerCase()))
  const stored = (await readIfThere(io, path, FILE).catch(ignoreFileError)) ?? ''
  const seen = new Set(stored.split('\n'))
  return {
    has: (one) => one.severity !== 'refuse' && seen.has(idOf(one)),
    async save(findings) {
      const shown = findings
        .filter(needsAttention)
        .map((one) => `${idOf(one)}\n`)
        .join('')
      if (shown === stored) return
      await makeOutputFolder(io, FOLDER)
        .then(() => writeOutput(io, path, shown))
        .catch(ignoreFileError)
    },
  }
}
