/**
 * When an operator may register and deregister.
 *
 * Clients derive the threshold from the number of registered operators, whether or not these hold
 * shares. So an operator may register only when its peers can deal to it, and may deregister only
 * after a reshare has excluded it.
 * @module
 */
import { lowerHex } from '../../sdk/bytes.ts'
import type { Address, OperatorInfo } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { type EigenxError, refusalAsNothing, requestInvalid } from '../../sdk/errors.ts'
import { fetchOwnKeyRecord } from '../custody/owner.ts'
import type { OperatorKeys } from '../custody/signer.ts'
import type { PeerPort } from '../epoch/ports.ts'
import type { MembershipDeps } from './deps.ts'
import { keyName, surveyHolders } from './holders.ts'
import { epochWithoutOperator } from './membership.ts'
import type { RegistrationDeps } from './registration.ts'
import { riskToReshare } from './removal.ts'

export type OrderDeps = MembershipDeps &
  RegistrationDeps & { peers: Pick<PeerPort, 'fetchEncryptionKey'> }

/**
 * The URL must reach this operator's running process, because peers fetch its encryption key there.
 * @throws EigenxError REQUEST_INVALID
 */
export async function requireRunning(
  deps: OrderDeps,
  { signer, signingKey }: OperatorKeys,
  socket: string,
): Promise<void> {
  if (!(await fetchOwnKeyRecord(deps, { address: signer.operator, socket, signingKey })))
    throw refuse(
      'register',
      `its process does not respond at ${socket}, so it could not receive a share`,
      'Start it with `eigenx-tee kms serve` first, and let that URL lead to it.',
    )
}

/**
 * One more registered operator can raise the clients' threshold above the number of shares that
 * exist until the next epoch.
 * @param registered - The operators registered so far, in lower case.
 * @param joining - With its address in lower case. If it was removed, it may still hold a share.
 * @throws EigenxError REQUEST_INVALID, OPERATORS_DISAGREE
 */
export async function requireEnoughSharesToJoin(
  deps: MembershipDeps,
  registered: readonly Address[],
  joining?: OperatorInfo,
): Promise<void> {
  if (registered.length === 0) return
  // The set at the final block is empty or has a member without a key, so it serves no clients.
  const set = await deps.membership.current().catch(refusalAsNothing('OPERATOR_SET_INVALID'))
  if (set === undefined) return
  const needed = thresholdOf(registered.length + 1)
  const self = joining === undefined ? [] : [joining.address]
  const others = set.operators.filter(({ address }) => !self.includes(lowerHex(address)))
  const operators = joining === undefined ? others : [...others, joining]
  // Without an active output the list is empty: no client is served yet.
  for (const key of (await surveyHolders(deps, { ...set, operators })).keys) {
    const { domain, active, reports } = key
    const holders = active.holders.filter((one) => [...registered, ...self].includes(one)).length
    // Clients of a delegation key read its threshold from the log, so only its reshare is at stake.
    // The joining operator helps with that if it follows the key.
    const helping = self.filter(
      (one) => domain.delegation !== undefined && reports.has(one) && !active.holders.includes(one),
    )
    if (holders + helping.length < needed)
      throw refuse(
        'register',
        `${keyName(domain)} would need ${needed} shares, and ${holders} operators hold one until the next reshare`,
        'Wait until all registered operators are running and hold shares. To replace one that is gone for good, accept the gap with --force.',
      )
  }
}

/**
 * @returns The active epoch, which excludes this operator.
 * @throws EigenxError REQUEST_INVALID
 */
export async function requireExcluded(
  deps: MembershipDeps,
  { signer }: OperatorKeys,
): Promise<number> {
  const epoch = await epochWithoutOperator(deps, signer)
  const hint = 'Run `eigenx-tee kms leave` first; it reports when this is possible.'
  if (epoch === undefined)
    throw refuse(
      'deregister',
      'no reshare without it is active yet, so clients would miss its share',
      hint,
    )
  // An operator that has only just registered is in no output yet, but may be in the next one.
  const set = await deps.membership.current()
  const registered = set.operators.map(({ address }) => lowerHex(address))
  const staying = registered.filter((operator) => operator !== signer.operator)
  for (const key of (await surveyHolders(deps, set)).keys) {
    const risk = riskToReshare(key, {
      final: registered,
      registered,
      removed: [signer.operator],
      staying,
    })
    if (risk !== undefined) throw refuse('deregister', risk, hint)
  }
  return epoch
}

function refuse(path: string, reason: string, hint: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid(path, `The operator may not ${path} yet: ${reason}.`, { hint })
}
