import { expect, test } from 'vitest'
import { APP_REGISTRY_V1_ADDRESS } from '../../../sdk/chain/abi/registries.ts'
import { forecastChanges } from '../../../toolkit/assessment/forecast.ts'
import { APP } from '../release/kit.ts'
import { appOf, envOf } from './kit.ts'
import { IMAGE, workloadOf } from './workloads.ts'

test.each([
  [APP_REGISTRY_V1_ADDRESS, 'can be "Verified"'],
  [APP, 'cannot verify the history'],
])('the plan of a first release in the registry %s says: %s', async (appController, detail) => {
  const io = { readImage: async () => ({ config: IMAGE }) }
  const content = appOf([envOf(workloadOf({}))]).current?.release
  const place = Object({ appController })
  const changes = await forecastChanges(Object(io), place, Object({}), Object(content))
  expect(changes).toMatchObject([{ detail: expect.stringContaining(detail) }])
})
