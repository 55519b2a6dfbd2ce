/** Whether a pod's eigenx.toml gives it this app's key, from this network. Pure. @module */
import type { EigenxConfig } from '../../helper/config/eigenx-toml.ts'
import { PHRASES } from './labels.ts'
import { failed, type Review, reviewOf, type Verdict } from './verdict.ts'

/** What the user trusts. */
export type ExpectedIdentity = {
  /** Lower case. */
  app: string
  chainId: number
  avs: string
  operatorSetId: number
  masterPublicKey: string | undefined
}

export function findOtherIdentity(
  { appId, isStack, chain, operators }: EigenxConfig,
  expected: ExpectedIdentity,
): Verdict | undefined {
  if (isStack || appId.toLowerCase() !== expected.app)
    return failed(`gives its pods the key of another app, ${appId}`)
  const pinned = operators.masterPublicKey
  const isOtherKey = pinned !== undefined && pinned !== (expected.masterPublicKey ?? pinned)
  const isOtherSet =
    (chain?.chainId ?? expected.chainId) !== expected.chainId ||
    operators.avs !== expected.avs.toLowerCase() ||
    operators.operatorSetId !== expected.operatorSetId
  return isOtherKey || isOtherSet
    ? failed('takes its pods’ key from other operators than this network’s')
    : undefined
}

/** @param hasSecrets - One of them may be MNEMONIC, which pods use unless `mnemonic = "derived"`. */
export function reviewIdentity(
  { mnemonic, chain, operators }: EigenxConfig,
  hasSecrets: boolean,
): Review[] {
  const providers = (chain?.rpcUrls ?? []).map((url) => ['RPC provider', url] as const)
  const log = ['EpochLog', operators.epochLog ?? 'none'] as const
  return [
    mnemonic === 'imported' &&
      reviewOf(PHRASES.importedMnemonic, [['eigenx.toml', 'mnemonic = "imported"']]),
    mnemonic === undefined &&
      hasSecrets &&
      reviewOf(PHRASES.possibleMnemonic, [['eigenx.toml', 'lacks mnemonic = "derived"']]),
    operators.masterPublicKey === undefined && reviewOf(PHRASES.noMasterKey, [...providers, log]),
  ].filter((review) => review !== false)
}
