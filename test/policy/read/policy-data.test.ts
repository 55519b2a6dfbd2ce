import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import { readPolicyData } from '../../../policy/read/policy-data.ts'

test('stops at the first invalid item', () => {
  const visit = vi.fn((item: unknown) => item)
  const schema = z.object({ items: z.array(z.preprocess(visit, z.string())) })
  const data = { 'policy.rego': 'policy_data := {"items":[1,2,3]}' }
  expect(readPolicyData(data, schema)).toBeUndefined()
  expect(visit).toHaveBeenCalledTimes(1)
})
