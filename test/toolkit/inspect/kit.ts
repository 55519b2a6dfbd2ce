/** Releases and chain facts for inspections without a chain. @module */
import { expect } from 'vitest'
import { encodeInitdata, parseInitdata } from '../../../policy/initdata/parse.ts'
import { prepareRelease } from '../../../policy/prepare/prepare.ts'
import type { Initdata } from '../../../policy/types.ts'
import { bytesToHex, utf8ToBytes } from '../../../sdk/bytes.ts'
import { EMPTY_POLICY } from '../../../sdk/chain/release-event.ts'
import { hashEnvironment } from '../../../sdk/crypto/environment-claim.ts'
import { encodePublicEnv } from '../../../sdk/wire/secrets.ts'
import type { Trust } from '../../../toolkit/assessment/release.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import type { AppFacts, SetFacts } from '../../../toolkit/inspect/chain-rows.ts'
import { assessReleases, type Workload } from '../../../toolkit/inspect/releases.ts'
import { APP_ID } from '../../helper/kit.ts'
import { configOf, podOf } from '../release/kit.ts'

export type Env = Record<string, string>

export const digestOf = (version: number) => `sha256:${String(version).padStart(64, '0')}`

export function initdataOf(version: number, podYaml = podOf(version), options = {}): Initdata {
  const files = { 'eigenx.toml': configOf(APP_ID) }
  return parseInitdata(utf8ToBytes(prepareRelease({ podYaml, files, ...options }).initdataToml))
}

/** The publicEnv of a release that passes; a change to `undefined` removes an entry. */
export function envOf(initdata: Initdata, changes: Record<string, string | undefined> = {}): Env {
  const env = {
    EIGENX_TEE_INITDATA_SHA384: bytesToHex(initdata.sha384),
    EIGENX_TEE_METHODS: 'eigenx-snp',
    EIGENX_TEE_MIN_BINDING: 'launch',
    [DISCLOSURE]: encodeInitdata(initdata.toml),
    ...changes,
  }
  return JSON.parse(JSON.stringify(env))
}

/** What a pod of that release attests. */
export const claimOf = (env: Env): string =>
  hashEnvironment({ encryptedEnv: '', publicEnv: encodePublicEnv(env) })

/** The last release is the current one. */
export function appOf(
  history: readonly (Env | 'missing')[],
  {
    pending,
    given,
    trust,
    encryptedEnv = '',
  }: { pending?: Env; encryptedEnv?: string; given?: Workload[]; trust?: Trust } = {},
): AppFacts {
  const published = [...history, ...(pending ? [pending] : [])].map((publicEnv, index) => {
    const id = BigInt(index)
    const block = { number: id + 1n, hash: '0x00', timestamp: 1_800_000_000 + index } as const
    const fields = { app: APP_ID, logIndex: 0, abi: 'v1.5', encryptedEnv } as const
    const image = { registry: 'registry.example.com/app', imageDigest: digestOf(index) }
    const release =
      publicEnv === 'missing'
        ? publicEnv
        : { ...fields, ...image, block, rmsReleaseId: id, publicEnv, containerPolicy: EMPTY_POLICY }
    return { id, block, wasCurrent: index < history.length, release }
  })
  const releases = assessReleases(published, given, trust)
  const wait = { state: 'waiting', readyAt: 1_800_172_800, expiresAt: 1_801_382_400 } as const
  return {
    owner: `0x${'0e'.repeat(20)}`,
    status: 'STARTED',
    timelock: {
      version: 2,
      delaySeconds: 172_800,
      pendingOwner: undefined,
      transfer: undefined,
      pending: pending && wait,
    },
    isOwnRegistry: true,
    releases,
    completeness: 'complete',
    current: releases[history.length - 1],
    pending: releases[history.length],
    served: releases.slice(history.length - 1, history.length),
    unavailable: undefined,
  }
}

/** Four operators with a threshold of three. */
export const setOf = (enforcing = 4): SetFacts => ({
  members: [0, 1, 2, 3].map((index) => ({
    address: `0x${String(index).repeat(40)}`,
    url: `https://kms${index}.example`,
    isNewcomer: false,
    enforcesPins: index < enforcing,
  })),
  epoch: { number: 1, threshold: 3, masterPublicKey: 'aa' },
  failure: undefined,
  pinnedKey: 'aa',
  registrar: undefined,
})

export const says = (result: string, reason: string | RegExp) => ({
  result,
  reason:
    typeof reason === 'string' ? expect.stringContaining(reason) : expect.stringMatching(reason),
})
