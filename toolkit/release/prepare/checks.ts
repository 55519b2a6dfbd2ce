/** The checks of a prepared release that have no module of their own. @module */

import { type EigenxConfig, parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { finding, makeFinding, quote } from '../../../policy/findings.ts'
import { encodeInitdata } from '../../../policy/initdata/parse.ts'
import { releaseDemand } from '../../../policy/judge/release.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import type { PreparedRelease } from '../../../policy/prepare/prepare.ts'
import type { Finding, Initdata } from '../../../policy/types.ts'
import { EMPTY_POLICY } from '../../../sdk/chain/release-event.ts'
import { configInvalid, isEigenxError } from '../../../sdk/errors.ts'
import { isLoopbackUrl } from '../../../sdk/loopback.ts'
import { forecastFindings } from '../../assessment/forecast.ts'
import { toWorkload } from '../../assessment/workload.ts'
import { findBypasses } from '../../chain/delay.ts'
import { discloseFiles, type FileContents } from '../../chain/disclosed-files.ts'
import { checkPublicEnv } from '../../chain/limits.ts'
import { DISCLOSURE } from '../../chain/release-info.ts'
import { checkFits } from '../../chain/release-size.ts'
import type { Io } from '../../io.ts'
import { PLACEHOLDER_PREFIX, PLACEHOLDER_REGISTRY } from '../../oci/placeholder.ts'
import { readDeveloperKey } from '../../secrets/keys.ts'
import { isDevnet, isKnownFingerprint } from '../../secrets/known-mnemonics.ts'
import { opensReference } from '../../secrets/listing.ts'
import type { StoredSecrets } from '../../secrets/store.ts'
import { explainLineEnds, type ReleaseJson } from '../folder/folder.ts'
import { explainUnopened } from '../folder/secret-use.ts'
import { diffInitdata } from '../plan/diff.ts'

const MAX_LISTED = 16

/** Only for a developer who discloses the release, or has set the pins that `inspect` requires. */
export function forecastInspection(
  initdata: Initdata,
  release: ReleaseJson,
  { encryptedEnv }: StoredSecrets,
  pinnedFiles: FileContents | undefined,
): Finding[] {
  const isDisclosed = release.disclose === true
  if (!isDisclosed && Object.values(findBypasses(release)).includes(true)) return []
  const workload = toWorkload(initdata, pinnedFiles)
  const content = { ...release, encryptedEnv, containerPolicy: EMPTY_POLICY }
  return forecastFindings(content, { workload, isDisclosed })
}

export function checkLimits(
  { data, toml: document }: Initdata,
  { podYaml }: PreparedRelease,
  { publicEnv, registry, disclose, workload }: ReleaseJson,
  { encryptedEnv }: StoredSecrets,
): void {
  // `release publish` adds the release's record and, if it is disclosed, the initdata and the files.
  const disclosed = disclose === true && {
    [DISCLOSURE]: encodeInitdata(document),
    ...discloseFiles(data, podYaml, workload),
  }
  checkPublicEnv(publicEnv, 1 + Object.keys(disclosed).length)
  checkFits({ publicEnv: { ...publicEnv, ...disclosed }, registry, encryptedEnv })
  // The pod reads eigenx.toml with the tables that were appended to it.
  const toml = data['eigenx.toml']
  if (toml !== undefined) parseEigenxToml(toml)
}

export function checkPins(release: ReleaseJson, path: string): void {
  try {
    releaseDemand({ ...release, app: '', containerPolicy: EMPTY_POLICY })
  } catch (error) {
    if (!isEigenxError(error, 'RELEASE_INVALID')) throw error
    throw configInvalid(path, `invalid pin in ${path} or release.json: ${error.details.reason}`)
  }
}

export function checkManifest(
  { overrides, pod }: Manifest,
  resolved: ReadonlyMap<string, string>,
): Finding[] {
  const findings = [...resolved].map(([image, pinned]) =>
    makeFinding('info', 'TAG_RESOLVED', image, `The release runs ${pinned}.`),
  )
  for (const { key, line } of overrides.slice(0, MAX_LISTED)) {
    const message = `${quote(key)} is set twice; as in Kubernetes, this later value counts.`
    findings.push(makeFinding('warn', 'YAML_KEY_TWICE', `line ${line}`, message))
  }
  for (const { name: container, env = [] } of allContainers(pod)) {
    const seen = new Set<string>()
    const twice = env.filter((variable) => {
      const entry = JSON.stringify([variable.name, variable.value])
      return variable.value?.startsWith('sealed.') && (seen.has(entry) || !seen.add(entry))
    })
    const message =
      'This entry is there twice, perhaps because "secrets set" has added it. Delete one.'
    for (const { name } of twice.slice(0, MAX_LISTED))
      findings.push(makeFinding('warn', 'VARIABLE_TWICE', `${container}.env.${name}`, message))
  }
  return findings
}

export async function checkAgainst(
  io: Io,
  folder: string,
  prepared: PreparedRelease,
): Promise<Finding[]> {
  const changes = await diffInitdata(io, folder, prepared.initdataToml)
  if (changes === undefined) return []
  const paths = [...new Set(changes.map(({ path }) => path))].slice(0, MAX_LISTED).join(', ')
  const textOf = (side: string): string =>
    changes.flatMap(({ sign, value }) => (sign === side ? value.replace(/\\n|\s/g, '') : [])).join()
  const remedy =
    changes.length > 0 && textOf('-') === textOf('+')
      ? 'Only blank lines or line ends differ. Helm 4 changes those before a post-renderer, in folded text (>) and at the end of a document: write the value in double quotes (| quote) or as a literal (|-), and prepare again.'
      : 'Use the same values and options, or prepare with --out and publish again.'
  const message = `The pod is not the one prepared there, and would get no key. It differs in: ${paths || 'the layout of the initdata'}. ${remedy}`
  return [
    makeFinding(
      'refuse',
      'RELEASE_DIFFERS',
      folder,
      (await explainLineEnds(io, folder)) ?? message,
    ),
  ]
}

export function checkPlaceholders({ podYaml }: PreparedRelease, config?: EigenxConfig): Finding[] {
  if (!podYaml.includes(PLACEHOLDER_PREFIX) || (config && isDevnet(config))) return []
  const message = `An image of ${PLACEHOLDER_REGISTRY} exists only for the simulator’s network. Name your own image.`
  return [makeFinding('refuse', 'IMAGE_PLACEHOLDER', 'spec.containers', message)]
}

export function checkMnemonic(
  { listing }: StoredSecrets,
  config: EigenxConfig | undefined,
): Finding[] {
  if (config === undefined || isDevnet(config) || !isKnownFingerprint(listing?.summary.mnemonic))
    return []
  const message =
    'The sealed MNEMONIC is publicly known, so anyone can spend from the app’s wallet. Run "secrets rm MNEMONIC", or set your own.'
  return [makeFinding('warn', 'MNEMONIC_PUBLIC', 'secrets.jwe', message)]
}

export function checkConfig(config: EigenxConfig | undefined): Finding[] {
  const warning = (code: string, field: string, message: string): Finding =>
    makeFinding('warn', code, `eigenx.toml${field}`, message)
  if (config === undefined)
    return [
      warning(
        'CONFIG_MISSING',
        '',
        'Without --config the pod gets no key, and this folder cannot be published.',
      ),
    ]
  const { appId, chain, operators } = config
  const findings = config.warnings.map((message) => warning('CONFIG_WARNING', '', message))
  if (operators.epochLog === undefined && operators.bootstrapUrls === undefined)
    findings.push(finding('PIN_NOT_READ', 'eigenx.toml#operators.epoch_log'))
  if (appId !== appId.toLowerCase())
    findings.push(
      warning(
        'APP_ID_SPELLING',
        '#app_id',
        'Keys depend on the exact spelling. Keep the capitals if the app was published with them; otherwise use lower case.',
      ),
    )
  if (chain?.rpcUrls.every(isLoopbackUrl) === false)
    findings.push(
      warning(
        'RPC_URLS_PUBLIC',
        '#chain.rpc_urls',
        'The host and every operator can read these URLs, API keys included. Use operators.bootstrap_urls instead, and give commands --rpc-url or EIGENX_RPC_URLS.',
      ),
    )
  if (operators.masterPublicKey === undefined)
    findings.push(
      warning(
        'MASTER_KEY_NOT_PINNED',
        '#operators.master_public_key',
        'Without this pin every pod start reads the EpochLog. "release master-key" prints the line.',
      ),
    )
  return findings
}

export async function checkSealed(
  io: Io,
  { out, key }: { out: string; key: string | undefined },
  secrets: StoredSecrets,
  { sealed }: PreparedRelease,
): Promise<Finding[]> {
  // A job without a key may add the ciphertext later. `publish` checks again.
  const isDeferred =
    sealed.length > 0 &&
    secrets.encryptedEnv === '' &&
    (await readDeveloperKey(io, key)) === undefined
  const findings: Finding[] = []
  if (secrets.jwe !== undefined && secrets.listing === undefined) {
    const message =
      'This older format cannot be listed without its key, so registry credentials in it are not used. Pass --key, or run "secrets reseal" once.'
    findings.push(makeFinding('warn', 'SECRETS_NOT_LISTED', 'secrets.jwe', message))
  }
  for (const { path, value } of sealed) {
    const opens = await opensReference(secrets, value)
    if (opens === true) continue
    const isUnknown = (opens === undefined || isDeferred) && value.split('.').length === 4
    const message = isUnknown
      ? `Not checked: the secrets in ${out} are missing, or cannot be listed without their key (--key).`
      : explainUnopened(value, out)
    findings.push(makeFinding(isUnknown ? 'warn' : 'refuse', 'SEALED_VALUE_UNKNOWN', path, message))
  }
  return findings
}
