/**
 * `release prepare`: derives a release folder from its sources, which are the manifest, eigenx.toml,
 * the release settings and secrets.jwe. The same sources give the same files, without a key.
 * @module
 */

import { type EigenxConfig, parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { isRecipient } from '../../../helper/logs/age.ts'
import { finding, makeFinding, quote } from '../../../policy/findings.ts'
import { encodeInitdata, parseInitdata } from '../../../policy/initdata/parse.ts'
import { PIN_KEYS, releaseDemand } from '../../../policy/judge/release.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { type PreparedRelease, prepareWithManifest } from '../../../policy/prepare/prepare.ts'
import type { Finding } from '../../../policy/types.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { EMPTY_POLICY } from '../../../sdk/chain/release-event.ts'
import { configInvalid, isEigenxError } from '../../../sdk/errors.ts'
import { isLoopbackUrl } from '../../../sdk/loopback.ts'
import { describeWrongRecipient } from '../../../sdk/node/age-recipient.ts'
import { forecastFindings } from '../../assessment/forecast.ts'
import { toWorkload } from '../../assessment/workload.ts'
import { findBypasses } from '../../chain/delay.ts'
import {
  discloseFiles,
  type FileContents,
  listPinnedHashes,
  readManifestFiles,
} from '../../chain/disclosed-files.ts'
import { generationsPin } from '../../chain/generations.ts'
import { checkPublicEnv } from '../../chain/limits.ts'
import { pinItems } from '../../chain/pins.ts'
import { DISCLOSURE } from '../../chain/release-info.ts'
import { readEigenxToml, withoutComments } from '../../eigenx-toml.ts'
import { type Io, readTextInput, UsageError } from '../../io.ts'
import { PLACEHOLDER_DIGEST, PLACEHOLDER_REGISTRY } from '../../oci/placeholder.ts'
import { readDeveloperKey } from '../../secrets/keys.ts'
import { isDevnet, isKnownFingerprint } from '../../secrets/known-mnemonics.ts'
import { checkUsable, listStored, opensReference } from '../../secrets/listing.ts'
import { resolveLogReaders } from '../../secrets/log-readers.ts'
import { readSecrets, type StoredSecrets } from '../../secrets/store.ts'
import { toBaseline } from '../folder/baseline.ts'
import { explainLineEnds, type ReleaseJson } from '../folder/folder.ts'
import { NO_IMAGE_SWAP, UNGUARDED } from '../folder/host-access.ts'
import { checkGuardSecrets, checkSecretUse, explainUnopened } from '../folder/secret-use.ts'
import { checkGuest } from '../folder/vcpus.ts'
import { checkMethod } from '../publish/method.ts'
import { checkFits } from '../publish/transactions.ts'
import { diffInitdata } from './diff.ts'
import { fillPod } from './fill-pod.ts'
import { type PodImages, readImages } from './images.ts'
import { openSettings } from './open-settings.ts'
import { checkSameKey, composeRelease, readEarlierOutput, writeRelease } from './output.ts'
import { checkUnsavedFlags, type SourceOptions, withSettings } from './prepare-options.ts'
import { checkPodRuntimeClass } from './runtime-class.ts'
import { settingsPath } from './settings.ts'

const DEFAULT_FOLDER = 'release'
const MAX_LISTED = 16
export const GUEST_FILE = { field: 'a file of initdata', maxBytes: 1024 * 1024 }
export const MANIFEST = { field: 'a pod’s YAML or initdata', maxBytes: 8 * 1024 * 1024 }

export type PrepareOptions = SourceOptions & {
  config?: string
  /** A network file whose guests and RuntimeClass go into eigenx.release.toml. */
  network?: string | undefined
  /** The network's RuntimeClass, if the caller knows it. Default: that of eigenx.release.toml. */
  networkClass?: string | undefined
  /** The default of `resolveTags`. */
  isFromStdin?: boolean
  /** Opens a vault that has no index. */
  key?: string
  changeWallet?: boolean
  out?: string
  /** A prepared folder whose initdata the pod must have. It supplies the secrets, and is not written. */
  check?: string
}

export type Preparation = {
  prepared: PreparedRelease
  release: ReleaseJson
  findings: readonly Finding[]
  isRefused: boolean
  /** The flags together with the options of eigenx.release.toml. */
  options: PrepareOptions
}

/** Writes `options.out`, unless a finding refuses the pod. @throws UsageError, EigenxError */
export async function preparePod(
  io: Io,
  flags: PrepareOptions,
  podYaml: string,
): Promise<Preparation> {
  const toml = flags.config === undefined ? undefined : await readEigenxToml(io, flags.config)
  const config = toml === undefined ? undefined : parseEigenxToml(toml)
  const path = settingsPath(flags.config)
  const settings = await openSettings(io, path, config, flags.network)
  const options = {
    resolveTags: flags.isFromStdin === true,
    ...withSettings(flags, settings.prepare, path),
  }
  const { out, check, workload, appContainer, allowLogs, withHelper, runtimeClass } = options
  const guardedStart = options.guardedStart === true
  const folder = out ?? check ?? DEFAULT_FOLDER
  const files = await readGuestFiles(io, toml, options)
  const secrets = await readSecrets(io, folder, options.key)
  const logReaders = resolveLogReaders(options.logsTo, secrets)
  const earlier = out === undefined ? {} : await readEarlierOutput(io, out)
  if (config && earlier.config)
    checkSameKey([earlier.config, config], secrets, options.changeWallet === true)
  const { manifest, resolved, ...images } = await readImages(io, podYaml, options)
  const { manifest: deployed, ...prepared } = prepareWithManifest({
    podYaml,
    files,
    ...images,
    resources: Object.keys(secrets.listing?.summary.entries ?? {}),
    allowExecProbes: options.allowExecProbes === true,
    allowImageSwap: options.allowImageSwap === true,
    logsTo: logReaders.recipients.map(checkLogRecipient),
    requireGuard: options.requireGuard === true,
    guardedStart,
    declaredPortsOnly: options.declaredPortsOnly === true,
    volumeCreate: options.volumeCreate !== false,
    convertVolumes: options.convertVolumes === true,
    pinHosts: options.pinHosts === true,
    editPod: (pod) =>
      fillPod(pod, {
        resolved,
        secrets: guardedStart ? [] : listStored(secrets),
        manifest,
        runtimeClass,
      }),
    ...(workload !== undefined && { workload }),
    ...(appContainer !== undefined && { appContainer }),
    ...(allowLogs !== undefined && { allowLogs }),
    ...(withHelper !== undefined && { helperImage: withHelper }),
  })
  const { data } = parseInitdata(utf8ToBytes(prepared.initdataToml))
  if (config && (out !== undefined || guardedStart || prepared.sealed.length > 0))
    checkUsable(folder, secrets, config)
  const pinned = { ...prepared, pins: { ...prepared.pins, ...generationsPin(config) } }
  const composed = composeRelease(pinned, settings, earlier, config?.appId)
  const allowHost = [
    ...(options.allowImageSwap === false ? [NO_IMAGE_SWAP] : []),
    ...(options.volumeCreate === true ? ['BLANK_VOLUME'] : []),
    ...(options.requireGuard === false ? [UNGUARDED] : []),
  ]
  const release = {
    ...composed.release,
    workload: `${manifest.kind}/${manifest.name}`,
    ...(allowHost.length > 0 && { allowHost }),
    baseline: toBaseline(deployed, settings.prepare.vcpus),
  }
  checkPins(release, path)
  checkLimits(prepared, release, secrets)
  const hasFiles = listPinnedHashes(data).length > 0
  const pinnedFiles = hasFiles ? readManifestFiles(prepared.podYaml, release.workload) : undefined
  const findings = [
    ...logReaders.review(prepared.findings),
    ...settings.findings,
    ...(out === undefined ? [] : checkUnsavedFlags(flags, settings.prepare, path)),
    ...checkManifest(manifest, resolved),
    ...checkPodRuntimeClass({
      manifest: manifest.pod.runtimeClassName,
      flag: flags.runtimeClass,
      stored: settings.prepare.runtime_class,
      network: flags.networkClass,
      path,
    }),
    ...checkGuest(deployed, 'EIGENX_TEE_MEASUREMENTS' in release.publicEnv, settings.prepare.vcpus),
    ...checkConfig(config),
    ...checkMethod({
      method: config?.attestation.method,
      publicEnv: release.publicEnv,
      hasSidecar: withHelper !== undefined,
      settingsPath: path,
    }),
    ...composed.findings,
    ...(config ? forecastInspection(prepared, release, secrets, { ...images, pinnedFiles }) : []),
    ...checkVolumeApp(earlier.config, config),
    ...checkPlaceholders(prepared, config),
    ...checkMnemonic(secrets, config),
    ...checkGuardSecrets(data, secrets, folder),
    ...checkSecretUse({
      data,
      secrets,
      methods: [
        config?.attestation.method ?? 'auto',
        ...pinItems(release.publicEnv[PIN_KEYS.methods]),
      ],
      files: pinnedFiles ?? new Map(),
      images: Object.values(images.imageConfigs),
    }),
    ...(await checkSealed(io, { ...options, out: folder }, secrets, prepared)),
    ...(check === undefined ? [] : await checkAgainst(io, check, prepared)),
  ]
  const isRefused = findings.some(({ severity }) => severity === 'refuse')
  if (check === undefined && !isRefused) await settings.save()
  if (out !== undefined && !isRefused) await writeRelease(io, out, prepared, release, options.key)
  return { prepared, release, findings, isRefused, options }
}

/** Only for a developer who discloses the release, or has set the pins that `inspect` requires. */
function forecastInspection(
  { initdataToml }: PreparedRelease,
  release: ReleaseJson,
  { encryptedEnv }: StoredSecrets,
  {
    imageConfigs,
    pinnedFiles,
  }: Pick<PodImages, 'imageConfigs'> & { pinnedFiles: FileContents | undefined },
): Finding[] {
  const isDisclosed = release.disclose === true
  if (!isDisclosed && Object.values(findBypasses(release)).includes(true)) return []
  const initdata = parseInitdata(utf8ToBytes(initdataToml))
  const workload = toWorkload(initdata, pinnedFiles)
  const configs = new Map(
    workload.images.map((image) => {
      const digest = image.slice(image.indexOf('@'))
      return [image, Object.entries(imageConfigs).find(([name]) => name.endsWith(digest))?.[1]]
    }),
  )
  const content = { ...release, encryptedEnv, containerPolicy: EMPTY_POLICY }
  return forecastFindings(content, { workload, configs, isDisclosed })
}

/** @throws UsageError, which never quotes the text: it may be a private key. */
export function checkLogRecipient(text: string): string {
  if (isRecipient(text)) return text
  throw new UsageError(
    `--logs-to: expected an X25519 age recipient (age1…)${describeWrongRecipient(text)}`,
  )
}

async function readGuestFiles(
  io: Io,
  toml: string | undefined,
  { aa, cdh, stripComments }: PrepareOptions,
): Promise<Record<string, string>> {
  return {
    ...(toml !== undefined && { 'eigenx.toml': stripComments ? withoutComments(toml) : toml }),
    ...(aa !== undefined && { 'aa.toml': await readTextInput(io, aa, GUEST_FILE) }),
    ...(cdh !== undefined && { 'cdh.toml': await readTextInput(io, cdh, GUEST_FILE) }),
  }
}

function checkLimits(
  { initdataToml, podYaml }: PreparedRelease,
  { publicEnv, registry, disclose, workload }: ReleaseJson,
  { encryptedEnv }: StoredSecrets,
): void {
  const { data, toml: document } = parseInitdata(utf8ToBytes(initdataToml))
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

function checkPins(release: ReleaseJson, path: string): void {
  try {
    releaseDemand({ ...release, app: '', containerPolicy: EMPTY_POLICY })
  } catch (error) {
    if (!isEigenxError(error, 'RELEASE_INVALID')) throw error
    throw configInvalid(path, `invalid pin in ${path} or release.json: ${error.details.reason}`)
  }
}

function checkManifest({ overrides }: Manifest, resolved: ReadonlyMap<string, string>): Finding[] {
  const findings = [...resolved].map(([image, pinned]) =>
    makeFinding('info', 'TAG_RESOLVED', image, `The release runs ${pinned}.`),
  )
  for (const { key, line } of overrides.slice(0, MAX_LISTED)) {
    const message = `${quote(key)} is set twice; as in Kubernetes, this later value counts.`
    findings.push(makeFinding('warn', 'YAML_KEY_TWICE', `line ${line}`, message))
  }
  return findings
}

async function checkAgainst(io: Io, folder: string, prepared: PreparedRelease): Promise<Finding[]> {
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

/** Another app has its own releases on chain, so no plan can compare the two. */
function checkVolumeApp(earlier?: EigenxConfig, config?: EigenxConfig): Finding[] {
  if (earlier?.volume === undefined || config === undefined || earlier.appId === config.appId)
    return []
  const message = `The disks of the volume "${earlier.volume.name}" open only for the app ${earlier.appId}, which this folder held before. Give the new app its own claim, and restore a dump into it.`
  return [makeFinding('warn', 'VOLUME_OF_OTHER_APP', 'eigenx.toml#app_id', message)]
}

function checkPlaceholders({ podYaml }: PreparedRelease, config?: EigenxConfig): Finding[] {
  if (!podYaml.includes(PLACEHOLDER_DIGEST) || (config && isDevnet(config))) return []
  const message = `An image of ${PLACEHOLDER_REGISTRY} exists only for the simulator’s network. Name your own image.`
  return [makeFinding('refuse', 'IMAGE_PLACEHOLDER', 'spec.containers', message)]
}

function checkMnemonic({ listing }: StoredSecrets, config: EigenxConfig | undefined): Finding[] {
  if (config === undefined || isDevnet(config) || !isKnownFingerprint(listing?.summary.mnemonic))
    return []
  const message =
    'The sealed MNEMONIC is publicly known, so anyone can spend from the app’s wallet. Run "secrets rm MNEMONIC", or set your own.'
  return [makeFinding('warn', 'MNEMONIC_PUBLIC', 'secrets.jwe', message)]
}

function checkConfig(config: EigenxConfig | undefined): Finding[] {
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

async function checkSealed(
  io: Io,
  { out = DEFAULT_FOLDER, key }: PrepareOptions,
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
