/**
 * The demo app of a devnet: a pod with one container, its initdata, a sealed secret, and a
 * confirmed release on chain that pins all of it.
 * @module
 */

import { sha256 } from '@noble/hashes/sha2.js'
import { stringify as stringifyToml } from 'smol-toml'
import { createClient, http } from 'viem'
import { getBlock, readContract } from 'viem/actions'
import { MAX_BOOTSTRAP_URLS } from '../../kms/network/file.ts'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { type PreparedRelease, prepareRelease } from '../../policy/prepare/prepare.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex, toBase64, toHex, utf8ToBytes } from '../../sdk/bytes.ts'
import type { Address, Hash32 } from '../../sdk/chain/types.ts'
import { encryptForApp } from '../../sdk/crypto/ibe.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { entryOf } from '../secrets/entries.ts'
import { newVaultKey } from '../secrets/keys.ts'
import { formatMnemonicLine } from '../secrets/mnemonic-line.ts'
import { secretForGuard, signReference, verificationEntry } from '../secrets/references.ts'
import {
  contracts as compiled,
  createApp,
  type Devnet as DevnetContracts,
  devAddress,
} from './contracts/deploy.ts'

const FINALITY_TIMEOUT_MS = 30_000
const POLL_MS = 100

/** The image is never pulled: only its digest is compared. */
const DEMO_IMAGE_DIGEST = `sha256:${bytesToHex(sha256(utf8ToBytes('eigenx-tee demonstration image')))}`
const DEMO_REGISTRY = 'registry.example.com/demo/wallet'

export const DEMO_SECRET = { name: 'DB_PASSWORD', value: 'correct horse battery staple' } as const

export type PublishedApp = {
  appId: Address
  imageDigest: string
  prepared: PreparedRelease
  initdata: Initdata
  /** The names that the status page lists. */
  secrets?: readonly string[]
  /** Those of the secrets whose values are stand-ins. */
  standIns?: readonly string[]
  /** The folder of the app's sources. */
  folder?: string | undefined
}

export type PublishInput = {
  contracts: DevnetContracts
  masterPublicKey: Uint8Array
  /** Where the pod finds its Attestation Agent. */
  agentUrl: string
  /** Without them, the pod reads the chain. */
  bootstrapUrls?: readonly string[] | undefined
  /** The attestation method that eigenx.toml and the release name. @default 'auto' */
  method?: string | undefined
  /** Aborts the wait. */
  signal: AbortSignal
}

export type ChosenApp = { salt: Hash32; appId: Address }

/**
 * The address that an app of development account 1 will have: eigenx.toml names it, and the release
 * pins eigenx.toml.
 */
export async function chooseApp(contracts: DevnetContracts): Promise<ChosenApp> {
  const salt = toHex(crypto.getRandomValues(new Uint8Array(32)))
  const appId = await readContract(createClient({ transport: http(contracts.rpcUrl) }), {
    address: contracts.appController,
    abi: compiled.AppRegistry.abi,
    functionName: 'calculateAppId',
    args: [devAddress(1), salt],
  })
  if (typeof appId !== 'string') throw new TypeError('calculateAppId did not return an address')
  return { salt, appId: `0x${appId.slice(2).toLowerCase()}` }
}

/** @param isGuarded - The manifest has an envelope with the provider eigenx, which the guard opens. */
export async function publishApp(
  input: PublishInput,
  publicEnvOf: (prepared: PreparedRelease) => Record<string, string> = () => ({}),
  isGuarded = false,
): Promise<PublishedApp> {
  const { contracts, masterPublicKey } = input
  const { salt, appId } = await chooseApp(contracts)
  const { name, value } = DEMO_SECRET
  const key = newVaultKey()
  const values = { [entryOf(name, 'kbs')]: toBase64(utf8ToBytes(value)), ...verificationEntry(key) }
  const reference = await signReference(key, name, isGuarded ? 'eigenx' : 'kbs')
  const prepared = prepareRelease({
    podYaml: `${DEMO_POD}        - { name: ${name}, value: ${reference} }\n`,
    files: { 'eigenx.toml': `${formatMnemonicLine(false)}\n${describeConfig(input, appId)}` },
    ...(isGuarded && { guardedStart: true, secretOf: secretForGuard }),
  })
  const release = {
    imageDigest: prepared.imageDigest,
    registry: DEMO_REGISTRY,
    publicEnv: {
      GREETING: 'hello',
      ...prepared.pins,
      ...(input.method && { EIGENX_TEE_METHODS: input.method }),
      ...publicEnvOf(prepared),
    },
    encryptedEnv: encryptForApp({
      masterPublicKey,
      appId,
      plaintext: utf8ToBytes(JSON.stringify({ [name]: value, ...values })),
    }),
  }
  await createApp(contracts, { release, salt })
  await waitForFinality(contracts.rpcUrl)
  return {
    appId,
    imageDigest: prepared.imageDigest,
    prepared,
    initdata: parseInitdata(utf8ToBytes(prepared.initdataToml)),
  }
}

export const DEMO_POD = `apiVersion: v1
kind: Pod
metadata:
  name: wallet
spec:
  runtimeClassName: kata-remote
  containers:
    - name: wallet
      image: ${DEMO_REGISTRY}:1.0@${DEMO_IMAGE_DIGEST}
      command: ["/usr/bin/wallet"]
      args: ["--serve"]
      env:
        - name: NETWORK
          value: devnet
`

export function describeConfig(
  { contracts, masterPublicKey, agentUrl, bootstrapUrls, method = 'auto' }: PublishInput,
  appId: Address,
): string {
  return stringifyToml({
    version: 1,
    app_id: appId,
    chain: {
      chain_id: contracts.chainId,
      ...(bootstrapUrls === undefined && { rpc_urls: [contracts.rpcUrl], quorum: 1 }),
    },
    operators: {
      avs_address: contracts.avs,
      operator_set_id: contracts.operatorSetId,
      allocation_manager: contracts.allocationManager,
      key_registrar: contracts.keyRegistrar,
      epoch_log: contracts.epochLog,
      master_public_key: bytesToHex(masterPublicKey),
      bootstrap_urls: bootstrapUrls?.slice(0, MAX_BOOTSTRAP_URLS),
    },
    attestation: { method, report_data: 'v2', aa_url: agentUrl },
  })
}

/** Operators authorize at the finalized block, and ignore later state. */
export async function waitForFinality(rpcUrl: string): Promise<void> {
  const client = createClient({ transport: http(rpcUrl, { retryCount: 0 }) })
  const { number: target } = await getBlock(client, { blockTag: 'latest' })
  const deadline = Date.now() + FINALITY_TIMEOUT_MS
  while (Date.now() < deadline) {
    const { number } = await getBlock(client, { blockTag: 'finalized' })
    if (number !== null && target !== null && number >= target) return
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
  throw new EigenxError(
    'TIMEOUT',
    'the release did not become final',
    { what: 'finality', afterMs: FINALITY_TIMEOUT_MS },
    { stage: 'chain' },
  )
}
