/** Every change to a request is denied, or is on the reviewed list of what the host may choose. */
import { beforeAll, expect, it } from 'vitest'
import { type Choice, HOST_CAN, WITHOUT_EFFECT } from '../host-may-choose.ts'
import { type Admitted, type MutationRun, runMutants } from './run.ts'

const CHOICES = [...Object.values(HOST_CAN).flat(), ...WITHOUT_EFFECT]

function covers({ of, field, change }: Choice, one: Admitted): boolean {
  const fields = new RegExp(`^(${field.replace(/[.[\]]/g, '\\$&').replaceAll('*', '.*')})$`)
  return of.includes(one.request) && fields.test(one.field) && change?.test(one.change) !== false
}

let run: MutationRun
beforeAll(async () => {
  run = await runMutants()
}, 600_000)

it('the rules admit no change that is not on the list', () => {
  const unlisted = run.admitted.filter((one) => !CHOICES.some((choice) => covers(choice, one)))
  expect(unlisted.map((one) => `${one.request} ${one.field} ${one.change}`)).toEqual([])
  expect(run.mutants).toBeGreaterThan(10_000)
})

it('the list has no entry that the rules deny', () => {
  const unused = CHOICES.filter((choice) => !run.admitted.some((one) => covers(choice, one)))
  expect(unused).toEqual([])
})

it('the rules admit only the kinds of request that a pod needs', () => {
  expect([...run.kinds].map((kind) => kind.replace(/Request$/, '')).sort()).toEqual([
    ...['AddARPNeighbors', 'CopyFile', 'CreateContainer', 'CreateSandbox', 'DestroySandbox'],
    ...['ExecProcess', 'GetOOMEvent', 'GuestDetails', 'OnlineCPUMem', 'ReadStream'],
    ...['RemoveContainer', 'RemoveStaleVirtiofsShareMounts', 'SignalProcess', 'StartContainer'],
    ...['StatsContainer', 'UpdateInterface', 'UpdateRoutes', 'WaitProcess'],
  ])
})
