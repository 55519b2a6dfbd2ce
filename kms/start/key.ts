/**
 * Wires up one threshold key: its store, its epoch protocol and its peer handlers. The apps' key
 * and the tenants' keys are opened alike, and are independent of each other. The shares, and the
 * store that decrypts them, do not leave `openKey`.
 * @module
 */

import { randomBytes } from '@noble/hashes/utils.js'
import { sourceOf } from '../../certs/agent/source.ts'
import { parseHex } from '../../sdk/bytes.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { ADMISSION, DEVNET_ADMISSION } from '../../sdk/protocol/admission.ts'
import { parseEncryptionKey } from '../../sdk/protocol/terms.ts'
import type { Domain } from '../../sdk/protocol/types.ts'
import type { EvidenceDeps } from '../authorize/types.ts'
import { createCheckpointPort, createEpochLogPort } from '../chain/epoch-log-port.ts'
import type { Pace } from '../chain/pace.ts'
import type { Poster } from '../chain/poster.ts'
import type { KmsConfig, TenantConfig } from '../config/operator-toml.ts'
import { domainOf } from '../config/to-policy.ts'
import { startBackups } from '../custody/auto-backup.ts'
import { openStore, WIPE_FAILED } from '../custody/open-store.ts'
import { requireSoleInstance } from '../custody/owner.ts'
import { openEpochNode } from '../epoch/driver.ts'
import { createKeyService } from '../epoch/key-versions.ts'
import type { EpochDeps } from '../epoch/memory/commit.ts'
import type { EpochLogPort, EpochReport } from '../epoch/ports.ts'
import { openReplica } from '../epoch/replica.ts'
import type { EpochOptions } from '../epoch/rules/state.ts'
import { countPeerCalls } from '../peer/counted.ts'
import { createOperatorEvidence } from '../peer/evidence.ts'
import { createPeerTransport } from '../peer/transport.ts'
import { restrictStore, type ServiceKind } from '../store/restrict.ts'
import { errorFields, type Log } from '../telemetry/log.ts'
import type { Metrics } from '../telemetry/metrics.ts'

/** The dependencies that all keys of an operator share. */
export type KeyDeps = Pick<EpochDeps, 'membership' | 'signer' | 'pause'> & {
  config: KmsConfig
  /** The configuration after the last reload. */
  current: () => KmsConfig
  log: Log
  metrics: Metrics | undefined
  reader: ChainReader
  pace?: Pace
  poster: Poster
  /** Returns the verifier of the current configuration. */
  verifier: () => EvidenceDeps
  /** Unix milliseconds. */
  now: () => number
  /** Runs when the operator stops. */
  cleanup: Cleanup
}

/**
 * @param tenant - Absent for the apps' key.
 * @param watch - Wraps the EpochLog port, to observe its reads.
 * @throws EigenxError CONFIG_INVALID, STORE_CORRUPT, STORE_UNAVAILABLE
 */
export async function openKey(
  deps: KeyDeps,
  tenant?: TenantConfig,
  watch = (port: EpochLogPort) => port,
) {
  const { config, reader, poster, membership, signer, pause, now } = deps
  const domain = domainOf(config, tenant)
  const log = tenant === undefined ? deps.log : deps.log.child({ platform: tenant.contract })

  const owner = { operator: signer.operator, domain }
  const { store, shared } = await openStore(config, owner, (error) =>
    log.warn({ event: 'wipe-failed', ...errorFields(error) }, WIPE_FAILED),
  )
  deps.cleanup.add(() => store.close())

  const transport = createPeerTransport({ timeoutMs: config.limits.peerTimeoutMs, domain })
  const peers = countPeerCalls(transport, deps.metrics)
  await requireSoleInstance({ domain, membership, peers }, signer.operator, shared)

  const evidence = createEvidence(deps, domain, {
    // `node` is opened below, because it needs `evidence` first.
    ownKey: async () =>
      parseEncryptionKey((await node.handler.encryptionKey()) ?? new Uint8Array()),
    fetch: transport.fetchEvidence,
    warn: (message) => log.warn({ event: 'operator-attestation' }, message),
  })

  const report = ({ level, event, epoch, detail }: EpochReport) =>
    log[level]({ event: 'epoch', epoch, detail }, event)
  const ports: EpochDeps = {
    domain,
    peerAttestation: evidence,
    store,
    log: watch(createEpochLogPort({ reader, poster, pace: deps.pace, ...domain })),
    checkpoints: {
      ...createCheckpointPort(reader, domain, transport.fetchCheckpoint),
      masterPublicKey: tenant ? undefined : parseHex(config.epoch.masterPublicKey ?? '', 96),
    },
    membership,
    peers,
    signer,
    clock: now,
    rng: randomBytes,
    pause,
    report,
    // The log is walked back from its head, so there is no range to narrow.
    fromBlock: 0n,
  }

  const options: EpochOptions = {
    ...epochOptions(config, tenant),
    // A getter, so that a reload takes effect.
    get exactMembers() {
      return deps.current().epoch.exactMembers
    },
  }
  // `shared` is the PostgreSQL store of an operator with replicas.
  const node = await (shared === undefined
    ? openEpochNode(ports, options)
    : openReplica({ ...ports, store: shared }, options))

  // Attest now, so that a misconfigured agent is reported before a peer first requests evidence.
  evidence.evidenceOf(signer.operator).catch((error: unknown) => {
    log.warn(errorFields(error), 'no evidence of this machine')
  })

  const backups = await startBackups({
    store,
    owner,
    settings: config.backup,
    pollMs: config.epoch.pollMs,
    log,
  })
  deps.cleanup.add(backups.stop)

  // `keyRing` has the shares, so the returned node lacks it.
  const { keyRing, ...protocol } = node
  return {
    domain,
    storeFor: (kind: ServiceKind) => restrictStore(store, kind),
    hasReplicas: shared !== undefined,
    keys: createKeyService({ keyRing, clock: now }),
    /** The settled outputs, oldest first. */
    outputs: () => keyRing().outputs,
    node: protocol,
    report,
    /** Sends requests to peers. */
    others: peers,
    /** Handles requests from peers. */
    peers: () => node.handler,
    evidence: evidence.evidenceOf,
    machines: evidence.report,
    backups: backups.facts,
  }
}

type EvidenceInput = Parameters<typeof createOperatorEvidence>[0]

/** Attests this operator, and verifies its peers' evidence, for the key of `domain`. */
function createEvidence(
  deps: KeyDeps,
  domain: Domain,
  ports: Pick<EvidenceInput, 'ownKey' | 'fetch' | 'warn'>,
): ReturnType<typeof createOperatorEvidence> {
  const { config, reader, now } = deps
  const { attestationAgent } = config.operator
  return createOperatorEvidence({
    verifier: () => {
      const verifier = deps.verifier()
      return { ...verifier, settings: { ...verifier.settings, domain } }
    },
    attested: config.epoch.attested,
    source: attestationAgent === undefined ? undefined : sourceOf(attestationAgent),
    ...ports,
    reader,
    now,
  })
}

function epochOptions(
  { epoch, development }: KmsConfig,
  { genesis, reshareSeconds }: Pick<KmsConfig['epoch'], 'genesis' | 'reshareSeconds'> = epoch,
): EpochOptions {
  return {
    ...epoch,
    genesis,
    reshareSeconds,
    admission: development.fewOperators === true ? DEVNET_ADMISSION : ADMISSION,
    named: epoch.members.length === 0 ? undefined : epoch.members,
    finalitySeconds: epoch.activationDelaySeconds,
    attemptMs: epoch.sessionMs,
  }
}
