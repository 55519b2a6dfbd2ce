/** Queries the operators beside the cluster's polls, so that an operator that does not respond delays none of them. @module */
import type { OperatorHistory } from '../grants/history.ts'
import type { KeyRecords, NoRecords } from './receipts.ts'

/** Operators allow an address one query a second, and several deployments may share an address. */
const QUERY_SECONDS = 5
/** For this long, an operator's last response stands in for one that fails. */
const STALE_SECONDS = 60

type Responses = Map<string, { at: number; history: OperatorHistory }>

type RecordPoller = {
  refresh: () => void
  latest: () => KeyRecords | NoRecords
  readAnew: () => Promise<KeyRecords | NoRecords>
  /** A pod has started, so no earlier response can show that a pod got no key. */
  expire: () => void
}

export function pollRecords(
  readRecords: () => Promise<KeyRecords | NoRecords>,
  seconds: () => number,
): RecordPoller {
  let responses: Responses = new Map()
  /** @param known - The responses since the last `expire` before the query began. */
  const bridgeFailures = (records: KeyRecords, known: Responses): KeyRecords => {
    for (const history of records.histories) known.set(history.operator, { at: seconds(), history })
    const recent = [...known.values()].filter(({ at }) => seconds() - at <= STALE_SECONDS)
    const histories = recent.map(({ history }) => history)
    const failures = records.failures.filter(
      (one) => !histories.some(({ operator }) => operator === one.operator),
    )
    return { ...records, histories, failures }
  }
  let askedAt = Number.NEGATIVE_INFINITY
  let latest: KeyRecords | NoRecords = { unavailable: 'the operators have not responded yet' }
  let [started, applied, running] = [0, 0, 0]
  const readAnew = async (): Promise<KeyRecords | NoRecords> => {
    const number = ++started
    running++
    askedAt = seconds()
    const known = responses
    const records = await readRecords().finally(() => running--)
    const result = 'unavailable' in records ? records : bridgeFailures(records, known)
    if (number > applied) [latest, applied] = [result, number]
    return result
  }
  return {
    // `readAnew` reports an error that lasts.
    refresh() {
      if (running === 0 && seconds() - askedAt >= QUERY_SECONDS)
        void readAnew().catch(() => undefined)
    },
    latest: () => latest,
    readAnew,
    expire() {
      responses = new Map()
    },
  }
}
