/**
 * `eigenx.toml`: the helper's whole configuration, read from the `[data]` table of the pod's
 * initdata.
 *
 * SHA-384(initdata) is in the attestation report, so operators see which configuration a pod runs,
 * and the host cannot change it unnoticed. That is why nothing here comes from flags, the
 * environment or stdin. Unknown keys are errors. The Go helper's format, which has no tables, is
 * accepted too. It means a Go operator set, hence REPORT_DATA version 1 unless it says otherwise.
 * @module
 */

import { parse as parseToml, TomlError } from 'smol-toml'
import * as z from 'zod'
import { carrierOf, METHODS, platformOf } from '../../certs/platforms.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { isGenerationList, MAX_GENERATION } from '../../sdk/crypto/generation.ts'
import { configInvalid, type EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { CA_PIN_SYNTAX, hasValidCaPins } from '../../sdk/http/ca-pins.ts'
import { isAgentUrl } from '../../sdk/loopback.ts'
import { usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { ContainerGuardSchema } from './container-guard.ts'
import { upgradeDeprecatedKeys } from './deprecated.ts'
import { findEndpointProblem, withLiteralLoopback } from './endpoints.ts'
import { findTomlLine } from './toml-line.ts'
import { readVolume, VolumeSchema } from './volume.ts'

const MAX_CONFIG_BYTES = 64 * 1024

export type EigenxConfig = ReturnType<typeof readConfig>

/** The address that a lone Go development server reports. */
const SINGLE_OPERATOR_DEFAULT: Address = '0x0000000000000000000000000000000000000001'

const address = z
  .string()
  .regex(/^0x[0-9a-fA-F]{40}$/, 'expected 0x and 40 hex digits')
  .transform((text): Address => `0x${text.slice(2).toLowerCase()}`)
// Not lower-cased: the app key is derived from the exact text. Operators accept only addresses.
const appId = z.string().regex(/^0x[0-9a-fA-F]{40}$/, 'expected 0x and 40 hex digits')
const httpUrl = z
  .string()
  .max(2048)
  .refine((text) => parseHttpUrl(text) !== undefined, 'expected an http or https URL')
  .transform(withLiteralLoopback)
// Error messages name bootstrap servers, so their URLs must not carry credentials.
const baseUrl = httpUrl
  .refine((text) => !/[?#@\s]/.test(text), 'expected a URL without credentials, query or fragment')
  .transform((text) => text.replace(/(?<!\/)\/+$/, ''))
const agentUrl = z
  .string()
  .max(2048)
  .refine(
    isAgentUrl,
    'the Attestation Agent is reached over loopback, or unix:// and an absolute path',
  )
  .transform(withLiteralLoopback)
const publicKey = z
  .string()
  .regex(/^(0x)?[0-9a-fA-F]{192}$/, 'expected 192 hex digits')
  .transform((text) => text.replace(/^0x/, '').toLowerCase())

const chainId = z.int().min(1).max(Number.MAX_SAFE_INTEGER)

const OPERATOR_KEYS = {
  avs_address: address.optional(),
  operator_set_id: z.int().min(0).max(0xffffffff).optional(),
  allocation_manager: address.optional(),
  key_registrar: address.optional(),
  epoch_log: address.optional(),
  app_controller: address.optional(),
  master_public_key: publicKey.optional(),
}

export const DocumentSchema = z.strictObject({
  version: z.literal(1).optional(),
  test: z.boolean().default(false),
  app_id: appId.optional(),
  mnemonic: z.enum(['derived', 'imported']).optional(),
  key_generations: z
    .array(z.int().min(0).max(MAX_GENERATION))
    .refine(isGenerationList, 'expected one to four distinct numbers')
    .optional(),
  allow_socket_get: z.boolean().optional(),
  chain: z
    .strictObject({
      chain_id: chainId,
      rpc_urls: z.array(httpUrl).min(1).max(16).optional(),
      /** Default: the smallest majority of the providers. */
      quorum: z.int().min(1).max(16).optional(),
    })
    .optional(),
  operators: z
    .strictObject({ ...OPERATOR_KEYS, bootstrap_urls: z.array(baseUrl).min(1).max(16).optional() })
    .optional(),
  attestation: z
    .strictObject({
      method: z.enum(['auto', ...Object.values(METHODS)]).default('auto'),
      report_data: z.enum(['v1', 'v2', 'auto']).optional(),
      source: z.enum(['agent', 'configfs-tsm']).default('agent'),
      aa_url: agentUrl.optional(),
    })
    .prefault({}),
  volume: VolumeSchema.optional(),
  container_guard: ContainerGuardSchema.optional(),
  // The Go helper has no tables.
  ...OPERATOR_KEYS,
  stack_id: appId.optional(),
  kms_url: httpUrl.optional(),
  operator_address: address.optional(),
  rpc_url: httpUrl.optional(),
  chain_id: chainId.optional(),
  platform_secrets_url: z.string().max(2048).optional(),
  platform_internal_api_key: z.string().max(4096).optional(),
})

type Document = z.infer<typeof DocumentSchema>

/**
 * No I/O, and no other error than the one below for any input.
 * @throws EigenxError CONFIG_INVALID naming the field and its line; its value is never quoted.
 */
export function parseEigenxToml(text: string): EigenxConfig {
  return parseConfig(text, 'refuse')
}

/**
 * For reading an existing release: endpoints that a pod no longer accepts become a warning.
 * @throws as {@link parseEigenxToml}
 */
export function parseStoredEigenxToml(text: string): EigenxConfig {
  return parseConfig(text, 'warn')
}

function parseConfig(text: string, weakEndpoints: 'refuse' | 'warn'): EigenxConfig {
  if (text.length > MAX_CONFIG_BYTES)
    throw invalid('eigenx.toml', `is larger than ${MAX_CONFIG_BYTES} bytes`)
  const { document, warnings } = parseDocument(text)
  try {
    const config = readConfig(document)
    checkBootstrap(config)
    checkTrust(config)
    checkGenerations(config)
    const found = config.isTest ? undefined : findEndpointProblem(config)
    if (found?.isFatal && weakEndpoints === 'refuse') throw invalid(found.path, found.problem)
    if (found !== undefined) warnings.push(`${found.path} ${found.problem}`)
    return { ...config, warnings: [...config.warnings, ...warnings] }
  } catch (error) {
    if (!isEigenxError(error, 'CONFIG_INVALID')) throw error
    const { shortMessage, details, hint } = error
    const message = `${shortMessage}${lineOf(text, details.path.split('.'))}`
    throw configInvalid(details.path, message, { hint })
  }
}

function readConfig(document: Document) {
  const { app_id, stack_id, attestation } = document
  // Each of these settings has two forms: ours, and the top-level keys of the Go helper's format.
  refuseConflict(document, 'operators', Object.keys(OPERATOR_KEYS))
  refuseConflict(document, 'chain', ['chain_id', 'rpc_url'])
  refuseConflict(document, 'app_id', ['stack_id'])

  const app = app_id ?? stack_id
  if (app === undefined)
    throw invalid('app_id', 'is missing: `eigenx-tee release app-id` prints it')
  if (attestation.source === 'configfs-tsm' && attestation.aa_url !== undefined)
    throw invalid('attestation.aa_url', 'is not used where attestation.source is "configfs-tsm"')

  return {
    /** Exactly as written: the app key is derived from this text. */
    appId: app,
    /** The app is a Go operator set's "stack": its release is not on chain. */
    isStack: stack_id !== undefined,
    /** A test pod, which may use a single RPC provider and plain http. */
    isTest: document.test,
    /** Where the wallet must come from; `undefined`: a sealed MNEMONIC if there is one. */
    mnemonic: document.mnemonic,
    /** The active one first; `undefined`: generation 0 alone. */
    keyGenerations: document.key_generations,
    /** `false` turns the deprecated request forms of the Unix socket off. */
    allowSocketGet: document.allow_socket_get,
    /** With `bootstrapUrls` there are no providers, and the quorum is 0. */
    chain: readChain(document),
    operators: { ...readOperators(document), single: readSingleOperator(document) },
    attestation: {
      /** `auto`: use the TEE type that the Attestation Agent reports. */
      method: attestation.method,
      /**
       * How the helper fills REPORT_DATA; `auto` is v2, and v1 where the guest image cannot carry
       * v2.
       */
      reportData: readReportData(document),
      /** The source of evidence: the Attestation Agent or, in a guest without one, the kernel. */
      source: attestation.source,
      /** http or unix; `undefined`: wherever the agent is found. */
      aaUrl: attestation.aa_url,
    },
    /** The pod's persistent volume, if it has one. */
    volume: document.volume && readVolume(document.volume),
    /** Present if the pod may run only in a guest with the container guard. */
    containerGuard: document.container_guard && readContainerGuard(document.container_guard),
    /** Deprecated, ignored or risky settings, to be logged. */
    warnings: listIgnored(document),
  }
}

function readContainerGuard(table: NonNullable<Document['container_guard']>) {
  return {
    logsTo: table.logs_to,
    // Guarded start: a marker keeps each container from running without the guard.
    ...(table.containers && { isMarked: true }),
    ...(table.open_ports && { openPorts: table.open_ports }),
    ...(table.helper_access && { helperAccess: table.helper_access }),
  }
}

function readReportData({ attestation, operators }: Document): 'v1' | 'v2' | 'auto' {
  const { method, report_data: configured } = attestation
  const isGoFormat = operators === undefined
  if (!usesCloudTpm(method)) return configured ?? (isGoFormat ? 'v1' : 'auto')
  if (configured === 'v1') throw invalid('attestation.report_data', `must be "v2" with ${method}`)
  return 'v2'
}

function listIgnored(document: Document): string[] {
  const warnings: string[] = []
  if (document.platform_internal_api_key !== undefined)
    warnings.push(
      'platform_internal_api_key is ignored: the host can read initdata, so it holds no secrets',
    )
  if (document.platform_secrets_url !== undefined)
    warnings.push('platform_secrets_url is ignored: secrets come with the release on chain')
  return warnings
}

/** Refuses a setting that is given in two forms, so that there is no precedence rule to know. */
function refuseConflict(
  document: Document,
  ourKey: keyof Document,
  goKeys: readonly string[],
): void {
  if (document[ourKey] === undefined) return
  const conflicting = goKeys.find((key) => Object.hasOwn(document, key))
  if (conflicting !== undefined) throw invalid(conflicting, `cannot be combined with ${ourKey}`)
}

function parseDocument(text: string): { document: Document; warnings: string[] } {
  const { document, warnings } = upgradeDeprecatedKeys(parseSyntax(text))
  const parsed = DocumentSchema.safeParse(document)
  if (parsed.success) return { document: parsed.data, warnings }
  const { issues } = parsed.error
  // A misspelt key also makes the intended one missing.
  const unknown = issues.find((issue) => issue.code === 'unrecognized_keys')
  const issue = unknown ?? issues[0]
  const path = issue?.path.map(String) ?? []
  const line = lineOf(text, [...path, ...(unknown?.keys.slice(0, 1) ?? [])])
  throw invalid(path.join('.') || 'eigenx.toml', `${issue?.message ?? 'is invalid'}${line}`)
}

function parseSyntax(text: string): Record<string, unknown> {
  try {
    return parseToml(text)
  } catch (error) {
    // The parser's own message quotes the document, which may hold an API key.
    const place = error instanceof TomlError ? ` (line ${error.line}, column ${error.column})` : ''
    throw invalid('eigenx.toml', `is not TOML${place}`)
  }
}

function lineOf(text: string, path: readonly string[]): string {
  const line = findTomlLine(text, path)
  return line === undefined ? '' : ` (line ${line})`
}

function readOperators(document: Document) {
  // The Go helper's format has the same keys at the top level.
  const keys = document.operators ?? document
  if (keys.avs_address === undefined) throw invalid('operators.avs_address', 'is missing')
  const bootstrapUrls = document.operators?.bootstrap_urls
  return {
    avs: keys.avs_address,
    operatorSetId: keys.operator_set_id ?? 0,
    allocationManager: keys.allocation_manager,
    keyRegistrar: keys.key_registrar,
    epochLog: keys.epoch_log,
    /** Where the helper reads the release's environment if operators do not authenticate it. */
    appController: keys.app_controller,
    /** 192 lower-case hex digits. */
    masterPublicKey: keys.master_public_key,
    /** Servers of `/v2/view`, in place of RPC providers. */
    bootstrapUrls: bootstrapUrls && [...new Set(bootstrapUrls)],
  }
}

function readChain({ chain, rpc_url, chain_id }: Document) {
  if (chain === undefined) {
    if (rpc_url === undefined) return undefined
    // The Go helper defaults to Ethereum mainnet.
    return { chainId: chain_id ?? 1, rpcUrls: [rpc_url], quorum: 1 }
  }

  const { rpc_urls: rpcUrls } = chain
  if (rpcUrls === undefined) {
    // Valid only with bootstrap servers, which `checkTrust` enforces.
    if (chain.quorum !== undefined) throw invalid('chain.quorum', 'needs chain.rpc_urls')
    return { chainId: chain.chain_id, rpcUrls: [], quorum: 0 }
  }

  if (new Set(rpcUrls).size !== rpcUrls.length)
    throw invalid('chain.rpc_urls', 'names one provider twice')
  if (!rpcUrls.every((url) => hasValidCaPins(new URL(url))))
    throw invalid('chain.rpc_urls', `has a bad CA pin: ${CA_PIN_SYNTAX}`)

  const quorum = chain.quorum ?? Math.floor(rpcUrls.length / 2) + 1
  if (quorum > rpcUrls.length)
    throw invalid('chain.quorum', 'is larger than the number of rpc_urls')
  if (2 * quorum <= rpcUrls.length)
    throw invalid('chain.quorum', 'must be more than half of the rpc_urls')
  return { chainId: chain.chain_id, rpcUrls, quorum }
}

/** One operator at a fixed URL instead of the set on chain; needs `masterPublicKey`. */
function readSingleOperator(document: Document) {
  if (document.kms_url === undefined) {
    if (document.operator_address !== undefined)
      throw invalid('operator_address', 'is valid only with kms_url')
    return undefined
  }
  return { url: document.kms_url, address: document.operator_address ?? SINGLE_OPERATOR_DEFAULT }
}

function checkBootstrap({ chain, operators, isStack }: EigenxConfig): void {
  if (operators.bootstrapUrls === undefined) return
  const refuse = (problem: string): EigenxError => invalid('operators.bootstrap_urls', problem)
  if (operators.masterPublicKey === undefined)
    throw refuse('needs operators.master_public_key: bootstrap servers are not trusted')
  if (chain === undefined) throw invalid('chain.chain_id', 'is missing')
  if (chain.rpcUrls.length > 0)
    throw refuse('excludes chain.rpc_urls: give commands --rpc-url or EIGENX_RPC_URLS instead')
  if (operators.single !== undefined) throw refuse('excludes kms_url')
  if (isStack) throw refuse('excludes stack_id')
}

/**
 * An attacker who chooses the master public key knows the app key, and one who chooses the
 * environment controls the app. So neither may depend on the network or on a single provider.
 */
function checkTrust(config: EigenxConfig): void {
  const { chain, operators, attestation } = config
  const isBootstrapped = operators.bootstrapUrls !== undefined
  const readsOperatorSet = !isBootstrapped && operators.single === undefined
  if (chain === undefined ? readsOperatorSet : chain.rpcUrls.length === 0 && !isBootstrapped)
    throw invalid('chain.rpc_urls', 'is missing: set it, or operators.bootstrap_urls')
  if (readsOperatorSet)
    for (const [path, value] of [
      ['operators.allocation_manager', operators.allocationManager],
      ['operators.key_registrar', operators.keyRegistrar],
    ] as const)
      if (value === undefined) throw invalid(path, 'is missing')
  if (chain === undefined && operators.appController !== undefined)
    throw invalid('operators.app_controller', 'needs a chain to be read from')
  const pinned = operators.masterPublicKey !== undefined
  if (operators.single !== undefined && !pinned)
    throw invalid(
      'kms_url',
      'needs master_public_key: without it, a single server’s response cannot be verified',
    )
  if (chain === undefined && attestation.reportData !== 'v1')
    throw invalid(
      'attestation.report_data',
      'must be "v1" without a chain: "v2" names a recent block',
    )
  const platform = platformOf(attestation.method)
  if (platform !== undefined && carrierOf(platform) === 'vtpm' && attestation.reportData === 'v1')
    throw invalid('attestation.report_data', 'must be "v2" on Azure: no vTPM has room for "v1"')
  if (!pinned && operators.epochLog === undefined)
    throw invalid('operators.epoch_log', 'or operators.master_public_key is needed')
}

function checkGenerations({ keyGenerations, isStack, attestation }: EigenxConfig): void {
  if (keyGenerations === undefined) return
  if (isStack) throw invalid('key_generations', 'excludes stack_id')
  if (attestation.reportData === 'v1')
    throw invalid('key_generations', 'needs attestation.report_data = "v2"')
}

function parseHttpUrl(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || (url.protocol !== 'http:' && url.protocol !== 'https:')) return undefined
  return url.hostname === '' ? undefined : url
}

function invalid(path: string, problem: string): EigenxError<'CONFIG_INVALID'> {
  const place = path === 'eigenx.toml' ? path : `eigenx.toml: ${path}`
  return configInvalid(path, `${place} ${problem}`, {
    hint: 'docs/reference/eigenx-toml.md lists the settings. A pod reads this file from its initdata.',
  })
}
