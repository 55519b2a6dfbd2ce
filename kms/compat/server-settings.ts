/**
 * Turns the flags of `kms-server` into an operator.toml document. Every flag takes effect, is
 * refused, or yields a warning.
 * @module
 */
import { join, resolve } from 'node:path'
import { zeroAddress } from 'viem'
import { EPOCH_LOG } from '../chain/log-contract.ts'
import { TPM_HINT, TPM_REFUSAL } from '../config/attestation.ts'
import type { GivenKeys } from '../custody/signer.ts'
import { usage } from '../errors.ts'
import { parseAddress } from './contracts.ts'
import { requireFlags } from './flags.ts'
import { SERVER_FLAGS, type ServerOptions } from './server-flags.ts'
import { signingOf } from './server-keys.ts'

type Section = Readonly<Record<string, unknown>>
/** The sections of an operator.toml, with absolute paths. */
export type Document = Readonly<Record<string, Section | undefined>>
export type Settings = { document: Document; keys: GivenKeys; warnings: readonly string[] }

type Name = keyof ServerOptions
const NAMES = Object.keys(SERVER_FLAGS) as Name[]
const KEY_SETTING = /^(signing_|transaction_key|web3signer_)/

/**
 * @param given - The command line's flags.
 * @param base - From `--config`.
 * @param folder - The store's folder, unless `base` has one.
 * @throws EigenxError CONFIG_INVALID
 */
export function settingsOf(given: ServerOptions, base: Document, folder: string): Settings {
  refuseUnsupported(given, base)
  const required = {
    'operator-address': addressOf(given, 'operator-address') ?? base.operator?.address,
    'chain-id': given['chain-id'] ?? base.chain?.chain_id,
    'avs-address': addressOf(given, 'avs-address') ?? base.contracts?.avs,
  }
  requireFlags(required, ['operator-address', 'chain-id', 'avs-address'])

  const address = parseAddress('operator-address', String(required['operator-address']))
  const signing = signingOf(given, address, folder)
  const operator = { ...operatorOf(base.operator ?? {}, signing?.section), address }
  const attestation = attestationOf(given, base.attestation ?? {})

  const { 'rpc-url': rpcUrl, 'app-allowlist': allowlist } = given
  // In each section, a flag overrides the file, and the file overrides the default.
  const document = {
    ...base,
    operator,
    listen: merge({ host: '0.0.0.0' }, base.listen, { host: given.host, port: given.port }),
    chain: merge({ rpc_urls: ['http://localhost:8545'] }, base.chain, {
      chain_id: required['chain-id'],
      // The flag adds a provider: it must not reduce a configured quorum to one.
      rpc_urls: rpcUrl && [...new Set([rpcUrl, ...listOf(base.chain?.rpc_urls)])],
    }),
    contracts: contractsOf(given, base.contracts, required['avs-address']),
    store: base.store ?? {
      path: join(folder, 'operator.db'),
      key_file: resolve(given['store-key-file'] || join(folder, 'store.key')),
    },
    epoch: merge(base.epoch, { genesis: given.genesis }),
    attestation,
    policy: merge(base.policy, { allowed_apps: allowlist?.length ? allowlist : undefined }),
    routes: merge(base.routes, { app_sign: given['enable-app-sign'] }),
    log: merge(base.log, { level: given.verbose ? 'debug' : undefined }),
  }
  return { document, keys: signing?.keys ?? {}, warnings: warningsOf(given, base, document) }
}

function addressOf(given: ServerOptions, flag: Name & `${string}-address`): string | undefined {
  const text = given[flag]
  return text ? parseAddress(flag, text) : undefined
}

/** Keys that the flags give replace all key settings of the file. */
function operatorOf(base: Section, keySettings: Section | undefined): Section {
  if (keySettings !== undefined) {
    const otherSettings = Object.entries(base).filter(([name]) => !KEY_SETTING.test(name))
    return { ...Object.fromEntries(otherSettings), ...keySettings }
  }
  if (Object.keys(base).some((name) => KEY_SETTING.test(name))) return base
  throw usage(
    'No signing key: pass --ecdsa-private-key, --bn254-private-key or --use-remote-signer',
  )
}

function contractsOf(given: ServerOptions, base: Section | undefined, avs: unknown): Section {
  const defaults = { operator_set_id: 0, epoch_log: EPOCH_LOG, app_controller: zeroAddress }
  return merge(defaults, base, {
    avs,
    operator_set_id: given['operator-set-id'],
    app_controller: addressOf(given, 'app-controller-address'),
    epoch_log: addressOf(given, 'epoch-log-address'),
    allocation_manager: addressOf(given, 'allocation-manager-address'),
    key_registrar: addressOf(given, 'key-registrar-address'),
  })
}

function refuseUnsupported(given: ServerOptions, base: Document): void {
  if (given['enable-tpm-attestation'])
    throw usage(`--enable-tpm-attestation: ${TPM_REFUSAL}. ${TPM_HINT}`)
  if (given['attestation-debug-mode'])
    throw usage('--attestation-debug-mode is refused: no attestation check can be skipped')
  if (given['dkg-at'] !== undefined)
    throw usage('--dkg-at is refused: a new set runs its DKG once its operators have --genesis')
  const type = given['persistence-type'] || 'badger'
  if (!['badger', 'memory', 'redis'].includes(type))
    throw usage('--persistence-type: expected badger, memory or redis')
  if (type === 'redis' && base.store === undefined)
    throw usage(
      '--persistence-type redis is not supported. Use badger for a local store, or PostgreSQL with store.url in --config. docs/how-to/migrate-from-eigenx-kms-go.md shows how to export the share',
    )
}

function attestationOf(given: ServerOptions, base: Section): Section {
  const { 'attestation-provider': provider = 'google', 'gcp-project-id': projectId } = given
  if (provider !== 'google' && provider !== 'intel')
    throw usage('--attestation-provider: expected google or intel')
  const tokenMethod = provider === 'google' ? 'gcp' : 'intel'
  const tokenSection = merge(Object(base[tokenMethod]), { project_id: projectId })
  if (given['enable-gcp-attestation'] && tokenSection.project_id === undefined)
    throw usage('--enable-gcp-attestation needs --gcp-project-id')

  // `true` adds a method to those of the file, `false` removes it, and `undefined` changes nothing.
  const switches = {
    // The Go server has this on by default, but accepts tokens only once it has a project.
    [tokenMethod]: given['enable-gcp-attestation'] ?? (projectId ? true : undefined),
    ecdsa: given['enable-ecdsa-attestation'],
    'eigenx-snp': given['enable-eigenx-snp-attestation'],
  }
  const methods = new Set(listOf(base.methods))
  for (const [method, isOn] of Object.entries(switches)) {
    if (isOn) methods.add(method)
    else if (isOn !== undefined) methods.delete(method)
  }

  // An [attestation] section without `methods` means eigenx-snp, which is also the fallback if no
  // method is on. It serves no pod until a guest image is listed.
  const isSnpUndecided = base.methods === undefined && switches['eigenx-snp'] === undefined
  const hasFileSection = Object.keys(base).length > 0
  if (isSnpUndecided && (hasFileSection || methods.size === 0)) methods.add('eigenx-snp')
  if (methods.size === 0) throw usage('at least one attestation method must be enabled')
  return merge(base, {
    methods: [...methods],
    [tokenMethod]: methods.has(tokenMethod) && projectId ? tokenSection : undefined,
    measurements: measurementsOf(given, listOf(base.measurements)),
  })
}

/**
 * Adds the flags' measurements to the file's; `undefined` if none is new. The file's entry wins,
 * because only it can declare that an image enforces its initdata.
 */
function measurementsOf(given: ServerOptions, listed: readonly unknown[]): unknown[] | undefined {
  const digitsOf = (text: unknown) => String(text).replace(/^0x/i, '').toLowerCase()
  const known = listed.map((entry) => digitsOf(Object(entry).value))
  const values = [...new Set(given['eigenx-snp-measurement']?.map(digitsOf))]
  if (values.some((value) => !/^[0-9a-f]{96}$/.test(value)))
    throw usage('--eigenx-snp-measurement: expected 96 hex digits')
  const added = values.filter((value) => !known.includes(value)).map((value) => ({ value }))
  return added.length === 0 ? undefined : [...listed, ...added]
}

function warningsOf(given: ServerOptions, base: Document, document: Document): string[] {
  const methods = listOf(document.attestation?.methods)
  const isMemory = given['persistence-type'] === 'memory' && base.store === undefined
  const isRemote = given['use-remote-signer'] === true
  const hasTokens = methods.includes(given['attestation-provider'] === 'intel' ? 'intel' : 'gcp')
  const unused: [flags: RegExp, applies: boolean, reason: string][] = [
    [/^(base-rpc|commitment)/, true, 'commitments go to the EpochLog on the chain of --rpc-url'],
    [/^redis-/, true, 'Redis is not used'],
    [/^(persistence-|store-key)/, base.store !== undefined, '--config has a [store] section'],
    [/^persistence-data/, isMemory, 'the store is temporary'],
    [/^web3signer-/, !isRemote, '--use-remote-signer is off'],
    [/^ecdsa-private/, isRemote, 'the Web3Signer signs'],
    [/^(gcp-project|attestation-provider)/, !hasTokens, 'token attestation is off'],
    [/^eigenx-snp-/, !methods.includes('eigenx-snp'), 'SEV-SNP attestation is off'],
  ]
  const cautions: [applies: boolean, text: string][] = [
    [isMemory, 'the store is temporary: the key share is lost when this process ends'],
    [
      document.contracts?.app_controller === zeroAddress,
      '/secrets serves no app without --app-controller-address',
    ],
    [
      document.routes?.app_sign === undefined,
      '/app/sign is off; "kms-client decrypt" without --attestation needs --enable-app-sign',
    ],
    [
      document.routes?.app_sign === true,
      '/app/sign is on: a caller that reaches enough operators gets every app’s key',
    ],
    [
      methods.includes('ecdsa') && document.routes?.ecdsa_legacy === undefined,
      'Go clients’ replayable ecdsa signatures are refused unless --config sets routes.ecdsa_legacy',
    ],
    [
      given['enable-gcp-attestation'] === undefined && !hasTokens && given.config === undefined,
      'Confidential Space attestation is off without --gcp-project-id',
    ],
  ]
  return [
    ...unused.flatMap(([pattern, applies, reason]) =>
      NAMES.filter((name) => applies && pattern.test(name) && given[name] !== undefined).map(
        (name) => `--${name} has no effect: ${reason}`,
      ),
    ),
    ...cautions.flatMap(([applies, text]) => (applies ? text : [])),
  ]
}

/** Later sections win, where they have a value. */
function merge(...sections: readonly (Section | undefined)[]): Section {
  const entries = sections.flatMap((section) => Object.entries(section ?? {}))
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined && value !== ''))
}

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])
