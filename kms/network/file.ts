/**
 * `network.toml`: what the operators and apps of one set have in common. It holds the shared
 * sections of operator.toml, and `[network]` with what apps pin. It is public. Pure.
 * @module
 */
import { parse as parseToml, stringify as stringifyToml, TomlError } from 'smol-toml'
import * as z from 'zod'
import { configInvalid, isEigenxError } from '../../sdk/errors.ts'
import { isSecureUrl } from '../../sdk/loopback.ts'
import { type KmsConfig, MAX_CONFIG_BYTES, parseKmsConfig } from '../config/operator-toml.ts'
import { quoteDates } from '../config/toml-dates.ts'

export const NETWORK_FILE = { field: 'a network file', maxBytes: MAX_CONFIG_BYTES }
export const MAX_BOOTSTRAP_URLS = 16

export type Table = Readonly<Record<string, unknown>>

export type Network = {
  /** As in the file. */
  document: SharedSections
  /** As an operator reads it. The operator's own sections are placeholders. */
  config: KmsConfig
  /** Empty if the file names no RPC provider. */
  rpcUrls: readonly string[]
  masterPublicKey: string | undefined
  bootstrapUrls: readonly string[] | undefined
  /** The Kubernetes RuntimeClass that boots the listed guests. */
  runtimeClass: string | undefined
  /** The number of vCPUs of an SEV-SNP measurement (lower-case hex), where the file says it. */
  vcpus: ReadonlyMap<string, number>
}

const Section = z.record(z.string(), z.unknown())
const SharedSections = z
  .object({
    network: Section.optional(),
    chain: Section,
    contracts: Section,
    epoch: Section.optional(),
    attestation: Section.optional(),
    delegation: z.array(Section).optional(),
  })
  .catchall(z.unknown())
export type SharedSections = z.infer<typeof SharedSections>

export const NetworkSection = z.strictObject({
  version: z.literal(1, 'this eigenx-tee reads version 1 only'),
  master_public_key: z
    .string()
    .regex(/^[0-9a-f]{192}$/, 'expected 192 lower-case hex digits')
    .optional(),
  bootstrap_urls: z
    .array(z.string().max(2048).refine(isBootstrapUrl, 'expected an https URL'))
    .min(1)
    .max(MAX_BOOTSTRAP_URLS)
    .optional(),
  /** Those of `bootstrap_urls` that `network update` replaces. */
  operator_urls: z.array(z.string().max(2048)).max(MAX_BOOTSTRAP_URLS).optional(),
  runtime_class: z
    .string()
    .regex(/^[a-z0-9][a-z0-9.-]{0,252}$/, 'expected the name of a Kubernetes RuntimeClass')
    .optional(),
  vcpus: z.record(z.string().regex(/^[0-9a-f]{96}$/), z.int().min(1).max(4096)).optional(),
})

const OWN_SECTIONS = ['operator', 'listen', 'store', 'metrics', 'backup']
const PLACEHOLDERS = {
  operator: { address: `0x${'0'.repeat(40)}`, signing_key_file: 'signing.key' },
  store: { path: 'operator.db', key_file: 'store.key' },
}
const NO_PROVIDER = { rpc_urls: ['http://127.0.0.1:1'] }

const HEADER = `# One operator set, for "eigenx-tee kms init" and "eigenx-tee init". Public: it holds no secret.
# "eigenx-tee network update" rewrites it without comments. See docs/reference/network-toml.md.
`

export function isBootstrapUrl(url: string): boolean {
  return URL.canParse(url) && isSecureUrl(url) && !/[?#@\s]/.test(url)
}

/** @throws EigenxError CONFIG_INVALID, which quotes nothing of the text */
export function parseTable(text: string, path: string): Table {
  try {
    return parseToml(quoteDates(text), { maxDepth: 16, unsafeKeyBehaviour: 'throw' })
  } catch (error) {
    const line = error instanceof TomlError ? ` (line ${error.line})` : ''
    throw configInvalid(path, `${path}: not valid TOML${line}`)
  }
}

/** Of a network file or an operator.toml. @throws EigenxError CONFIG_INVALID */
export function sharedSections(table: Table, path: string): SharedSections {
  const shared = Object.entries(table).filter(([name]) => !OWN_SECTIONS.includes(name))
  const { data, error } = SharedSections.safeParse(Object.fromEntries(shared))
  if (data !== undefined) return data
  throw configInvalid(
    path,
    `${path}: [${String(error.issues[0]?.path[0])}] is missing or is not a table`,
  )
}

/** @throws EigenxError CONFIG_INVALID */
export function checkNetwork(table: Table, path: string): Network {
  const own = OWN_SECTIONS.find((name) => name in table)
  if (own !== undefined)
    throw configInvalid(path, `${path}: [${own}] belongs to one operator, not to a network`, {
      hint: '"eigenx-tee network export" makes a network file from an operator.toml.',
    })
  const document = sharedSections(table, path)
  const { network = {}, chain, delegation, ...rest } = document
  const { data, error } = NetworkSection.safeParse(network)
  if (data === undefined) {
    const [issue] = error.issues
    throw configInvalid(
      path,
      `${path}: ${['network', ...(issue?.path ?? [])].join('.')}: ${issue?.message}`,
    )
  }
  if (rest.epoch?.members !== undefined)
    throw configInvalid(
      path,
      `${path}: epoch.members is each operator's own allowlist: set it in operator.toml`,
    )
  const asOperator = {
    ...rest,
    ...PLACEHOLDERS,
    chain: { ...NO_PROVIDER, ...chain },
    ...(delegation && { delegation: delegation.map((tenant) => ({ ...NO_PROVIDER, ...tenant })) }),
  }
  try {
    const config = parseKmsConfig(stringifyToml(asOperator))
    const rpcUrls = 'rpc_urls' in chain ? config.chain.rpcUrls : []
    const { master_public_key: masterPublicKey, bootstrap_urls: bootstrapUrls } = data
    const guests = {
      runtimeClass: data.runtime_class,
      vcpus: new Map(Object.entries(data.vcpus ?? {})),
    }
    return { document, config, rpcUrls, masterPublicKey, bootstrapUrls, ...guests }
  } catch (cause) {
    if (!isEigenxError(cause, 'CONFIG_INVALID')) throw cause
    throw configInvalid(cause.details.path, `${path}: ${cause.shortMessage}`, { hint: cause.hint })
  }
}

export const formatNetwork = ({ document }: Network): string =>
  `${HEADER}\n${stringifyToml(document).trimEnd()}\n`

/** Tables are merged; every other value of `changes` replaces the one in `base`. */
export function mergeTables(base: Table, changes: Table): Table {
  const merged = Object.entries(changes).map(([key, value]) => {
    const before = base[key]
    return [key, isTable(before) && isTable(value) ? mergeTables(before, value) : value]
  })
  return { ...base, ...Object.fromEntries(merged) }
}

export const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date)
