/**
 * Parses `operator.toml` into a frozen `KmsConfig`.
 *
 * `schema.ts` defines each field. This file adds the checks across fields, and the defaults that
 * depend on other fields. Unknown keys are errors. Secrets are file paths, never values.
 * Development options are refused outside a loopback devnet.
 * @module
 */

import { parse as parseToml, TomlError } from 'smol-toml'
import type * as z from 'zod'
import { bytesToHex } from '../../sdk/bytes.ts'
import { configInvalid, type EigenxError } from '../../sdk/errors.ts'
import { isLoopbackHost } from '../../sdk/loopback.ts'
import { DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import { PLATFORM_ROWS, PLATFORMS, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { findSharedMeasurements } from './attested-warnings.ts'
import { ConfigSchema } from './schema.ts'
import { quoteDates } from './toml-dates.ts'
import { findUnhardenedImages } from './unhardened-images.ts'

/** By chain id, the intervals of the Go operators; 600 on all other chains. */
const RESHARE_SECONDS: ReadonlyMap<number, number> = new Map([
  [11_155_111, 120],
  [DEVNET_CHAIN_ID, 30],
])

/** A devnet may mine only on demand, and its clock can be set freely. */
const MAX_LAG_SECONDS: ReadonlyMap<number, number> = new Map([[DEVNET_CHAIN_ID, 0]])

export const MAX_CONFIG_BYTES = 256 * 1024

type Parsed = z.output<typeof ConfigSchema>
/** With the defaults that depend on other fields filled in. */
export type KmsConfig = Omit<Parsed, 'chain' | 'epoch'> & {
  chain: Filled<Parsed['chain'], 'quorum' | 'maxLagSeconds'>
  epoch: Filled<Parsed['epoch'], 'postSeconds' | 'slotMs' | 'sessionMs' | 'reshareSeconds'>
  /** Settings that are valid, but weaker than they look. Absent if there are none. */
  warnings?: readonly string[]
}
type Filled<T, K extends keyof T> = Omit<T, K> & { [P in K]: number }
export type RouteLimit = KmsConfig['limits']['secrets']
export type TenantConfig = KmsConfig['delegation'][number]

/**
 * @param text - The content of operator.toml.
 * @throws EigenxError CONFIG_INVALID; the message names every wrong field, never a value.
 */
export function parseKmsConfig(text: string): KmsConfig {
  if (text.length > MAX_CONFIG_BYTES) throw refuse('', 'the file is larger than 256 KiB')
  let document: unknown
  try {
    document = parseToml(quoteDates(text), { maxDepth: 16, unsafeKeyBehaviour: 'throw' })
  } catch (cause) {
    const line = cause instanceof TomlError ? ` (line ${cause.line})` : ''
    throw refuse('', `not valid TOML${line}`)
  }
  // Compiling the schema would take longer than interpreting it once.
  const parsed = ConfigSchema.safeParse(inCamelCase(document), { jitless: true })
  if (!parsed.success) throw refuseIssues(parsed.error.issues)
  const config = withDefaults(parsed.data)
  checkConsistency(config)
  return deepFreeze(withWarnings(config))
}

export function withWarnings({ warnings: _, ...config }: KmsConfig): KmsConfig {
  const warnings = [
    ...findUnhardenedImages(config.attestation),
    ...findSharedMeasurements(config.epoch.attested?.measurements ?? [], config.attestation),
  ]
  return warnings.length === 0 ? config : { ...config, warnings }
}

/**
 * The configuration as it may be printed: RPC URLs can carry API keys, so only their hosts stay.
 */
export function describeConfig({ warnings: _, ...config }: KmsConfig): Record<string, unknown> {
  const hostOf = (url: string) => {
    const { protocol, hostname } = new URL(url)
    return `${protocol}//${hostname}/…`
  }
  return JSON.parse(
    JSON.stringify(config, (name, value: unknown) => {
      if (name === 'rpcUrls' && Array.isArray(value)) return value.map(hostOf)
      if (value instanceof Uint8Array) return bytesToHex(value)
      return typeof value === 'bigint' ? `0x${value.toString(16)}` : value
    }),
  )
}

function withDefaults(config: Parsed): KmsConfig {
  const { chain, epoch } = config
  const polls = (n: number) => n * epoch.pollMs
  return {
    ...config,
    chain: {
      ...chain,
      quorum: chain.quorum ?? majorityOf(chain.rpcUrls),
      maxLagSeconds: chain.maxLagSeconds ?? MAX_LAG_SECONDS.get(chain.chainId) ?? 900,
    },
    epoch: {
      ...epoch,
      postSeconds: epoch.postSeconds ?? Math.ceil(polls(20) / 1000),
      slotMs: epoch.slotMs ?? clamp(polls(3), 2000, 5000),
      sessionMs: epoch.sessionMs ?? clamp(polls(40), 20_000, 60_000),
      reshareSeconds: epoch.reshareSeconds ?? RESHARE_SECONDS.get(chain.chainId) ?? 600,
    },
  }
}

export const majorityOf = ({ length }: readonly unknown[]) => Math.floor(length / 2) + 1
const clamp = (value: number, low: number, high: number) => Math.min(high, Math.max(low, value))

export function checkConsistency(config: KmsConfig): void {
  checkKeys(config.operator)
  checkRpcQuorum(config)
  checkMethods(config)
  checkStoreAndFolders(config)
  checkPlatformInfo(config)
  checkParavisors(config)
  checkCloudTpmImages(config)

  for (const [name, value] of Object.entries(config.development))
    if (value !== undefined) requireDevnet(config, `development.${snakeCase(name)}`)

  const tenants = config.delegation.map(({ chainId, contract }) => `${chainId}/${contract}`)
  if (new Set(tenants).size < tenants.length)
    throw refuse('delegation.contract', 'two sections name the same one')

  const { members } = config.epoch
  if (members.length > 0 && !members.includes(config.operator.address))
    throw refuse('epoch.members', 'this operator is not among them')
}

function checkRpcQuorum(config: KmsConfig): void {
  const providers = config.chain.rpcUrls.length
  if (config.chain.quorum > providers || 2 * config.chain.quorum <= providers)
    throw refuse('chain.quorum', `more than half and at most all of the ${providers} rpc_urls`)
}

function checkMethods(config: KmsConfig): void {
  if (config.routes.ecdsaLegacy && !config.attestation.methods.includes('ecdsa'))
    throw refuse('routes.ecdsa_legacy', 'the method ecdsa is not enabled')

  for (const method of ['gcp', 'intel'] as const) {
    if (!config.attestation.methods.includes(method)) continue
    if (config.attestation[method] === undefined)
      throw refuse(`attestation.${method}`, 'the method is enabled, so project_id must be given')
    if (config.store.path === undefined)
      throw refuse(
        'store.url',
        `${method} needs store.path: two replicas could accept one token at once`,
      )
  }
}

function checkStoreAndFolders(config: KmsConfig): void {
  if (config.attestation.requireCrl && config.attestation.crlDir === undefined)
    throw refuse('attestation.require_crl', 'crl_dir must be given')

  const { path, url } = config.store
  if ((path === undefined) === (url === undefined))
    throw refuse('store.path', 'either path or url must be given')

  const { crlDir, tdx } = config.attestation
  if (config.collateral.refreshHours > 0 && crlDir === undefined && tdx.collateralDir === undefined)
    throw refuse('collateral.refresh_hours', 'attestation names no folder for what is fetched')
}

function checkPlatformInfo(config: KmsConfig): void {
  const { required, refused } = config.attestation.platformInfo
  if (required.some((bit) => refused.includes(bit)))
    throw refuse('attestation.platform_info.refused', 'a bit cannot be required and refused')
}

function checkCloudTpmImages(config: KmsConfig): void {
  for (const method of config.attestation.methods.filter(usesCloudTpm)) {
    const { section } = PLATFORMS[method].cloudTpm
    if (config.attestation[section].images.length === 0)
      throw refuse(
        `attestation.${snakeCase(section)}.images`,
        `${method} is enabled, so it must be given`,
      )
  }
}

function checkKeys(operator: KmsConfig['operator']): void {
  const { signingCurve, signingKeyFile, transactionKeyFile, web3signerUrl } = operator
  const isRemote = web3signerUrl !== undefined
  const hasRemotePublicKey = operator.web3signerPublicKey !== undefined
  if (isRemote !== hasRemotePublicKey)
    throw refuse('operator.web3signer_public_key', 'given together with web3signer_url, or not')

  // With a BN254 signing key, the Web3Signer signs only transactions.
  const isSigningKeyRemote = isRemote && signingCurve === 'ecdsa'
  if (isSigningKeyRemote && signingKeyFile !== undefined)
    throw refuse('operator.signing_key_file', 'the Web3Signer holds that key')
  if (!isSigningKeyRemote && signingKeyFile === undefined)
    throw refuse('operator.signing_key_file', 'required')
  if (signingCurve === 'bn254' && transactionKeyFile === undefined && !isRemote)
    throw refuse('operator.transaction_key_file', 'a BN254 signing key cannot sign transactions')
}

/** The hardware's owner can emulate a vTPM, so its quotes count only under a known paravisor. */
function checkParavisors({ attestation }: KmsConfig): void {
  const { methods, azure } = attestation
  const knownParavisors = { id_key_digests: azure.idKeyDigests, mrtds: azure.mrtds }
  // A platform with a paravisor names the field of [attestation.azure] that lists the known ones.
  for (const { method, paravisors: field } of PLATFORM_ROWS)
    if (field !== undefined && methods.includes(method) && knownParavisors[field].length === 0)
      throw refuse(`attestation.azure.${field}`, `${method} is enabled, so it must be given`)
}

/** Development options, such as test roots, must never apply to a real chain or network. */
function requireDevnet(config: KmsConfig, field: string): void {
  const loopback =
    isLoopbackHost(config.listen.host) &&
    [config.chain, ...config.delegation].every(({ rpcUrls }) =>
      rpcUrls.every((url) => isLoopbackHost(new URL(url).hostname)),
    )
  if (config.chain.chainId !== DEVNET_CHAIN_ID || !loopback)
    throw refuse(
      field,
      `allowed only with chain_id = ${DEVNET_CHAIN_ID}, every rpc_url and listen.host on loopback`,
    )
}

function refuseIssues(issues: readonly z.core.$ZodIssue[]): EigenxError<'CONFIG_INVALID'> {
  const lines = issues.flatMap((issue) => {
    const nameOf = (...further: string[]) =>
      [...issue.path, ...further].map((key) => snakeCase(String(key))).join('.')
    return issue.code === 'unrecognized_keys'
      ? issue.keys.map((key) => ({ path: nameOf(key), text: 'unknown key' }))
      : [{ path: nameOf(), text: issue.message }]
  })
  const first = lines[0]?.path ?? ''
  return refuse(
    first,
    lines
      .slice(0, 20)
      .map((line) => `${line.path || '(top level)'}: ${line.text}`)
      .join('; '),
  )
}

function refuse(field: string, reason: string): EigenxError<'CONFIG_INVALID'> {
  return configInvalid(field, reason.startsWith(field) ? reason : `${field}: ${reason}`, {
    hint: 'See docs/reference/operator-toml.md for every field, its unit and its default.',
  })
}

export function inCamelCase(node: unknown): unknown {
  if (Array.isArray(node)) return node.map(inCamelCase)
  if (typeof node !== 'object' || node === null || node instanceof Date) return node
  return Object.fromEntries(
    Object.entries(node).map(([key, child]) => [camelCase(key), inCamelCase(child)]),
  )
}

/**
 * A key that the file writes in camelCase becomes `signing_Key_File`, and is refused as unknown.
 */
const camelCase = (key: string) =>
  key.replace(/(?<=[a-z0-9])(?:_([a-z])|[A-Z])/g, (found, letter?: string) =>
    letter === undefined ? `_${found}` : letter.toUpperCase(),
  )
/** The inverse of `camelCase`. */
export const snakeCase = (key: string) =>
  key.replace(/(?<=[a-z0-9])(?:_([A-Z])|[A-Z])/g, (found, letter?: string) =>
    letter === undefined ? `_${found.toLowerCase()}` : letter,
  )

function deepFreeze<T>(value: T): T {
  // Bytes cannot be frozen.
  if (typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)) {
    for (const child of Object.values(value)) deepFreeze(child)
    Object.freeze(value)
  }
  return value
}
