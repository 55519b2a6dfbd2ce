/** `kms restore` and `kms recover`. Loaded only when one of them runs. @module */
import { randomBytes } from '@noble/hashes/utils.js'
import { mayLackHistory } from '../../sdk/chain/pruned.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { EigenxError, isEigenxError, refusalAsNothing } from '../../sdk/errors.ts'
import type { CertifiedOutput, Domain } from '../../sdk/protocol/types.ts'
import {
  createHistoryProbe,
  describeGap,
  type HistoryGap,
  rethrowUnlessPruned,
  USE_ARCHIVE,
} from '../chain/history.ts'
import { loadKmsConfig } from '../config/load.ts'
import type { KmsConfig } from '../config/operator-toml.ts'
import { readLatestOutputs } from '../custody/latest-output.ts'
import { prepareRecovery, usableShares } from '../custody/recover.ts'
import {
  type DomainStore,
  type Entropy,
  isInUse,
  mergeSaved,
  restoreStores,
  type SavedKey,
} from '../custody/restore.ts'
import { readOperatorKeys } from '../custody/signer.ts'
import { isMemberOf } from '../epoch/recovery/plan.ts'
import { usage } from '../errors.ts'
import { countHolders } from '../membership/holders.ts'
import { readMembers } from '../membership/registration.ts'
import { findWrongSigningKey, USE_REGISTERED_KEY } from '../membership/signing-key.ts'
import { type OpenOptions, readBackups, readOpeningKey } from './backup-input.ts'
import { followWithProgress } from './replay-progress.ts'
import { withChain } from './with-chain.ts'
import { withStores } from './with-stores.ts'

export type RestoreOptions = OpenOptions & {
  config: string
  from: string
  requireVerified?: boolean
}
export type RecoverOptions = OpenOptions & {
  config: string
  from: string[]
  epoch?: string
  force?: boolean
}

/** The latest final output of a key, how many other members hold their share, and whether the registry has this operator. */
type KeyState = { latest: CertifiedOutput; holders: number; isRegistered: boolean }
/**
 * What the EpochLog says of a key. A `gap` is history that the RPC providers have pruned. With one,
 * an operator that has lost its store can neither replay the log nor get a checkpoint.
 */
type Reading =
  | { kind: 'no-key'; gap?: undefined }
  | { kind: 'unreadable'; gap: HistoryGap }
  | ({ kind: 'found'; gap?: HistoryGap } & KeyState)
type Outcome = { ok: boolean; text: string }

const entropy = (): Entropy => ({ rng: randomBytes, nowSeconds: Math.floor(Date.now() / 1000) })

/** @throws EigenxError KEY_NOT_READY if the restored store is not enough to get a share */
export async function restore(options: RestoreOptions): Promise<string> {
  const config = await loadKmsConfig(options.config)
  const openingKey = await readOpeningKey(options)
  return withStores(options.config, async (store, { operator, domain }, tenants) => {
    const stores = [{ store, domain }, ...tenants]
    const { saved, skipped } = await readBackups([options.from], openingKey, operator, stores)
    await restoreStores(stores, saved, openingKey.how === 'identities' ? entropy() : undefined)
    return forEachKey(config, stores, skipped, async (target, keyIndex) => {
      const own = mergeSaved(target.domain, saved)
      if (!saved.some((found) => found.domain === target.domain))
        return { ok: keyIndex > 0, text: 'Not restored: the backup has nothing of this key.' }
      const epochs = describeEpochs(own.shares.map(({ output }) => output.epoch))
      const restored = `Restored the encryption keys${own.imported ? ', the imported share' : ''} and the shares of ${epochs}.`
      try {
        const state = await readKeyState(config, keyIndex, own)
        if (state.gap !== undefined)
          return {
            ok: false,
            text: `WILL NOT SERVE: ${explainGap(state.gap)} Then start the operator, and run \`kms doctor\`. ${restored} Do not restore again.`,
          }
        if (state.kind === 'found' && !state.isRegistered)
          return {
            // An operator that never had a share may restore its keys first, and register later.
            ok: own.shares.length === 0 && options.requireVerified !== true,
            text: `WILL NOT SERVE: ${explainUnregistered(operator, state)} ${restored}`,
          }
        const { ok, text } = assessRestore(
          operator,
          own,
          state.kind === 'found' ? state : undefined,
        )
        return { ok, text: `${restored} ${text}` }
      } catch (error) {
        if (!isEigenxError(error)) throw error
        return {
          ok: options.requireVerified !== true,
          text: `NOT VERIFIED, because the EpochLog cannot be read (${error.code}: ${error.shortMessage}). The operator serves only once it can: check chain.rpc_urls, which needs archive providers if too few peers hold a share. ${restored} They may be out of date. Start the operator and run \`kms doctor\`.`,
        }
      }
    })
  })
}

const explainGap = (gap: HistoryGap): string =>
  `${describeGap(gap)}. A restored operator must replay the log while too few peers hold a share. ${USE_ARCHIVE}`

function explainUnregistered(operator: Address, { latest: { output } }: KeyState): string {
  const until = isMemberOf(output, operator)
    ? ` It is still a member of epoch ${output.epoch}, so start it only if the others need its share until they have reshared.`
    : ''
  return `This operator is not in the operator set: it was removed, has left, or never registered. It gets no new share until it joins (docs/how-to/join-and-leave.md).${until}`
}

function assessRestore(operator: Address, saved: SavedKey, state: KeyState | undefined): Outcome {
  if (state === undefined)
    return saved.shares.length === 0
      ? { ok: true, text: 'The epoch log has no key yet. Start the operator.' }
      : { ok: false, text: 'The epoch log does not have this key: check [chain] and [contracts].' }
  const { latest, holders } = state
  const { epoch, threshold } = latest.output
  const others = `${holders} other members report a share, and the key needs ${threshold}.`
  if (saved.shares.some(({ hash }) => hash === latest.hash))
    return {
      ok: true,
      text: `Epoch ${epoch} is the latest final one. ${others} Start the operator, then run \`kms doctor\`.`,
    }
  const stale = `The backup has no share of the latest epoch, ${epoch}. ${others}`
  if (holders >= threshold)
    return { ok: true, text: `${stale} Start the operator: it gets a share from them.` }
  const remedy = isMemberOf(latest.output, operator)
    ? recoveryAdvice(saved, latest)
    : 'This operator is not a member.'
  return {
    ok: false,
    text: `${stale} The key is NOT available. Start the operator: it may still decrypt its share from a peer's dealings. ${remedy}`,
  }
}

function recoveryAdvice({ shares }: SavedKey, { output: latest }: CertifiedOutput): string {
  try {
    usableShares(shares, { latest })
    return `If \`kms doctor\` still counts too few shares, at least ${latest.threshold} members must run \`kms recover\` with backups of a common epoch.`
  } catch (error) {
    if (!isEigenxError(error)) throw error
    return `Recovery needs other backups. ${error.shortMessage}`
  }
}

/**
 * A *recovery* rebuilds a key that too few members hold, from their backed-up shares of one epoch.
 * This command stores this operator's offer of such shares, which it makes once it is started.
 * @throws EigenxError KEY_NOT_READY if a key needs recovery and nothing could be offered
 */
export async function recover(options: RecoverOptions): Promise<string> {
  if (options.epoch !== undefined && !/^\d{1,10}$/.test(options.epoch))
    throw usage('--epoch takes a whole number.')
  const epoch = options.epoch === undefined ? undefined : Number(options.epoch)
  const config = await loadKmsConfig(options.config)
  const openingKey = await readOpeningKey(options)

  return withStores(options.config, async (store, { operator, domain }, tenants) => {
    const stores = [{ store, domain }, ...tenants]
    const { saved, skipped } = await readBackups(options.from, openingKey, operator, stores)
    const request = { operator, saved, epoch, isForced: options.force === true }
    return forEachKey(config, stores, skipped, (target, keyIndex) =>
      recoverKey(config, target, keyIndex, request),
    )
  })
}

type RecoveryRequest = {
  operator: Address
  saved: SavedKey[]
  epoch: number | undefined
  isForced: boolean
}

/**
 * Offers the backed-up shares of one key for a recovery, unless enough members still hold theirs.
 * @param keyIndex - 0 for the master key, then the `[[delegation]]` sections.
 */
async function recoverKey(
  config: KmsConfig,
  { store, domain }: DomainStore,
  keyIndex: number,
  { operator, saved, epoch, isForced }: RecoveryRequest,
): Promise<Outcome> {
  const backup = mergeSaved(domain, saved)
  const state = await readKeyState(config, keyIndex, backup)
  const isTenant = keyIndex > 0
  if (state.kind === 'no-key')
    return {
      // A tenant's key may not have been generated yet.
      ok: isTenant && backup.shares.length === 0,
      text: 'The epoch log has no key to recover. Use `kms restore`.',
    }
  if (state.kind === 'unreadable')
    return {
      ok: false,
      text: `NOT REQUESTED: ${explainGap(state.gap)} Then repeat this command.`,
    }

  const latest = state.latest.output
  const isKeyAvailable = state.holders >= latest.threshold
  if (isKeyAvailable && !isForced) {
    if (!state.isRegistered)
      return { ok: false, text: `WILL NOT SERVE: ${explainUnregistered(operator, state)}` }
    // An empty store gets what `kms restore` would write.
    if (!(await isInUse(store))) await restoreStores([{ store, domain }], saved, entropy())
    return {
      ok: true,
      text: `No recovery is needed: ${state.holders} other members report a share. Start the operator.`,
    }
  }

  const { writes, epochs } = await prepareRecovery(store, {
    ...entropy(),
    operator,
    saved: backup,
    latest,
    epoch,
  })
  await store.commit(writes)

  const warning = state.gap ? `WARNING: ${explainGap(state.gap)} ` : ''
  return {
    ok: true,
    text: `${warning}Recovery requested after epoch ${latest.epoch}, offering ${describeEpochs(epochs)}. The key is not back yet: at least ${latest.threshold} members must offer a common epoch. Start the operator and follow \`kms status\`.`,
  }
}

/**
 * Runs `work` for the master key and each tenant's key. One key's failure does not stop the others.
 * @returns A report with a line per key. After a failure, it is thrown as KEY_NOT_READY instead.
 */
async function forEachKey(
  config: KmsConfig,
  stores: readonly DomainStore[],
  warnings: readonly string[],
  work: (target: DomainStore, keyIndex: number) => Promise<Outcome>,
): Promise<string> {
  const lines = [...warnings]
  let isOk = true
  for (const [keyIndex, target] of stores.entries()) {
    const { ok, text } = await work(target, keyIndex).catch((error: unknown): Outcome => {
      if (!isEigenxError(error)) throw error
      return { ok: false, text: `${error.shortMessage} ${error.hint ?? ''}`.trim() }
    })
    isOk &&= ok
    lines.push(`${labelOf(target.domain)}: ${text}`)
  }

  const signingProblem = await checkSigningKey(config).catch(refusalAsNothing())
  if (signingProblem !== undefined) {
    isOk = false
    lines.push(`NOT HEALTHY: ${signingProblem}. ${USE_REGISTERED_KEY}`)
  }

  if (isOk) return lines.join('\n')
  throw new EigenxError(
    'KEY_NOT_READY',
    lines.join('\n'),
    {},
    { hint: 'See docs/how-to/back-up-and-restore.md.' },
  )
}

/** @throws EigenxError if the key or the chain cannot be read. A rehearsal needs neither. */
async function checkSigningKey(config: KmsConfig): Promise<string | undefined> {
  const { signingKey } = await readOperatorKeys(config.operator)
  const set = await withChain(config, ({ membership }) => membership.current())
  return findWrongSigningKey(set, { address: config.operator.address, signingKey })
}

/** @param keyIndex - 0 for the master key, then the `[[delegation]]` sections. */
function readKeyState(config: KmsConfig, keyIndex: number, { shares }: SavedKey): Promise<Reading> {
  return withChain<Reading>(config, async (deps) => {
    const tenantDeps = keyIndex > 0 ? deps.tenants?.[keyIndex - 1] : undefined
    const keyDeps = tenantDeps ?? deps
    const operatorSet = await deps.membership.current()
    const savedOutput = shares.at(-1)?.output
    const input = {
      ...deps,
      domain: keyDeps.domain,
      operatorSet,
      memory: {},
      masterPublicKey: savedOutput?.mpk,
    }
    const report = (line: string) => process.stderr.write(`${labelOf(keyDeps.domain)}: ${line}\n`)
    const probeHistory = createHistoryProbe(deps.reader, config.contracts, keyDeps.domain)

    let outputs: readonly CertifiedOutput[]
    try {
      // The log's end usually suffices. Otherwise follow the log: even if its events are pruned, a
      // checkpoint may still give the latest output.
      const lastTwo =
        savedOutput &&
        (await readLatestOutputs({ ...input, saved: savedOutput }).catch(rethrowUnlessPruned))
      outputs = lastTwo ?? (await followWithProgress(input, report)).log.winners
    } catch (error) {
      if (!mayLackHistory(error)) throw error
      const history = await probeHistory()
      if (history === 'complete') throw error
      return { kind: 'unreadable', gap: history }
    }
    const latest = outputs.at(-1)
    if (latest === undefined) return { kind: 'no-key' }

    // Until the latest output activates and can no longer be vetoed, an earlier one is in use.
    const { timestamp } = operatorSet.block
    const active =
      outputs.findLast(
        ({ output }) => output.activateAt <= timestamp && output.vetoBy < timestamp,
      ) ?? latest
    const others = latest.output.members
      .map(({ address }) => address)
      .filter((address) => address !== config.operator.address)
    const holders = await countHolders(keyDeps, others, active.output.epoch)
    // Pruned history matters only if too few peers are left to serve a checkpoint.
    const history = holders < active.output.threshold ? await probeHistory() : 'complete'

    // The newest block: a removal that is not final yet will be.
    const registered = await readMembers(deps, await deps.reader.latestBlock())
    const state = { latest, holders, isRegistered: registered.includes(config.operator.address) }
    if (history === 'complete') return { kind: 'found', ...state }
    return { kind: 'found', ...state, gap: history }
  })
}

function labelOf({ delegation }: Domain): string {
  return delegation === undefined
    ? 'Master key'
    : `Delegation key ${delegation.chainId}:${delegation.contract}`
}

function describeEpochs(epochs: readonly number[]): string {
  if (epochs.length === 0) return 'no epoch'
  return epochs.length <= 8
    ? `epoch ${epochs.join(', ')}`
    : `${epochs.length} epochs from ${epochs[0]} to ${epochs.at(-1)}`
}
