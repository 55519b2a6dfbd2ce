import { expect, test, vi } from 'vitest'
import { APP_REGISTRY_V1_ADDRESS } from '../../../sdk/chain/abi/registries.ts'
import * as history from '../../../sdk/chain/app-history.ts'
import { forecastChanges, forecastFindings } from '../../../toolkit/assessment/forecast.ts'
import { needsAttention } from '../../../toolkit/terminal.ts'
import { APP } from '../release/kit.ts'
import { appOf, envOf } from './kit.ts'
import { workloadOf } from './workloads.ts'

test.each([
  [APP_REGISTRY_V1_ADDRESS, 'can be "Verified"'],
  [APP, 'cannot verify the history'],
  [APP, 'sim --verifiable'],
])('the plan of a first release in the registry %s says: %s', async (appController, detail) => {
  const content = appOf([envOf(workloadOf({}))]).current?.release
  const place = Object({ reader: { chainId: 31337 }, appController })
  const changes = await forecastChanges(place, Object({}), Object(content))
  expect(changes).toMatchObject([{ detail: expect.stringContaining(detail) }])
})

test('a release that will fail needs a confirmation, and appears in brief output', async () => {
  const { release, workloads } =
    appOf([envOf(workloadOf({}), { EIGENX_TEE_METHODS: 'ecdsa' })]).current ?? {}
  const place = Object({ reader: { chainId: 31337 }, appController: APP })
  const changes = await forecastChanges(place, Object({}), Object(release))
  expect(changes.map(({ requires }) => requires)).toEqual(['--allow-unverifiable', undefined])
  const notes = forecastFindings(Object(release), {
    workload: Object(workloads?.[0]),
    isDisclosed: false,
  })
  expect(notes.filter((note) => needsAttention({ ...note, message: '' }))).toMatchObject([
    { severity: 'info' },
  ])
})

test.each([
  ['complete', 'can be "Verified"'],
  ['gaps', 'Not every earlier release could be read'],
] as const)('with the history "%s", the plan says: %s', async (completeness, detail) => {
  vi.spyOn(history, 'readAppHistory').mockResolvedValueOnce({ releases: [], completeness })
  const current = appOf([envOf(workloadOf({}))]).current?.release
  const place = Object({ reader: { chainId: 1 }, appController: APP_REGISTRY_V1_ADDRESS })
  const changes = await forecastChanges(place, Object({ current }), Object(current))
  expect(changes).toMatchObject([{ detail: expect.stringContaining(detail) }])
})
