/** When a step is due, by the state and the timers of its receiver. */
import { lastWinner } from '../../../../../sdk/protocol/log.ts'
import { addressOf, type Scene } from './scene.ts'

/** The attackers act this long before a deadline, so that a transaction still gets into a block. */
const LEAD_SECONDS = 4

/**
 * Names the present occasion of a step. The step is taken once for each occasion.
 * @returns `undefined` or `false` if there is none.
 */
export function occasionOf(scene: Scene): string | number | false | undefined {
  const { world, attacker, step, receiver, state, view } = scene
  const { clock, options } = world
  const { attempts, log } = state
  const soon = clock / 1000 + LEAD_SECONDS
  const next = clock / 1000 + LEAD_SECONDS / 2
  const newest = lastWinner(view.pending)?.output
  const isUndecided = view.pending.nextEpoch <= log.nextEpoch
  const isOpen = isUndecided && soon >= (newest?.activateAt ?? 0)
  const young = attempts.filter(({ openedAt }) => clock < openedAt + options.attemptMs)
  switch (step.when) {
    case 'once':
      return 0
    case 'periodically':
      return Math.floor(clock / 1000 / step.periodSeconds)
    case 'an epoch opens':
      return isOpen && log.nextEpoch
    case 'an attempt opens':
      return attempts.at(-1)?.attemptId
    case 'the receiver has proposed':
      return attempts.findLast(({ proposer }) => proposer === addressOf(receiver))?.attemptId
    case 'its attempt times out':
      return isOpen && young.every(({ proposer }) => proposer !== addressOf(attacker.sim)) && clock
    case 'the newest attempt times out':
      return isOpen && young.length === 0 && clock
    case 'an attempt makes progress':
      return attempts.map((one) => [one.dealings.length, one.candidates.at(-1)?.hash]).join()
    case 'the candidates run out':
      return (
        isUndecided && attempts.at(-1)?.candidates.every(({ postBy }) => postBy < next) && clock
      )
    case 'an entry is posted':
      return !isUndecided && view.pending.nextEpoch
    case 'the veto window closes':
      return newest && soon >= newest.vetoBy && newest.epoch
    case 'the receiver restarts':
      return receiver.restarts
    case 'a proposal is in transit':
    case 'a candidate is in transit':
      return clock
  }
}
