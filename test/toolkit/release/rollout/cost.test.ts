/** What one verdict costs in a large namespace, counted in reads of the objects' fields. */
import { expect, test } from 'vitest'
import { Event, Pod, Workload } from '../../../../toolkit/release/rollout/objects.ts'
import { quote, quoteLines } from '../../../../toolkit/release/rollout/quote.ts'
import { decideRollout } from '../../../../toolkit/release/rollout/rollout.ts'
import { recordsOf } from './replay.ts'

const NOW = Date.UTC(2027, 0)

function countReads(size: number, receipts?: 'earlier') {
  let reads = 0
  const counted = <T extends object>(object: T) =>
    new Proxy(object, {
      get(target, key) {
        reads++
        return Reflect.get(target, key)
      },
    })
  const pods = Array.from({ length: size }, (_, index) =>
    Pod.parse({
      metadata: { name: `app-${index}`, creationTimestamp: new Date(NOW).toISOString() },
      status: { phase: 'Pending' },
    }),
  )
  const events = Array.from({ length: 10 * size }, (_, index) =>
    Event.parse({ involvedObject: { kind: 'Pod', name: `app-${index % size}` }, reason: 'Odd' }),
  )
  const records = recordsOf(receipts, NOW, size)
  const { obstacles } = decideRollout({
    expected: { kind: 'StatefulSet', name: 'app', originOf: () => 'current', kubectl: String },
    workload: Workload.parse({ metadata: {}, spec: { replicas: size } }),
    pods: pods.map(counted),
    events: events.map(counted),
    records: {
      ...records,
      histories: records.histories.map((one) => ({ ...one, grants: one.grants.map(counted) })),
    },
    upSecondsOf: () => 0,
  })
  expect(obstacles).toHaveLength(size)
  return reads
}

test.each([undefined, 'earlier'] as const)(
  'ten times the pods, events and receipts cost ten times as much: receipts %s',
  (receipts) => {
    expect(countReads(300, receipts) / countReads(30, receipts)).toBeLessThan(11)
  },
)

test('an oversized message keeps only its two ends', () => {
  const message = `first ${'a\n'.repeat(2 ** 20)}last`
  const event = Event.parse({ involvedObject: {}, message })
  expect(event.message.length).toBeLessThan(66_000)
  for (const text of [message, event.message])
    expect(quote(text)).toMatch(/^kubectl: first [a ]{1018} … [a ]{1020}last$/)
  expect(quoteLines(message).length).toBeLessThan(33_000)
})
