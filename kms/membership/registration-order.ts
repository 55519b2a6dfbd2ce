/**
 * When an operator may register and deregister.
 *
 * Clients take the number of shares that they need from the operators registered at the moment of
 * their call, whoever holds a share. So nobody registers before the others can deal it in, and
 * nobody deregisters before it is dealt out.
 * @module
 */
import type { Address } from '../../sdk/chain/types.ts'
import { thresholdOf } from '../../sdk/crypto/bls.ts'
import { type EigenxError, refusalAsNothing, requestInvalid } from '../../sdk/errors.ts'
import { answersAt } from '../custody/owner.ts'
import type { OperatorKeys } from '../custody/signer.ts'
import type { PeerPort } from '../epoch/ports.ts'
import { outputInForce } from './active-output.ts'
import { dealtOutIn, type MembershipDeps } from './membership.ts'
import type { RegistrationDeps } from './registration.ts'

export type OrderDeps = MembershipDeps &
  RegistrationDeps & { peers: Pick<PeerPort, 'fetchEncryptionKey'> }

/**
 * The URL must lead to this operator's running process: that is where the others fetch the key with
 * which they deal it in.
 * @throws EigenxError REQUEST_INVALID
 */
export async function demandRunning(
  deps: OrderDeps,
  { signer, signingKey }: OperatorKeys,
  socket: string,
): Promise<void> {
  if (!(await answersAt(deps, { address: signer.operator, socket, signingKey })))
    throw refuse(
      'register',
      `its process does not answer at ${socket}, so it could not receive a share`,
      'Start it with `eigenx-tee kms serve` first, and let that URL lead to it.',
    )
}

/**
 * With one more member registered, clients may need more shares than there are until the next
 * epoch.
 * @param registered - The members so far, lower case.
 * @throws EigenxError REQUEST_INVALID, OPERATORS_DISAGREE
 */
export async function demandEnoughSharesToJoin(
  deps: MembershipDeps,
  registered: readonly Address[],
): Promise<void> {
  if (registered.length === 0) return
  // What is final has no members yet, or a member without a key: no client gets anything from such
  // a set.
  const set = await deps.membership.current().catch(refusalAsNothing('OPERATOR_SET_INVALID'))
  const inForce = set === undefined ? undefined : await outputInForce(deps, set)
  // No key is in force: nobody is served yet.
  if (inForce === undefined) return
  const holders = inForce.output.members.filter(({ address }) => registered.includes(address))
  const needed = thresholdOf(registered.length + 1)
  if (holders.length >= needed) return
  throw refuse(
    'register',
    `clients would need ${needed} shares, and ${holders.length} operators hold one until the next reshare`,
    'Wait until the operators that registered earlier hold shares; --force accepts the gap.',
  )
}

/** @returns The epoch that dealt it out. @throws EigenxError REQUEST_INVALID */
export async function demandDealtOut(
  deps: MembershipDeps,
  { signer }: OperatorKeys,
): Promise<number> {
  const epoch = await dealtOutIn(deps, signer)
  if (epoch !== undefined) return epoch
  throw refuse(
    'deregister',
    'no reshare without it is active yet, so clients would miss its share',
    'Run `eigenx-tee kms leave` first; it tells when this is possible.',
  )
}

function refuse(path: string, reason: string, hint: string): EigenxError<'REQUEST_INVALID'> {
  return requestInvalid(path, `The operator may not ${path} yet: ${reason}.`, { hint })
}
