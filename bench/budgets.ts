/**
 * Every budget of the benchmark, with the user's need that it stands for. A figure without such a need
 * has no budget. The parts `previous` and `previous-boot` detect a version that became slower.
 * @module
 */
import { CDH_WAIT_MS } from '../helper/identity/cache.ts'

/** `limit` is the largest value that passes, in the unit of its row. */
export type Budget = { limit: number; need: string }

const atMost = (limit: number, need: string): Budget => ({ limit, need })

export const BUDGETS = {
  unitErrorPercent: atMost(10, 'A figure can be repeated'),
  timesPrevious: atMost(1.15, 'An upgrade needs no larger machine'),

  // A pod's start
  bootRpcCalls: atMost(0, 'A pod needs no RPC provider'),
  bootRpcCallsWithProvider: atMost(8, 'A boot stays below a rate limit of ten calls a second'),
  bootRoundTrips: atMost(4, 'Distant operators hardly delay a pod'),
  bootRoundTripsWithProvider: atMost(12, 'A distant provider adds at most a second'),
  bootTimesDayOne: atMost(1.2, 'Pods start as quickly in an old network'),
  bootTimesSmallSet: atMost(2, 'The largest set at most doubles a pod’s wait'),
  initdataWaitMs: atMost(0, 'A Kata pod starts without an idle wait'),
  byzantineRecombineUnits: atMost(1000, 'Faulty operators delay a pod by about a second at most'),
  lastKeySeconds: atMost(CDH_WAIT_MS / 1000, 'Every pod has its secrets before the CDH gives up'),
  latePods: atMost(0, 'Every pod has its secrets before the CDH gives up'),
  herdTimesIdeal: atMost(2, 'Retries do not prolong a cluster’s restart much'),

  // The guest
  helperPeakMib: atMost(80, 'The helper needs no larger guest'),
  helperRestMib: atMost(25, 'The guest’s memory is left to the app'),
  guardKeptMib: atMost(15, 'The guest’s memory is left to the app'),
  filterProcesses: atMost(0, 'The guest’s memory is left to the app'),
  logUnitMib: atMost(30, 'Encrypted logs need no larger guest'),
  guardAddedMs: atMost(150, 'A container starts without a noticeable delay'),
  filterAddedMs: atMost(100, 'A pod starts without a noticeable delay'),
  socketMs: atMost(3, 'An app can call the helper in each of its requests'),
  sidecarMib: atMost(192, 'HTTPS needs no larger guest'),
  sidecarTimesCaddy: atMost(2, 'An app needs no proxy of its own for speed'),

  // Volumes
  volumeReadySeconds: atMost(30, 'A new or grown volume delays a pod by half a minute at most'),
  volumeOpenSeconds: atMost(2, 'A volume hardly delays a restart'),
  volumeTimesLuks: atMost(1.11, 'A database keeps nine tenths of its speed on LUKS2'),
  servedCommitTimesLocal: atMost(3, 'A busy database needs no larger podVM'),
  servedStreamTimesLocal: atMost(1.3, 'A backup needs no larger podVM'),
  servedStallSeconds: atMost(30, 'An app’s requests outlast a disk server’s restart'),
  diskServerMib: atMost(100, 'A disk server fits its pod’s request of 128 MiB'),

  // Operators
  grantUnits: atMost(7, 'A move from eigenx-kms-go needs no more cores'),
  operatorMib: atMost(256, 'An operator fits the Helm chart’s request'),
  heapGrowthMib: atMost(2, 'An operator needs no periodic restart'),
  anonymousRequestMib: atMost(32, 'A stranger cannot exhaust an operator’s memory'),
  floodTimesIdle: atMost(2, 'Honest pods get their keys during a flood'),
  bystanderAddedMs: atMost(5, 'A cluster’s burst delays other pods by one grant at most'),
  faultyPeerTimesIdle: atMost(1.5, 'A faulty member does not slow the others’ grants'),
  faultyProviderPercent: atMost(10, 'A faulty RPC provider does not slow grants'),
  overloadLostPercent: atMost(10, 'An overloaded operator keeps its throughput'),
  floodLostPercent: atMost(40, 'A flooded operator keeps most of its throughput'),
  idleRpcCalls: atMost(15_000, 'A small RPC plan is enough'),
  joinRpcCalls: atMost(500, 'Joining takes a minute at ten calls a second'),
  recoverRpcCalls: atMost(2000, 'A recovery takes minutes at ten calls a second'),

  // Epochs
  reshareCpuPercent: atMost(5, 'Reshares leave the core to grants'),
  tenantResharePercent: atMost(25, 'A tenant’s key needs no larger machine'),
  transactionsPerEpoch: atMost(1, 'A reshare’s gas is paid once'),
  smallReshareSeconds: atMost(2, 'A small set has a margin to G12’s three seconds'),
  busyReshareSeconds: atMost(10, 'A busy set posts its reshare within one Ethereum block'),
  largeEpochSeconds: atMost(300, 'A set of 30 can be rehearsed on one machine'),

  // Delegation
  failedReads: atMost(0, 'Readers notice no routine event'),
  unansweredReads: atMost(0, 'A refused reader learns when to retry'),
  managerMib: atMost(256, 'A flood cannot exhaust the manager’s memory'),

  // A developer's machine
  composeSeconds: atMost(1, 'A large Compose file hardly delays `deploy`'),
  deployAddedSeconds: atMost(10, '`deploy` waits mostly for the chain and the pod'),
  deployReactionSeconds: atMost(3, '`deploy` continues as soon as it can'),
  inspectSeconds: atMost(3, 'A user can verify an app before each use'),
  testHelperSeconds: atMost(1, 'Each unit test can start a helper'),
  simulatorSeconds: atMost(10, 'Each test file can start a simulator'),
  logLineUnits: atMost(0.5, '`logs` keeps up with a thousand lines a second'),
  logsMib: atMost(128, '`logs` reads a large export in a small container'),
  podVmSeconds: atMost(60, 'A podVM is rebuilt within a minute'),
  podVmMib: atMost(512, 'A small CI runner can build a podVM'),
} as const
