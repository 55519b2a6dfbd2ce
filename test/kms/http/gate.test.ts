/** Concurrency slots and the ticket queue, with a manual clock. */
import { describe, expect, it } from 'vitest'
import { simulateHerd } from '../../../bench/herd-model.ts'
import { createConcurrencyQuota, createGate, type Gate } from '../../../kms/http/gate.ts'

/** A gate whose work takes `workMs`, one piece after the other. */
function makeGate(limit: number, workMs = 100) {
  const time = { nowMs: 0 }
  const gate = createGate(limit, () => time.nowMs)
  const work = (caller: string, number?: number) => {
    const leave = gate.enter(caller, number)
    time.nowMs += workMs
    leave()
  }
  return { gate, time, work }
}

const fill = (gate: Gate, places: number) =>
  Array.from({ length: places }, (_, i) => gate.enter(`at work ${i}`))
const ticketOf = (gate: Gate, caller: string) => gate.shed(caller)?.ticket ?? ''

describe('the concurrency slots of a route', () => {
  it('are granted up to the limit, and again when requests finish', () => {
    const { gate } = makeGate(2)
    const [first] = fill(gate, 2)
    expect(gate.shed('a')).toMatchObject({ retryAfterSeconds: 1 })
    first?.()
    expect(gate.shed('a', gate.positionOf('a', ticketOf(gate, 'a')))).toBeUndefined()
  })

  it('never all go to one client', () => {
    const { gate } = makeGate(5)
    for (let i = 0; i < 4; i++) gate.enter('a')
    expect(gate.shed('a')).toBeDefined()
    expect(gate.shed('b')).toBeUndefined()
  })
})

it('apply brief backpressure when far more requests are shed than served', () => {
  const { gate, time, work } = makeGate(1)
  for (let i = 0; i < 1000; i++) work('a')
  const rests = Array.from({ length: 100 }, gate.backpressureMs)
  // A piece of work takes 100 ms: five are turned away meanwhile.
  expect(rests.slice(0, 3).map(Math.round)).toEqual([0, 20, 40])
  expect(rests.at(-1)).toBe(250)
  time.nowMs -= 3_600_000
  expect(gate.backpressureMs()).toBe(250)
  time.nowMs += 2000
  expect(gate.backpressureMs()).toBe(0)
})

describe('a ticket', () => {
  it('gives later positions a later retry time, and keeps its position', () => {
    const { gate, work } = makeGate(4)
    for (let i = 0; i < 1000; i++) work('a')
    const leaves = fill(gate, 4)
    const turns = Array.from({ length: 200 }, (_, i) => gate.shed(`pod ${i}`))
    const waits = turns.map((turn) => turn?.retryAfterSeconds ?? 0)
    expect(waits).toEqual([...waits].sort((a, b) => a - b))
    // Half of the way: 200 pieces of work take 20 s.
    expect(waits.at(-1)).toBe(10)
    const number = gate.positionOf('pod 199', turns[199]?.ticket ?? '')
    expect(gate.shed('pod 199', number)).toEqual(turns[199])
    for (const leave of leaves) leave()
  })

  it('once due, gets a slot before new requests and beyond its address’s quota', () => {
    const { gate } = makeGate(5)
    const [first, ...others] = ['a', 'a', 'a', 'a', 'c'].map((caller) => gate.enter(caller))
    const [mine, next] = ['a', 'a'].map((caller) => gate.positionOf(caller, ticketOf(gate, caller)))
    first?.()
    expect(gate.shed('b')).toBeDefined()
    expect(gate.shed('a', next)).toBeDefined()
    expect(gate.shed('a', mine)).toBeUndefined()
    for (const leave of others) leave()
  })

  it('is valid for one slot, for its own client, at the gate that issued it', () => {
    const { gate, time } = makeGate(1)
    const [leave] = fill(gate, 1)
    const ticket = ticketOf(gate, 'a')
    leave?.()
    const number = gate.positionOf('a', ticket)
    expect(number).toBe(1)
    expect(gate.positionOf('b', ticket)).toBeUndefined()
    expect(createGate(1, () => time.nowMs).positionOf('a', ticket)).toBeUndefined()
    gate.enter('a', number)()
    expect(gate.positionOf('a', ticket)).toBeUndefined()
  })

  it('is valid for one slot, however many concurrent requests present it', () => {
    const { gate } = makeGate(5)
    const [leave] = fill(gate, 5)
    const number = gate.positionOf('a', ticketOf(gate, 'a'))
    leave?.()
    expect([1, 2].map(() => gate.shed('a', number))).toEqual([undefined, undefined])
    gate.enter('a', number)()
    expect(gate.shed('a', number)).toBeDefined()
  })

  it('expires when the queue has moved far past it', () => {
    const { gate, time } = makeGate(1)
    const leave = gate.enter('busy')
    const ticket = ticketOf(gate, 'a')
    for (let i = 0; i < 10_001; i++) gate.shed('b')
    leave()
    expect(gate.positionOf('a', ticket)).toBe(1)
    // The gate is idle for an hour, so the queue advances past every ticket.
    time.nowMs += 3_600_000
    gate.shed('c')
    expect(gate.positionOf('a', ticket)).toBeUndefined()
  })

  it.each([
    ['nothing', () => ''],
    ['garbage', () => '\u0000.\ud800.💥'],
    ['too much', (ticket: string) => ticket.padEnd(100_000, 'A')],
    ['no signature', (ticket: string) => ticket.split('.')[0] ?? ''],
    ['an earlier number', (ticket: string) => ticket.replace(/^2/, '1')],
    ['the number in another form', (ticket: string) => ticket.replace(/^2/, 'NaN')],
  ])('is ignored if it is %s', (_, change) => {
    const { gate } = makeGate(1)
    fill(gate, 1)
    gate.shed('a')
    const ticket = ticketOf(gate, 'a')
    expect(gate.positionOf('a', ticket)).toBe(2)
    expect(gate.positionOf('a', change(ticket))).toBeUndefined()
  })
})

it('serves the last pod of a herd within twice the time that the work takes', () => {
  const size = { pods: 1_000, operators: 4, threshold: 3 }
  const { lastMs } = simulateHerd({
    ...size,
    ...{
      grantMs: 20,
      refusalMs: 0.3,
      limit: { perSecond: 10, burst: 20, concurrent: 10 },
      startMs: 1_000,
    },
  })
  expect(lastMs).toBeLessThan((2 * size.pods * size.threshold * 20) / size.operators)
})

it('an app or machine may use all slots alone, and only its quota beside others', () => {
  const enter = createConcurrencyQuota(5)
  const refusal = expect.objectContaining({ code: 'OVERLOADED' })
  const leaves = Array.from({ length: 5 }, () => enter(['app a', 'machine 1']))
  const leave = enter(['app b', 'machine 2'])
  expect(() => enter(['app a', 'machine 3'])).toThrow(refusal)
  expect(() => enter(['app c', 'machine 1'])).toThrow(refusal)
  enter(['app c', 'machine 3'])()
  leave()
  enter(['app a', 'machine 1'])()
  for (const end of leaves) end()
})
