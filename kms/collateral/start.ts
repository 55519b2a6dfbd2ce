/**
 * Starts the services that supply verification with collateral: AMD's CRLs for SEV-SNP, and Intel's
 * roots, DCAP collateral and CRLs for TDX. Each polls its folder in the background.
 * @module
 */

import { AMD_ANCHORS, type SnpTrustAnchors } from '../../certs/amd/anchors.ts'
import { INTEL_ANCHORS, type TdxTrustAnchors } from '../../certs/intel/anchors.ts'
import { AMD_CERTIFICATES } from '../../certs/roots/amd.ts'
import { INTEL_ROOTS } from '../../certs/roots/intel.ts'
import type { SnpRevocation, TdxTrust } from '../../certs/verify.ts'
import { PLATFORM_ROWS } from '../../sdk/wire/platforms.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { Log } from '../telemetry/log.ts'
import type { Expiry } from '../telemetry/report.ts'
import type { Anchors } from './anchors.ts'
import { openCollateralFolder } from './folder.ts'
import { createSeenCrls, type SeenCrls } from './seen-crls.ts'
import { openSnpCrlFolder } from './snp-crls.ts'
import type { OnPoll, Watch } from './watch.ts'

const TDX_METHODS: ReadonlySet<string> = new Set(
  PLATFORM_ROWS.filter(({ processor }) => processor === 'tdx').map(({ method }) => method),
)

/** @template T - What verification needs from the service. */
export type CollateralService<T> = Watch & {
  deps: T
  /** Of the vendors' roots (not of test roots), and of the collateral in use. */
  expiries: () => readonly Expiry[]
}

export type CollateralInput = {
  config: Pick<KmsConfig, 'attestation'>
  anchors: Anchors
  log: Log
  /** Unix milliseconds. */
  now: () => number
  /** Shared with other threads. @default one of its own */
  seen?: SeenCrls
}

const logPolls =
  (log: Log, counted: 'lists' | 'bundles', message: string): OnPoll =>
  (files, refused) =>
    log[refused.length === 0 ? 'debug' : 'warn'](
      { event: 'collateral', [counted]: files, refused },
      message,
    )

/** @throws EigenxError CONFIG_INVALID */
export async function startSnpService(
  input: CollateralInput,
): Promise<CollateralService<SnpRevocation>> {
  const { config, log, now, seen = createSeenCrls() } = input
  const anchors = input.anchors.snp
  const { crlDir, crlRefreshSeconds } = config.attestation
  const memory = seen.snp
  const folder =
    crlDir === undefined
      ? undefined
      : await openSnpCrlFolder({
          path: crlDir,
          anchors,
          memory,
          refreshMs: 1000 * crlRefreshSeconds,
          now,
          onPoll: logPolls(log, 'lists', 'revocation lists of AMD'),
        })
  const lists = () => folder?.lists() ?? []
  const roots = amdRoots(anchors)
  return {
    deps: { lists, memory },
    expiries: () => [
      ...roots,
      ...lists().map(({ product, kind, crl }) => ({
        kind: 'amd-crl',
        name: `${product} ${kind.toLowerCase()}`,
        expiresAt: crl.nextUpdate,
      })),
    ],
    refresh: async () => folder?.refresh(),
    stop: async () => folder?.stop(),
  }
}

/**
 * @returns `undefined` if no TDX method is enabled.
 * @throws EigenxError CONFIG_INVALID
 */
export async function startTdxService(
  input: CollateralInput,
): Promise<CollateralService<TdxTrust> | undefined> {
  const { attestation } = input.config
  if (!attestation.methods.some((method) => TDX_METHODS.has(method))) return undefined
  const { collateralDir, collateralRefreshSeconds } = attestation.tdx
  const anchors = input.anchors.tdx
  const { tdx: crls } = input.seen ?? createSeenCrls()
  const folder =
    collateralDir === undefined
      ? undefined
      : await openCollateralFolder({
          path: collateralDir,
          anchors,
          crls,
          refreshMs: 1000 * collateralRefreshSeconds,
          now: input.now,
          onPoll: logPolls(input.log, 'bundles', 'collateral of TDX platforms'),
        })
  return {
    deps: {
      anchors,
      sources: {
        crls,
        ...(folder === undefined
          ? {}
          : {
              findCollateral: folder.find,
              leastEvaluationNumber: folder.leastEvaluationNumber,
            }),
      },
    },
    expiries: () => [
      ...intelRoots(anchors),
      ...(folder?.expiries() ?? []).map(({ fmspc, expiresAt }) => ({
        kind: 'tdx-collateral',
        name: fmspc,
        expiresAt,
      })),
    ],
    refresh: async () => folder?.refresh(),
    stop: async () => folder?.stop(),
  }
}

function intelRoots(anchors: TdxTrustAnchors): Expiry[] {
  if (anchors !== INTEL_ANCHORS) return []
  return INTEL_ROOTS.map(({ sha256, notAfter }) => ({
    kind: 'intel',
    name: `root ${sha256.slice(0, 16)}`,
    expiresAt: Math.floor(Date.parse(notAfter) / 1000),
  }))
}

function amdRoots(anchors: SnpTrustAnchors): readonly Expiry[] {
  if (anchors !== AMD_ANCHORS) return []
  return Object.entries(AMD_CERTIFICATES).flatMap(([product, authority]) =>
    Object.entries(authority).map(([role, { notAfter }]) => ({
      kind: 'amd',
      name: `${product} ${role}`,
      expiresAt: Math.floor(Date.parse(notAfter) / 1000),
    })),
  )
}
