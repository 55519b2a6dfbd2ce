import { toHex } from '../../sdk/bytes.ts'
import type { Address } from '../../sdk/chain/types.ts'
import { POINT_BYTES } from '../../sdk/crypto/delegation.ts'
import { blsGroup } from '../../sdk/crypto/group.ts'
import { secp256k1Group } from '../../sdk/crypto/secp256k1.ts'
import { EigenxError, refusalAsNothing, requestInvalid } from '../../sdk/errors.ts'
import { printable } from '../../sdk/node/printable.ts'
import { print } from '../../sdk/node/terminal.ts'
import { loadKmsConfig } from '../config/load.ts'
import { readSecretFile } from '../custody/key-file.ts'
import { readOperatorKeys } from '../custody/signer.ts'
import {
  describeImport,
  importShare,
  MAX_EXPORT_CHARS,
  parseExportedShare,
} from '../epoch/import/go-export.ts'
import {
  openSplitKey,
  parseSplitKey,
  refuseDamagedSplitKey,
  type SplitKey,
} from '../epoch/import/split-key.ts'
import { usage } from '../errors.ts'
import type { MembershipDeps } from '../membership/deps.ts'
import { announceLeave, cancelLeave, epochWithoutOperator } from '../membership/membership.ts'
import { whyLeaveWaits } from '../membership/removal.ts'
import { withChain } from './with-chain.ts'

import { withStores } from './with-stores.ts'

export { backup } from './backup-actions.ts'
export { restore } from './restore-actions.ts'

const MAX_POLL_MS = 5000
const EXPORT = { what: 'the exported share', field: 'file', maxBytes: MAX_EXPORT_CHARS }

export type ConfigOption = { config: string }

export type LeaveOptions = ConfigOption & {
  hours: string
  force: boolean
  check: boolean
  takeBack: boolean
  requireReshare?: boolean
}

export async function leave(options: LeaveOptions): Promise<string> {
  const config = await loadKmsConfig(options.config)
  const { signer } = await readOperatorKeys(config.operator)
  const hours = Number(options.hours)
  if (!Number.isInteger(hours) || hours < 1) throw usage('--hours takes a positive integer.')
  const now = Math.floor(Date.now() / 1000)
  return withChain(config, async (deps) => {
    if (options.takeBack)
      return `${await cancelLeave(deps, signer, now)} operators accepted the cancellation. This operator gets a share again at a later reshare.`
    if (!options.check) {
      const { force } = options
      await checkReshares(deps, signer.operator, options)
      const accepted = await announceLeave(deps, signer, { now, holdsSeconds: hours * 3600, force })
      print(`${accepted} operators accepted the leave. Waiting for a reshare without this operator …
If this operator left or got a new encryption key within the last hour, that epoch may come up to an hour later.`)
      if (config.epoch.exactMembers?.some(({ operator }) => operator === signer.operator))
        print(
          'warning: epoch.exact_members still lists this operator. The leave waits until the members apply a list without it.',
        )
      print(await warnOfPinnedUrl(deps, signer.operator))
    }
    const deadline = Date.now() + hours * 3_600_000
    for (;;) {
      const epoch = await epochWithoutOperator(deps, signer)
      if (epoch !== undefined)
        return `Epoch ${epoch} is active without this operator. Run \`eigenx-tee kms deregister\` now, then stop it.`
      if (options.check || Date.now() >= deadline)
        throw new EigenxError(
          'KEY_NOT_READY',
          'This operator is still needed: do not deregister it.',
          {},
        )
      await new Promise((resolve) =>
        setTimeout(resolve, Math.min(config.epoch.pollMs, MAX_POLL_MS)),
      )
    }
  })
}

/** Without `--require-reshare` this only warns, because a script may add the replacement afterwards. */
async function checkReshares(
  deps: MembershipDeps,
  self: Address,
  { requireReshare }: LeaveOptions,
): Promise<void> {
  const reading = whyLeaveWaits(deps, self)
  const problem = await (requireReshare ? reading : reading.catch(refusalAsNothing()))
  if (problem === undefined) return
  const hint = 'Replace the operator instead: docs/how-to/replace-an-operator.md.'
  if (requireReshare) throw requestInvalid('leave', problem, { hint: `${hint} Nothing was sent.` })
  print(`warning: ${problem}. ${hint} "kms leave --take-back" cancels the leave.`)
}

/** The chain has only hashes of initdata, so an operator cannot list the pods that pin its URL. */
async function warnOfPinnedUrl({ membership }: MembershipDeps, self: Address): Promise<string> {
  const own = (await membership.current()).operators.find(({ address }) => address === self)
  return `warning: released pods may pin ${printable(own?.socket ?? 'this operator’s URL')} in their bootstrap_urls, and cannot start once all of those are gone. Tell the apps' owners to run "eigenx-tee release status", and keep forwarding /v2/view to a remaining operator until they have new releases.`
}

export async function importFile(file: string, configFile: string): Promise<string> {
  const text = await readSecretFile(file, EXPORT)
  const split = parseSplitKey(text)
  if (split !== undefined) return importTenantKey(split, configFile)
  refuseDamagedSplitKey(text)
  const exported = parseExportedShare(text)
  await withStores(configFile, (store) => importShare(blsGroup, store, exported))
  return describeImport(exported)
}

function importTenantKey(split: SplitKey, configFile: string): Promise<string> {
  return withStores(configFile, async (_, { operator }, tenants) => {
    const tenant = tenants.find(
      ({ domain: { delegation } }) =>
        delegation?.chainId === split.chainId && delegation.contract === split.contract,
    )
    if (tenant === undefined)
      throw usage(`operator.toml has no [[delegation]] for ${split.chainId}:${split.contract}.`)
    const imported = await openSplitKey(tenant.store, operator, split)
    await importShare(secp256k1Group, tenant.store, imported)
    return `Imported a share of the key ${toHex(imported.mpk.subarray(0, POINT_BYTES))}.
Every operator must show the same one, which the tenant's contract names. Start this operator again.`
  })
}
