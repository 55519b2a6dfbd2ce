/**
 * Wires up one threshold key: its store, its epoch protocol and its peer handlers. The apps' key
 * and the tenants' keys are opened alike, and are independent of each other. The shares, and the
 * store that decrypts them, do not leave `openKey`.
 *
 * The *node* runs the epoch protocol, which generates and reshares the key with the other
 * operators, the *peers*. They agree through the EpochLog contract.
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
import type { SharedStore } from '../store/store.ts'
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
 * @param watchEpochLog - Wraps the EpochLog port, to observe its reads.
 * @throws EigenxError CONFIG_INVALID, STORE_CORRUPT, STORE_UNAVAILABLE
 */
export async function openKey(
  deps: KeyDeps,
  tenant?: TenantConfig,
  watchEpochLog = (port: EpochLogPort) => port,
) {
  const { config, membership, signer, now } = deps
  const domain = domainOf(config, tenant)
  const logger = tenant === undefined ? deps.log : deps.log.child({ platform: tenant.contract })
  const report = ({ level, event, epoch, detail }: EpochReport) =>
    logger[level]({ event: 'epoch', epoch, detail }, event)

  // `replicaStore` exists only with PostgreSQL: the same store, with the replicas' leader election.
  const owner = { operator: signer.operator, domain }
  const { store, shared: replicaStore } = await openStore(config, owner, (error) =>
    logger.warn({ event: 'wipe-failed', ...errorFields(error) }, WIPE_FAILED),
  )
  deps.cleanup.add(() => store.close())

  const transport = createPeerTransport({ timeoutMs: config.limits.peerTimeoutMs, domain })
  const peerClient = countPeerCalls(transport, deps.metrics)
  await requireSoleInstance(
    { domain, membership, peers: peerClient },
    signer.operator,
    replicaStore,
  )

  const parts = { domain, store, replicaStore, transport, peerClient, logger, report }
  const { node, attestation } = await openNode(deps, tenant, parts, watchEpochLog)

  const backups = await startBackups({
    store,
    owner,
    settings: config.backup,
    pollMs: config.epoch.pollMs,
    log: logger,
  })
  deps.cleanup.add(backups.stop)

  // `keyRing` returns the shares, so callers get only what is computed from it.
  const { keyRing, ...nodeWithoutShares } = node
  return {
    domain,
    storeFor: (kind: ServiceKind) => restrictStore(store, kind),
    hasReplicas: replicaStore !== undefined,
    keys: createKeyService({ keyRing, clock: now }),
    /** The public results of the settled epochs, oldest first. */
    outputs: () => keyRing().outputs,
    node: nodeWithoutShares,
    report,
    peerClient,
    peerHandler: () => node.handler,
    evidence: attestation.evidenceOf,
    machines: attestation.report,
    backups: backups.facts,
  }
}

type NodeParts = Pick<EpochDeps, 'domain' | 'store' | 'report'> & {
  replicaStore: SharedStore | undefined
  peerClient: EpochDeps['peers']
  transport: ReturnType<typeof createPeerTransport>
  logger: Log
}

/** Opens the node together with its attestation, because each needs the other. */
async function openNode(
  deps: KeyDeps,
  tenant: TenantConfig | undefined,
  { domain, store, replicaStore, transport, peerClient, logger, report }: NodeParts,
  watchEpochLog: (port: EpochLogPort) => EpochLogPort,
) {
  const { config, membership, signer, pause, reader, poster, pace, now } = deps
  // The node needs `attestation` to verify peers. In turn, this operator's own evidence names the
  // node's encryption key, so `ownKey` must not be called until the node is open.
  const attestation = createAttestation(deps, domain, {
    ownKey: async () =>
      parseEncryptionKey((await node.handler.encryptionKey()) ?? new Uint8Array()),
    fetch: transport.fetchEvidence,
    warn: (message) => logger.warn({ event: 'operator-attestation' }, message),
  })

  const epochLog = watchEpochLog(createEpochLogPort({ reader, poster, pace, ...domain }))
  const checkpoints = createCheckpointPort(reader, domain, transport.fetchCheckpoint)
  const masterPublicKey = tenant ? undefined : parseHex(config.epoch.masterPublicKey ?? '', 96)
  const ports: EpochDeps = {
    domain,
    peerAttestation: attestation,
    store,
    log: epochLog,
    checkpoints: { ...checkpoints, masterPublicKey },
    membership,
    peers: peerClient,
    signer,
    clock: now,
    rng: randomBytes,
    pause,
    report,
    // The EpochLog is walked back from its head, so there is no range to narrow.
    fromBlock: 0n,
  }
  const options: EpochOptions = {
    ...epochOptions(config, tenant),
    // A getter, so that a reload takes effect.
    get exactMembers() {
      return deps.current().epoch.exactMembers
    },
  }

  const node =
    replicaStore === undefined
      ? await openEpochNode(ports, options)
      : await openReplica({ ...ports, store: replicaStore }, options)

  // Attest now, so that a misconfigured agent is reported before a peer first requests evidence.
  attestation.evidenceOf(signer.operator).catch((error: unknown) => {
    logger.warn(errorFields(error), 'no evidence of this machine')
  })
  return { node, attestation }
}

type EvidenceInput = Parameters<typeof createOperatorEvidence>[0]

/** Attests this operator, and verifies its peers' evidence, for the key of `domain`. */
function createAttestation(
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

function epochOptions({ epoch, development }: KmsConfig, tenant?: TenantConfig): EpochOptions {
  // A tenant's key has these two settings of its own.
  const { genesis, reshareSeconds } = tenant ?? epoch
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
