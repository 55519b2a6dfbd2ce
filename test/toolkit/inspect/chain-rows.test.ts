import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { encodeInitdata, parseInitdata, stringifyInitdata } from '../../../policy/initdata/parse.ts'
import { MAX_INITDATA_DECODED } from '../../../policy/types.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import {
  controlRow,
  historyRow,
  operatorsRow,
  pendingRow,
  releaseRow,
} from '../../../toolkit/inspect/chain-rows.ts'
import { type Assessed, toWorkload } from '../../../toolkit/inspect/releases.ts'
import { withDisclosure } from '../../../toolkit/release/folder/disclosure.ts'
import { checkout, podOf } from '../release/kit.ts'
import { appOf, digestOf, type Env, envOf, initdataOf, says, setOf } from './kit.ts'

const first = initdataOf(1, podOf(1, '{ name: URL, value: "https://a.example" }'))
const second = initdataOf(2)
const clean = envOf(second)
const history = (envs: (Env | 'missing')[], generation = 0) =>
  historyRow(appOf(envs), setOf(), [generation])
const edited = (change: (rego: string) => string) => {
  const data = { ...first.data, 'policy.rego': change(first.data['policy.rego'] ?? '') }
  return envOf(parseInitdata(Buffer.from(stringifyInitdata({ algorithm: 'sha384', data }))))
}

describe('Release', () => {
  test('shows image, command and variables', () => {
    const row = releaseRow(appOf([envOf(first)]))
    expect(row.result).toBe('passed')
    expect(row.details).toEqual(
      expect.arrayContaining([
        ['image', `registry.example.com/app@${digestOf(1)}`],
        ['command', '["/app"]'],
        ['variable', 'URL=https://a.example'],
      ]),
    )
  })

  test.each([
    ['has another hash', encodeInitdata(second.toml), 'another configuration'],
    [
      'inflates beyond the limit',
      gzipSync(Buffer.alloc(MAX_INITDATA_DECODED + 1)).toString('base64'),
      'no pod configuration',
    ],
    ['is garbage', '\0<', 'no pod configuration'],
  ])('fails if the disclosure %s', (_, text, reason) => {
    const app = appOf([envOf(first, { [DISCLOSURE]: text })])
    expect(releaseRow(app)).toMatchObject(says('failed', reason))
  })

  test('is unknown until every pinned initdata is disclosed or given', () => {
    const hidden = envOf(first, { [DISCLOSURE]: undefined })
    expect(releaseRow(appOf([hidden], { given: [toWorkload(second)] })).result).toBe('unknown')
    expect(releaseRow(appOf([hidden], { given: [toWorkload(first)] })).result).toBe('passed')
    const pins = [hidden, clean].map((env) => env.EIGENX_TEE_INITDATA_SHA384).join()
    const two = envOf(first, { EIGENX_TEE_INITDATA_SHA384: pins })
    expect(releaseRow(appOf([two]))).toMatchObject(says('unknown', 'all its configuration'))
  })

  test('does not pass with a policy that is unknown or open to the host', () => {
    const unknown = edited((rego) => rego.replace('package agent_policy', '$&\nx := 1'))
    expect(releaseRow(appOf([unknown]))).toMatchObject(says('unknown', 'rules'))
    const open = edited((rego) => rego.replace(/"shared_scratch":/, '"image_swap": true, $&'))
    expect(releaseRow(appOf([open]))).toMatchObject(says('failed', 'a way in'))
    const probed = `${podOf(1)}      livenessProbe: { exec: { command: [/probe] } }\n`
    const exec = envOf(initdataOf(1, probed, { allowExecProbes: true }))
    expect(releaseRow(appOf([exec]))).toMatchObject(says('unknown', 'further commands'))
  })
})

describe('History', () => {
  test.each([
    [{ EIGENX_TEE_METHODS: 'eigenx-snp,ecdsa' }, 'Release 0 allows the method ecdsa'],
    [{ EIGENX_TEE_METHODS: undefined }, 'Release 0 allows the method ecdsa'],
    [{ EIGENX_TEE_MIN_BINDING: 'report_data' }, 'Release 0 does not require min_binding'],
    [{ EIGENX_TEE_INITDATA_SHA384: undefined }, 'Release 0 pins no pod configuration'],
  ])('fails after a release with %o, until the key is rotated', (changes, reason) => {
    const open = envOf(first, changes)
    expect(history([open, clean])).toMatchObject(says('failed', reason))
    const rotated = envOf(second, { EIGENX_TEE_KEY_GENERATIONS: '1,0' })
    expect(history([open, clean, rotated], 1)).toMatchObject({
      result: 'passed',
      warnings: [expect.stringContaining('other key generations')],
    })
  })

  test('is unknown with an undisclosed release, unless a later one discloses its initdata', () => {
    const hidden = envOf(first, { [DISCLOSURE]: undefined })
    expect(history([hidden, clean])).toMatchObject({ result: 'unknown', required: false })
    expect(history([hidden, envOf(first)]).result).toBe('passed')
  })

  test('is unknown, and ends with exit code 1, if a release is omitted', () => {
    const unmet = { result: 'unknown', required: true }
    expect(history(['missing', clean])).toMatchObject(unmet)
    expect(historyRow({ ...appOf([clean]), completeness: 'gaps' }, setOf(), [0])).toMatchObject(
      unmet,
    )
  })

  test('needs more than n − t operators that enforce pins', () => {
    const results = [1, 2].map((n) => historyRow(appOf([clean]), setOf(n), [0]).result)
    expect(results).toEqual(['unknown', 'passed'])
  })
})

test('a pending release shows its changes, and fails if it opens a way to the key', () => {
  const row = pendingRow(appOf([envOf(first)], { pending: clean }))
  expect(row.result).toBe('passed')
  expect(row.details).toContainEqual(['+', `image registry.example.com/app@${digestOf(2)}`])
  expect(row.details).toContainEqual(['-', expect.stringContaining('URL=https://a.example')])
  const app = appOf([clean], { pending: envOf(first, { EIGENX_TEE_METHODS: 'ecdsa' }) })
  expect([pendingRow(app).result, historyRow(app, setOf(), [0]).result]).toEqual([
    'failed',
    'passed',
  ])
})

test('a pending release names the release that it makes valid again, and fails if that one fails', () => {
  const exposed = envOf(first, { EIGENX_TEE_METHODS: 'ecdsa' })
  const app = appOf([exposed, clean], { pending: clean })
  const keeping = (release: Assessed | undefined) =>
    pendingRow({ ...app, kept: { release, until: 1_800_000_000 } })
  expect(keeping(app.current)).toMatchObject(says('passed', 'keeps release 1 valid until 2027-01'))
  const revived = keeping(app.releases[0])
  expect(revived).toMatchObject(says('failed', 'makes release 0 valid again until 2027-01-15'))
  expect(revived.details).toContainEqual(['+', 'variable URL=https://a.example'])
  expect(keeping(undefined)).toMatchObject({ result: 'unknown', required: true })
})

test('a guest without hardened_boot keeps a release from passing, unless it refuses that mark', () => {
  const set = { ...setOf(), servesUnhardened: true }
  const refusing = envOf(second, { EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot' })
  expect(historyRow(appOf([clean, refusing]), set, [0])).toMatchObject(
    says('unknown', /^Release 0 admits guests .* hardened_boot/),
  )
  expect(historyRow(appOf([refusing]), set, [0]).result).toBe('passed')
  expect(pendingRow(appOf([refusing], { pending: clean }), set).result).toBe('unknown')
})

test('Control fails for a short delay or a stopped app', () => {
  const app = appOf([clean])
  expect([172_800, 172_801].map((delay) => controlRow(app, delay).result)).toEqual([
    'passed',
    'failed',
  ])
  expect(controlRow({ ...app, status: 'STOPPED' }, undefined).result).toBe('failed')
})

test('Control warns of everybody who can replace the code at once', () => {
  const app = appOf([clean])
  const timelock = { ...Object(app.timelock), delaySeconds: 0, pendingOwner: 'buyer' }
  expect(controlRow(app, undefined).warnings).toEqual([])
  expect(controlRow({ ...app, isOwnRegistry: false, timelock }, undefined).warnings.join()).toMatch(
    /upgradeable.*Without a delay.*offered to buyer/,
  )
})

test('a release that is hidden or cannot be read does not pass, and sets the exit code', () => {
  const app = appOf([clean])
  const waiting = appOf([clean], { pending: clean })
  const [unread] = appOf(['missing']).releases
  const rows = [
    releaseRow(appOf(['missing'])),
    pendingRow({ ...app, unavailable: 'It is malformed' }),
    pendingRow({ ...waiting, pending: undefined }),
    pendingRow({ ...waiting, pending: unread }),
    historyRow(app, setOf(), [7]),
  ]
  for (const row of rows) expect(row).toMatchObject({ result: 'unknown', required: true })
  expect(pendingRow(app).result).toBe('passed')
  const unprovable = historyRow({ ...app, completeness: 'unprovable' }, setOf(), [0])
  expect(unprovable).toMatchObject(says('unknown', 'cannot show that there were no others'))
  expect(historyRow(app, { ...setOf(), epoch: undefined }, [0]).result).toBe('unknown')
})

test('Operators fails if the EpochLog certifies another key', () => {
  expect(operatorsRow(setOf())).toMatchObject({ result: 'passed', warnings: [] })
  expect(operatorsRow({ ...setOf(), pinnedKey: undefined }).warnings).toHaveLength(1)
  expect(operatorsRow({ ...setOf(), pinnedKey: 'bb' }).result).toBe('failed')
  expect(operatorsRow({ ...setOf(), epoch: undefined })).toMatchObject({
    result: 'unknown',
    required: true,
  })
})

test('disclosure is opt-in, and refuses an RPC URL that may hold an API key', async () => {
  const discloses = async (settings: string) => {
    const project = checkout({ 'eigenx.release.toml': settings })
    await project.prepare()
    return JSON.parse(String(project.files['release/release.json'])).disclose
  }
  expect([await discloses(''), await discloses('disclose = true')]).toEqual([undefined, true])
  const folder = { initdata: first, config: { chain: { rpcUrls: ['https://rpc.example/v2/key'] } } }
  expect(() => withDisclosure(Object({}), Object(folder))).toThrow('API key')
})
