/** Writes a prepared release into its folder, and preserves data that exists only there. @module */
import { join } from 'node:path'
import { type EigenxConfig, parseStoredEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { makeFinding } from '../../../policy/findings.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { PreparedRelease } from '../../../policy/prepare/prepare.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { bytesToHex, tryJson, utf8ToBytes } from '../../../sdk/bytes.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { pinItems } from '../../chain/pins.ts'
import { describeKeyChange, keySourceOf } from '../../chain/release-info.ts'
import { type Io, readIfThere, UsageError, writeOutput } from '../../io.ts'
import { type StoredSecrets, settleSecrets, withFolderLock } from '../../secrets/store.ts'
import { skipConflict } from '../folder/conflicts.ts'
import { RELEASE_FILE, type ReleaseJson, readReleaseJson } from '../folder/folder.ts'
import {
  formatSources,
  readBase,
  readSources,
  SOURCES_FILE,
  type Sources,
  skipSourcesConflict,
} from '../folder/sources.ts'

const MAX_SAME_APP_ID = 16

/** What an earlier `prepare` left in a folder. */
export type EarlierOutput = {
  json?: ReleaseJson | undefined
  config?: EigenxConfig | undefined
  tags?: Sources['tags'] | undefined
  initdata?: Initdata | undefined
  initdataSha384?: string | undefined
}

/** Also after a merge conflict, since the caller generates these files again. @throws UsageError */
export async function readEarlierOutput(given: Io, folder: string): Promise<EarlierOutput> {
  const io = await skipConflict(
    await skipSourcesConflict(given, folder),
    join(folder, 'release.json'),
    RELEASE_FILE,
    {
      of: (text) => addedByHand(Object(tryJson(text))),
      advice:
        'Its sides have different pins or variables that were added by hand: move those to eigenx.release.toml.',
    },
  )
  const earlier = await readEarlierInitdata(io, folder)
  const sources = await readSources(io, folder, earlier.initdata)
  return { ...earlier, tags: sources?.tags, json: await readReleaseJson(io, folder) }
}

export async function readEarlierInitdata(
  io: Io,
  folder: string,
): Promise<Omit<EarlierOutput, 'json'>> {
  const path = join(folder, 'initdata.toml')
  const text = await readIfThere(await skipConflict(io, path, RELEASE_FILE), path, RELEASE_FILE)
  const initdata = unlessRefused(() => parseInitdata(utf8ToBytes(text ?? '')))
  return {
    config: unlessRefused(() => parseStoredEigenxToml(initdata?.data['eigenx.toml'] ?? '')),
    initdata,
    initdataSha384: initdata && bytesToHex(initdata.sha384),
  }
}

/**
 * For releases and vaults that record no app_id, the earlier initdata is the only record of it.
 * @throws UsageError
 */
export function checkSameKey(
  [before, after]: readonly [EigenxConfig, EigenxConfig],
  secrets: StoredSecrets,
  changeWallet: boolean,
): void {
  const cause = describeKeyChange(keySourceOf(before), keySourceOf(after))
  if (cause === undefined) return
  const isUnlabelled = secrets.index === undefined && secrets.encryptedEnv !== ''
  const isSameApp = before.appId.toLowerCase() === after.appId.toLowerCase()
  if (isSameApp && !changeWallet)
    throw new UsageError(
      `the app would get another wallet than with the release in this folder: ${cause}; restore eigenx.toml, or pass --change-wallet`,
    )
  if (isUnlabelled && secrets.jwe !== undefined)
    throw new UsageError(`the secrets were sealed for another key: ${cause}; run "secrets reseal"`)
  if (isUnlabelled && !changeWallet)
    throw new UsageError(
      `encryptedEnv.hex may be sealed for another key: ${cause}; encrypt it again and pass --change-wallet`,
    )
}

/** publicEnv from the generated pins, the settings, and entries that were added to release.json. */
export function composeRelease(
  prepared: PreparedRelease,
  settings: {
    path: string
    env: Readonly<Record<string, string>>
    disclose?: boolean
    strict?: string | undefined
  },
  earlier: EarlierOutput,
  appId = '',
): { release: ReleaseJson; findings: Finding[] } {
  const findings: Finding[] = []
  const warn = (code: string, name: string, message: string): void => {
    findings.push(makeFinding('warn', code, `release.json#${name}`, message))
  }
  const env = { ...settings.env }
  for (const [name, value] of Object.entries(authoredEntries(earlier))) {
    const isFromSettings = earlier.json?.fromSettings?.includes(name) === true
    if (Object.hasOwn(env, name)) {
      if (env[name] !== value)
        warn('PUBLIC_ENV_CHANGED', name, `${settings.path} replaces "${value}".`)
    } else if (isFromSettings)
      warn('PUBLIC_ENV_CHANGED', name, `Removed: it is not in ${settings.path}.`)
    else {
      env[name] = value
      warn(
        'PUBLIC_ENV_KEPT',
        name,
        `Kept. Move it to ${settings.path}, so that a new folder has it.`,
      )
    }
  }
  const hashes = new Set([prepared.initdataSha384, ...pinItems(env[PIN_KEYS.initdata])])
  const fromSettings = Object.keys(settings.env)
  const sameAppIdAs = sameSpelling(earlier, appId).filter(
    (hash) => hash !== prepared.initdataSha384,
  )
  const release = {
    imageDigest: prepared.imageDigest,
    registry: prepared.registry,
    publicEnv: { ...prepared.pins, ...env, [PIN_KEYS.initdata]: [...hashes].join(',') },
    ...(fromSettings.length > 0 && { fromSettings }),
    ...(sameAppIdAs.length > 0 && { sameAppIdAs }),
    ...(settings.disclose === true && { disclose: true }),
    ...(settings.strict !== undefined && { strict: true }),
  }
  return { release, findings }
}

/** Interrupted between the first file and the last, the pin does not match and `publish` refuses. */
export function writeRelease(
  io: Io,
  folder: string,
  {
    prepared,
    release,
    sources,
  }: { prepared: PreparedRelease; release: ReleaseJson; sources: Sources },
  keyFile?: string,
): Promise<void> {
  return withFolderLock(io, folder, async () => {
    await settleSecrets(io, folder, keyFile)
    await writeOutput(io, join(folder, 'initdata.toml'), prepared.initdataToml)
    await writeOutput(io, join(folder, 'policy.rego'), prepared.policyRego)
    await writeOutput(io, join(folder, 'pod.yaml'), prepared.podYaml)
    const base = await readBase(await skipSourcesConflict(io, folder), folder)
    await writeOutput(io, join(folder, SOURCES_FILE), formatSources({ ...sources, base }))
    await writeOutput(io, join(folder, 'release.json'), `${JSON.stringify(release, null, 2)}\n`)
  })
}

/** The earlier publicEnv without the hash of the earlier initdata, which is the first by default. */
function authoredEntries({ json, initdataSha384 }: EarlierOutput): Record<string, string> {
  const {
    [PIN_KEYS.initdata]: pin,
    [PIN_KEYS.keyGenerations]: _generated,
    ...others
  } = json?.publicEnv ?? {}
  const hashes = pinItems(pin)
  const own = hashes.find((hash) => hash === initdataSha384) ?? hashes[0]
  const further = hashes.filter((hash) => hash !== own)
  return { ...others, ...(further.length > 0 && { [PIN_KEYS.initdata]: further.join(',') }) }
}

const addedByHand = (json: ReleaseJson): [string, string][] =>
  Object.entries(authoredEntries({ json })).filter(([name]) => !json.fromSettings?.includes(name))

function sameSpelling({ json, config, initdataSha384 }: EarlierOutput, appId: string): string[] {
  if (appId === appId.toLowerCase() || config?.appId !== appId || !initdataSha384) return []
  return [...new Set([...(json?.sameAppIdAs ?? []), initdataSha384])].slice(0, MAX_SAME_APP_ID)
}
