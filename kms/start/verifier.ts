/** What verifies evidence: trust anchors, collateral and its refresher, VCEKs, and worker threads. @module */
import { cloudAnchorsOf } from '../../certs/cloud-tpm/roots.ts'
import type { ChainReader } from '../../sdk/chain/reader.ts'
import type { EvidenceDeps } from '../authorize/types.ts'
import { readAnchors } from '../collateral/anchors.ts'
import { createFolders, startRefresher } from '../collateral/refresh.ts'
import { createSeenCrls } from '../collateral/seen-crls.ts'
import { startSnpService, startTdxService } from '../collateral/start.ts'
import { createVcekService } from '../collateral/vceks.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { decisionSettings } from '../config/to-policy.ts'
import { createThreads } from '../threads/threads.ts'
import type { Context } from './context.ts'
import type { MetricsListenerInput } from './metrics.ts'

export type Verifier = Pick<MetricsListenerInput, 'anchors' | 'expiries'> & {
  depsOf: (config: KmsConfig) => EvidenceDeps
  /** The worker threads of the current configuration. */
  threads: () => ReturnType<typeof createThreads>
  /** Replaces threads and refresher, and reads the collateral folders again. */
  reload: (config: KmsConfig) => void
}

/** @throws EigenxError CONFIG_INVALID */
export async function startVerifier(context: Context, reader: ChainReader): Promise<Verifier> {
  const { config, log, metrics, now, cleanup } = context
  const anchors = await readAnchors(config.development)
  await createFolders(config)

  // Each revocation list that this thread sees goes to the workers. A reload replaces `threads`.
  const seen = createSeenCrls((list) => threads.broadcastCrls(list))
  const threadsOf = (config: KmsConfig) => createThreads({ config, reader, seen, log, now })
  let threads = threadsOf(config)
  cleanup.add(() => threads.close())

  const snp = await startSnpService({ config, anchors, log, now, seen })
  cleanup.add(() => snp.stop())
  const tdx = await startTdxService({ config, anchors, log, now, seen })
  cleanup.add(() => tdx?.stop())

  const reloadFolders = () => Promise.all([snp.refresh(), tdx?.refresh(), threads.refresh()])
  const refresherOf = (config: KmsConfig) =>
    startRefresher({
      config,
      anchors,
      log,
      now,
      onUpdated: ({ vendor, result }) => metrics?.collateralUpdated(vendor, result),
      onWritten: reloadFolders,
    })
  let refresher = refresherOf(config)
  cleanup.add(() => refresher?.stop())

  const vceks = createVcekService({
    config: context.current,
    anchors: anchors.snp,
    log,
    now,
    onFetched: (result) => metrics?.collateralUpdated('amd', result),
  })
  cleanup.add(vceks.stop)

  return {
    anchors: { snp: anchors.snp, tdx: tdx?.deps.anchors },
    expiries: () => [...snp.expiries(), ...(tdx?.expiries() ?? [])],
    depsOf: (config) => ({
      settings: decisionSettings(config),
      anchors: anchors.snp,
      findVcek: vceks.find,
      ...cloudAnchorsOf(anchors),
      revocation: snp.deps,
      ...(tdx === undefined ? {} : { tdx: tdx.deps }),
    }),
    threads: () => threads,
    reload: (config) => {
      threads.retire()
      threads = threadsOf(config)
      void refresher?.stop()
      refresher = refresherOf(config)
      void reloadFolders()
    },
  }
}
