/** The parts of the benchmark, by the Node that runs them. @module */
import { answerRows } from './answers.ts'
import { bootRows } from './boot.ts'
import { calibrationRows } from './calibration.ts'
import { composeRows } from './compose.ts'
import { costlyRows, LIMITED } from './costly.ts'
import { cryptoRows } from './crypto.ts'
import { delegationRows } from './delegation.ts'
import { deployRows } from './deploy.ts'
import { FOUR, inDevnet, ONE } from './devnet.ts'
import { diskServerRows } from './disk-server.ts'
import { epochRows } from './epoch.ts'
import { reshareRows } from './epochs.ts'
import { evidenceRows } from './evidence.ts'
import { faultyPeerRows, TWO } from './faulty-peer.ts'
import { filterRows } from './filter.ts'
import { awsRows, fleetRows, gcpRows } from './fleet.ts'
import { generationRows } from './generations.ts'
import { guardRows } from './guard.ts'
import { helperMemoryRows } from './helper-memory.ts'
import { herdModelRows, herdRows } from './herd.ts'
import { httpsRows } from './https.ts'
import { initdataWaitRows } from './initdata-wait.ts'
import { inspectRows, OWN_CONTRACTS } from './inspect.ts'
import { logRows } from './log.ts'
import { logReaderRows } from './log-reader.ts'
import { logUnitRows } from './log-unit.ts'
import { managerRows } from './manager.ts'
import { memoryRows } from './memory.ts'
import { overloadRows } from './overload.ts'
import { podVmRows } from './podvm.ts'
import { previousBootRows, previousRows } from './previous.ts'
import { providerRows } from './providers.ts'
import { behind, floodRows, natRows } from './proxies.ts'
import type { Row } from './row.ts'
import { operatorStartRows, startRows } from './start.ts'
import { tdxRows } from './tdx.ts'
import { testingRows } from './testing.ts'
import { largeSetRows } from './thirty.ts'
import { replicaRows, threadRows } from './threads.ts'
import { volumeRows } from './volume.ts'
import { waitingRows } from './waiting.ts'

type Parts = Readonly<Record<string, () => Promise<Row[]>>>

/** These run on the Node of our images: the operator's, the manager's, the CLI's and the sidecars'. */
const IMAGE_PARTS: Parts = {
  unit: calibrationRows,
  previous: previousRows,
  'operator-start': inDevnet(FOUR, operatorStartRows),
  delegation: delegationRows,
  crypto: cryptoRows,
  generations: generationRows,
  evidence: evidenceRows,
  tdx: tdxRows,
  'herd-model': herdModelRows,
  epoch: epochRows,
  log: logRows,
  herd: inDevnet(FOUR, herdRows),
  overload: inDevnet(FOUR, overloadRows),
  answers: inDevnet(ONE, answerRows),
  threads: inDevnet(ONE, threadRows),
  memory: inDevnet(ONE, memoryRows),
  costly: inDevnet(LIMITED, costlyRows),
  'faulty-peer': inDevnet(TWO, faultyPeerRows),
  'nginx-flood': behind('nginx', floodRows),
  'nginx-nat': behind('nginx', natRows),
  'traefik-flood': behind('Traefik', floodRows),
  'traefik-nat': behind('Traefik', natRows),
  inspect: inDevnet(OWN_CONTRACTS, inspectRows),
  deploy: inDevnet(OWN_CONTRACTS, deployRows),
  compose: composeRows,
  testing: testingRows,
  fleet: fleetRows,
  aws: awsRows,
  gcp: gcpRows,
  replicas: replicaRows,
  providers: providerRows,
  reshare: reshareRows,
  manager: managerRows,
  waiting: waitingRows,
  'log-reader': logReaderRows,
  'disk-server': diskServerRows,
  podvm: podVmRows,
  https: httpsRows,
  thirty: largeSetRows,
}

/** These run on the Node that the guides put into a guest. */
export const GUEST_PARTS: Parts = {
  'previous-boot': inDevnet(FOUR, previousBootRows),
  boot: bootRows,
  guard: guardRows,
  filter: filterRows,
  start: inDevnet(FOUR, startRows),
  'helper-memory': inDevnet(FOUR, helperMemoryRows),
  'log-unit': logUnitRows,
  'initdata-wait': initdataWaitRows,
  volume: volumeRows,
}

export const PARTS: Parts = { ...IMAGE_PARTS, ...GUEST_PARTS }
