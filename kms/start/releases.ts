/** The release store, and the two loops that fill it. @module */
import { setTimeout as sleep } from 'node:timers/promises'
import { createReleaseKeeper, type ReleaseKeeper } from '../releases/keeper.ts'
import { copyFromPeers } from '../releases/peers.ts'
import { openReleaseStore } from '../releases/store.ts'
import { watchReleases } from '../releases/watch.ts'
import type { Store } from '../store/store.ts'
import { errorFields } from '../telemetry/log.ts'
import type { Chain } from './chain.ts'
import type { Context } from './context.ts'

/** Polls between two steps of a loop. A step with nothing to do makes no request. */
const STEP_POLLS = 2
/** Polls between two visits of a peer: ten minutes by default. */
const VISIT_POLLS = 100

/** @throws EigenxError STORE_CORRUPT, STORE_UNAVAILABLE */
export async function startReleases(
  { config, current, log, now, cleanup }: Context,
  { reader, membership }: Chain,
  store: Store,
): Promise<ReleaseKeeper> {
  const keeper = createReleaseKeeper({
    reader,
    appController: config.contracts.appController,
    store: await openReleaseStore(store),
    peers: async () =>
      (membership.lastRead() ?? (await membership.current())).operators
        .filter(({ address, socket }) => socket !== '' && address !== config.operator.address)
        .map(({ socket }) => socket),
    isAllowed: (app) => {
      const { allowedApps } = current().policy
      return allowedApps?.some((one) => one.toLowerCase() === app) ?? true
    },
    log,
  })
  const { pollMs } = config.epoch
  const stopping = new AbortController()
  const { signal } = stopping
  cleanup.add(() => stopping.abort())
  // The epoch protocol reads the final block and the set anyway, and reports a failing chain.
  const repeat = async (step: (final: bigint) => Promise<void>): Promise<void> => {
    while (!signal.aborted) {
      const final = membership.lastRead()?.block.number
      if (final !== undefined)
        await step(final).catch((error: unknown) =>
          log.debug(errorFields(error), 'releases cannot be stored now'),
        )
      await sleep(STEP_POLLS * pollMs, undefined, { signal }).catch(() => undefined)
    }
  }
  void repeat(watchReleases(keeper))
  void repeat(copyFromPeers(keeper, { intervalMs: VISIT_POLLS * pollMs, now, signal }))
  return keeper
}
