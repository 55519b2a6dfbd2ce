import { describe, expect, test } from 'vitest'
import { inspect, releaseOfPod, variables } from './apps.ts'
import type { Env } from './kit.ts'
import { imageOf } from './workloads.ts'

function guarded(container: object, spec: object = {}, data: Env = {}): Env {
  const head = { apiVersion: 'v1', metadata: { name: 'app' } }
  const containers = [{ name: 'app', image: imageOf(1), ...container }]
  const podYaml = [
    { ...head, kind: 'Pod', spec: { ...spec, containers } },
    { ...head, kind: 'ConfigMap', data },
  ]
    .map((one) => JSON.stringify(one, null, 1))
    .join('\n---\n')
  return releaseOfPod({}, { podYaml, guardedStart: true })
}

const PLACES = {
  variable: (value: string): Env => guarded(variables({ WALLET_SEED: value })),
  file: (value: string): Env =>
    guarded(
      { volumeMounts: [{ name: 'v', mountPath: '/keys' }] },
      { volumes: [{ name: 'v', configMap: { name: 'app' } }] },
      { seed: value },
    ),
}

describe.each([false, true])('with strict = %s', (strict) => {
  test.each([
    ['file', 'sealed.MNEMONIC', 'sealed.MNEMONIC_7'],
    ['file', 'sealed.BANNER', 'sealed.TOKEN'],
    ['variable', 'sealed.MNEMONIC', 'sealed.MNEMONIC_7'],
    ['variable', 'sealed.MNEMONIC', 'sealed.OTHER'],
    ['variable', 'sealed.MNEMONIC', 'known words'],
  ] as const)('accepting a %s with %s does not accept %s', async (place, before, after) => {
    const history = [before, after].map(PLACES[place])
    const options = { strict, encryptedEnv: 'ab' }
    const { hashes: accepted } = await inspect(history.slice(0, 1), options)
    expect((await inspect(history.slice(0, 1), { ...options, accepted })).title).toBe('Verified')
    const { title, hashes } = await inspect(history, { ...options, accepted })
    expect(title).toBe('Needs review')
    expect((await inspect(history, { ...options, accepted: hashes })).title).toBe('Verified')
    expect((await inspect(history.slice(1), options)).shown).not.toContain('wallet in')
  })
})
