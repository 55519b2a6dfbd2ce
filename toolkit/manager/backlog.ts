/**
 * Node accepts one connection in each turn of its event loop, and verifying a batch makes a turn long.
 * A busy manager would leave new reads in the kernel's listen backlog, where no time limit applies
 * and none gets a 503.
 * @module
 */
import type { EventEmitter } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'

/** A flood of connections must not stop the rounds. */
const MAX_TURNS = 128
/** The first turn may end without polling for connections. */
const QUIET_TURNS = 2

/** @returns A function that yields to the event loop while the server accepts connections. */
export function createBacklogDrain(server: EventEmitter): () => Promise<void> {
  let accepted = 0
  server.on('connection', () => accepted++)

  return async () => {
    for (let turn = 0, quietTurns = 0; turn < MAX_TURNS && quietTurns < QUIET_TURNS; turn++) {
      const before = accepted
      await nextTurn()
      quietTurns = accepted === before ? quietTurns + 1 : 0
    }
  }
}
