/** The requests of pods under the genuine Cloud API Adaptor (`test/fixtures/peer-pod`). */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import type { JsonObject } from '../../../policy/json.ts'
import type { Fields } from './agent-requests.ts'
import { loadAgent } from './rules-engine.ts'

type Pod = {
  pod: string
  data: JsonObject
  requests: { kind: string; expected: boolean; request: Fields }[]
}

test('the recorded requests of peer pods get the right verdicts', async () => {
  const file = readFileSync(new URL('../../fixtures/peer-pod/pods.json.gz', import.meta.url))
  const pods: Pod[] = JSON.parse(String(gunzipSync(file)))
  expect(pods.flatMap(({ requests }) => requests)).toHaveLength(336)
  const boot = await loadAgent()
  for (const { pod, data, requests } of pods) {
    const agent = boot(data)
    const wrong = requests.filter(
      ({ kind, expected, request }) => agent.ask(kind, request) !== expected,
    )
    expect(wrong, pod).toEqual([])
  }
})
