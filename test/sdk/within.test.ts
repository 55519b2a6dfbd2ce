import { expect, it } from 'vitest'
import { within } from '../../sdk/within.ts'

const patience = (afterMs: number) =>
  ({ afterMs, what: 'the answer', message: 'no answer yet', stage: 'request' }) as const

it('rejects slow work with TIMEOUT, and ignores its later rejection', async () => {
  let fail = () => {}
  const work = new Promise((_, reject) => {
    fail = () => reject(new Error('late'))
  })
  await expect(within(work, patience(5))).rejects.toMatchObject({
    code: 'TIMEOUT',
    details: { what: 'the answer', afterMs: 5 },
  })
  fail()
  await new Promise((resolve) => setImmediate(resolve))
})

it('passes results and failures through', async () => {
  expect(await within(Promise.resolve(7), patience(100))).toBe(7)
  await expect(within(Promise.reject(new Error('own')), patience(100))).rejects.toThrow('own')
})
