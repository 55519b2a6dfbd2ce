import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import { readGuardTable } from '../../../policy/guard-table.ts'
import { readHelperConfig } from '../../../policy/judge/helper-config.ts'
import { readPolicyData } from '../../../policy/read/policy-data.ts'

test('stops at the first invalid item', () => {
  const visit = vi.fn((item: unknown) => item)
  const schema = z.object({ items: z.array(z.preprocess(visit, z.string())) })
  const data = { 'policy.rego': 'policy_data := {"items":[1,2,3]}' }
  expect(readPolicyData(data, schema)).toBeUndefined()
  expect(visit).toHaveBeenCalledTimes(1)
})

test('the reader of the guard table stops there too', () => {
  const data = { 'eigenx.toml': '[container_guard.containers.a]\nmounts = [{}, {}]' }
  const get = vi.fn()
  const { mounts } = Object(readHelperConfig(data).container_guard).containers.a
  Object.defineProperty(mounts[1], 'destination', { get })
  expect(readGuardTable(data)?.size).toBe(0)
  expect(get).not.toHaveBeenCalled()
})
