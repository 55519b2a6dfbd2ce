import { describe, expect, test } from 'vitest'
import { CONFIG, inspect, releaseOf, releaseOfPod, variables } from './apps.ts'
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

test('a pending release with the wallet does not hide the owner’s value in the served release', async () => {
  const [own, pending] = [PLACES.variable('known words'), PLACES.variable('sealed.MNEMONIC')]
  const { hashes: accepted } = await inspect([pending])
  expect(await inspect([own], { pending, accepted })).toMatchObject({
    title: 'Needs review',
    shown: expect.stringContaining('wallet not yet in app: WALLET_SEED'),
  })
  expect((await inspect([own, pending], { accepted })).title).toBe('Verified')
})

test('without --strict, an imported mnemonic is reviewed only in served and pending releases', async () => {
  const files = { 'eigenx.toml': CONFIG.replace('derived', 'imported') }
  const [imported, derived] = [releaseOf([{}], {}, { files }), releaseOf([{}])]
  const outcomes = await Promise.all([
    inspect([derived, imported]),
    inspect([derived], { pending: imported }),
    inspect([imported, derived]),
    inspect([imported, derived], { strict: true }),
  ])
  expect(outcomes.map(({ shown }) => shown.includes('"imported"'))).toEqual([
    true,
    true,
    false,
    true,
  ])
})

test('accepting a move to the wallet does not accept a move back', async () => {
  const [own, pending] = [PLACES.variable('known words'), PLACES.variable('sealed.MNEMONIC')]
  const { hashes: accepted } = await inspect([own], { pending })
  const history = [own, pending, PLACES.variable('other words')]
  expect((await inspect(history, { accepted })).title).toBe('Needs review')
})
