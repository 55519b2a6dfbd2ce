/**
 * What `kms init` does: an operator's first keys and configuration. Loaded only when it runs.
 * @module
 */
import { access, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { randomBytes } from '@noble/hashes/utils.js'
import { parse as parseToml, stringify as stringifyToml } from 'smol-toml'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import * as z from 'zod'
import { bytesToHex } from '../../sdk/bytes.ts'
import type { EigenxError } from '../../sdk/errors.ts'
import { readTextFileBounded } from '../../sdk/node/files.ts'
import { DEVNET_CHAIN_ID } from '../../sdk/protocol/admission.ts'
import { createBn254PrivateKey } from '../../sdk/protocol/bn254.ts'
import { EPOCH_LOG } from '../chain/log-contract.ts'
import { MAX_CONFIG_BYTES } from '../config/operator-toml.ts'
import { usage } from '../errors.ts'
import { createStoreKey } from '../store/key-file.ts'
import networks from './networks.json' with { type: 'json' }

export type Curve = 'ecdsa' | 'bn254'

const FILES: Readonly<Record<Curve, readonly string[]>> = {
  ecdsa: ['signing.key', 'store.key', 'operator.toml'],
  bn254: ['signing.key', 'transaction.key', 'store.key', 'operator.toml'],
}
const SIGNING: Readonly<Record<Curve, string>> = {
  ecdsa: 'signing_key_file = "signing.key"',
  bn254: `signing_key_file = "signing.key"
signing_curve = "bn254"
transaction_key_file = "transaction.key"`,
}

const FELLOW = { field: '--network', maxBytes: MAX_CONFIG_BYTES }

export type InitOptions = {
  curve: Curve
  /** `mainnet`, `sepolia`, or the operator.toml of a fellow operator. */
  network: string
}

/**
 * The operator's address is that of its secp256k1 key: the one that signs, or beside a BN254 key,
 * which pays for nothing, the one that pays.
 * @returns What to do next.
 * @throws EigenxError CONFIG_INVALID where one of the files is there already; nothing is written
 *   then.
 */
export async function initFolder(folder: string, { curve, network }: InitOptions): Promise<string> {
  const shared = await readShared(network)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  for (const name of FILES[curve]) await demandAbsent(join(folder, name))
  const ethereumKey = generatePrivateKey()
  const { address } = privateKeyToAccount(ethereumKey)
  const ethereumLine = `${ethereumKey.slice(2)}\n`
  if (curve === 'ecdsa') await writeNew(join(folder, 'signing.key'), ethereumLine, 0o600)
  else {
    const signingKey = bytesToHex(createBn254PrivateKey(randomBytes))
    await writeNew(join(folder, 'signing.key'), `${signingKey}\n`, 0o600)
    await writeNew(join(folder, 'transaction.key'), ethereumLine, 0o600)
  }
  await createStoreKey(join(folder, 'store.key'), randomBytes).catch(() => {
    throw exists(join(folder, 'store.key'))
  })
  await writeNew(join(folder, 'operator.toml'), writeConfig(address, curve, shared), 0o644)
  return `Wrote ${FILES[curve].join(', ')} to ${folder}.
The operator is ${address}. Fill in what is left open (…) in operator.toml, then:
  eigenx-tee kms serve --config ${join(folder, 'operator.toml')}
  eigenx-tee kms doctor --config ${join(folder, 'operator.toml')}`
}

async function demandAbsent(path: string): Promise<void> {
  const isThere = await access(path).then(
    () => true,
    () => false,
  )
  if (isThere) throw exists(path)
}

async function writeNew(path: string, content: string, mode: number): Promise<void> {
  try {
    await writeFile(path, content, { flag: 'wx', mode })
  } catch {
    throw exists(path)
  }
}

function exists(path: string): EigenxError<'CONFIG_INVALID'> {
  return usage(`${path} exists already or cannot be written; nothing was overwritten.`)
}

type Sections = Readonly<Record<string, unknown>> & { chain: Readonly<Record<string, unknown>> }

/**
 * The sections that the operators of a set have in common. Sources of `networks.json`: the READMEs
 * of eigenlayer-contracts and eigenx-contracts.
 */
async function readShared(network: string): Promise<Sections> {
  if (network === 'mainnet' || network === 'sepolia') {
    const { chain, contracts } = networks[network]
    return {
      chain: { ...chain, rpc_urls: ['https://…', 'https://…', 'https://…'] },
      contracts: { ...contracts, operator_set_id: 0, epoch_log: EPOCH_LOG },
      attestation: { methods: ['eigenx-snp'] },
    }
  }
  try {
    const text = await readTextFileBounded(network, FELLOW)
    const { operator, listen, store, metrics, backup, delegation, ...shared } = Document.parse(
      parseToml(text),
    )
    return {
      ...shared,
      epoch: { ...shared.epoch, genesis: false, members: [] },
      ...(delegation && {
        delegation: delegation.map((tenant) => ({ ...tenant, genesis: false })),
      }),
    }
  } catch {
    throw usage('--network takes mainnet, sepolia, or the operator.toml of a fellow operator.')
  }
}

const Section = z.record(z.string(), z.unknown())
const Document = z
  .object({
    chain: Section,
    contracts: Section,
    epoch: Section.optional(),
    delegation: z.array(Section).optional(),
  })
  .catchall(z.unknown())

const GUEST_IMAGE = `
# Every pod is refused until a guest image is listed: docs/how-to/allow-guest-images.md.
# [[attestation.measurements]]
# value = "<96 hex digits>"
# enforces_initdata = true
`

function writeConfig(address: string, curve: Curve, shared: Sections): string {
  const isLocal = shared.chain.chain_id === DEVNET_CHAIN_ID
  const common = stringifyToml(shared)
  return `# One operator. Fill in what is left open (…). Paths count from this file's folder;
# docs/reference/operator-toml.md tells of every field.

[operator]
address = "${address.toLowerCase()}"
${SIGNING[curve]}

[listen]
host = "127.0.0.1"          # behind your TLS proxy
port = 8000
public_url = "${isLocal ? 'http://127.0.0.1:8000' : 'https://…'}"    # what is registered on chain
# Where that proxy connects from. It must append its caller to X-Forwarded-For; callers of a proxy
# that is not listed count as one.
trusted_proxies = ["127.0.0.1"]

[store]
path = "operator.db"
key_file = "store.key"

# Back up every key share to an offline age key: docs/how-to/back-up-and-restore.md.
# [backup]
# path = "backups"
# recipients = ["<public key from age-keygen>"]

[metrics]                   # for Prometheus, and for you: http://127.0.0.1:9464 in a browser
host = "127.0.0.1"
port = 9464

# What follows is the same for all operators of the set, but for the chain's providers: name several
# of different companies, because more than half of them must agree on every answer.
${common}${common.includes('enforces_initdata = true') ? '' : GUEST_IMAGE}`
}
