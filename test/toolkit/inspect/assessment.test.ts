import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { DocumentSchema } from '../../../helper/config/eigenx-toml.ts'
import { parseInitdata, stringifyInitdata } from '../../../policy/initdata/parse.ts'
import { joinPolicy, splitPolicy } from '../../../policy/read/rego.ts'
import { KEYS } from '../../../policy/read/shape.ts'
import { KNOWN_RULE_SETS } from '../../../policy/rule-sets/known.ts'
import type { Initdata } from '../../../policy/types.ts'
import { reviewOverrides } from '../../../toolkit/assessment/container.ts'
import { Container, PolicyData } from '../../../toolkit/assessment/policy-data.ts'
import { RULE_SET_VERSIONS, toWorkload } from '../../../toolkit/assessment/workload.ts'
import { historyRow, pendingRow, releaseRow } from '../../../toolkit/inspect/chain-rows.ts'
import { APP_ID } from '../../helper/kit.ts'
import { APP, checkout, configOf, MASTER_PUBLIC_KEY, podOf } from '../release/kit.ts'
import { appOf, digestOf, envOf, initdataOf, says, setOf } from './kit.ts'
import { FEATURES, IMAGE, workloadOf } from './workloads.ts'

const withFiles = ({ data }: Initdata, files: Record<string, string>) =>
  parseInitdata(
    Buffer.from(stringifyInitdata({ algorithm: 'sha384', data: { ...data, ...files } })),
  )

test.each(Object.entries(FEATURES))('assesses a pod with %s', (_, feature) => {
  const { problem, reviews, containers } = toWorkload(workloadOf(feature))
  const overrides = containers.flatMap((container) => reviewOverrides(container, IMAGE) ?? [])
  const shown = JSON.stringify([...reviews, ...overrides].map(({ lines }) => lines))
  expect(problem?.result ?? (shown === '[]' ? 'passed' : 'review')).toBe(feature.result)
  expect(problem?.reason ?? shown).toContain(feature.shows ?? '')
})

test('the pod of the examples needs no review, if each image has its container’s command', () => {
  const manifest = readFileSync(new URL('../../../docs/examples/pod.yaml', import.meta.url), 'utf8')
  const pod = manifest.replaceAll(':1.0', `@${digestOf(1)}`)
  const { problem, reviews, containers } = toWorkload(initdataOf(1, pod))
  const overrides = containers.map((one) => reviewOverrides(one, { cmd: one.args }))
  expect([problem, reviews, overrides]).toEqual([undefined, [], [undefined, undefined, undefined]])
})

describe('every field is assessed', () => {
  test('the assessment covers every key of the policy data and eigenx.toml, and all our rule sets', () => {
    expect(Object.keys(PolicyData.shape).sort()).toEqual(KEYS.eigenx.toSorted())
    expect(Object.keys(Container.shape).sort()).toEqual(KEYS.eigenxContainer.toSorted())
    const ours = KNOWN_RULE_SETS.filter(({ shape, withdrawn }) => shape === 'eigenx' && !withdrawn)
    expect([...RULE_SET_VERSIONS.keys()]).toEqual(ours.map(({ version }) => version).sort())
    // Before you add a key here, decide in assessment/identity.ts whether it needs a review.
    expect(keysOf(DocumentSchema).join(' ')).toBe(
      'version test app_id mnemonic key_generations allow_socket_get chain chain_id rpc_urls quorum ' +
        'operators avs_address operator_set_id allocation_manager key_registrar epoch_log app_controller ' +
        'master_public_key bootstrap_urls attestation method report_data source aa_url volume name uid gid ' +
        'create server per_replica mounts container_guard logs_to open_ports helper_access hosts containers avs_address operator_set_id allocation_manager key_registrar ' +
        'epoch_log app_controller master_public_key stack_id kms_url operator_address rpc_url chain_id ' +
        'platform_secrets_url platform_internal_api_key',
    )
  })

  function keysOf(schema: object): string[] {
    const { shape, def } = Object(schema)
    if (shape === undefined) return def.innerType ? keysOf(def.innerType) : []
    return Object.entries(shape).flatMap(([key, inner]) => [key, ...keysOf(Object(inner))])
  }

  const base = workloadOf({
    env: [FEATURES['its name']?.env, FEATURES['a sealed password']?.env].join(),
    ...{
      container: FEATURES['an empty volume']?.container,
      spec: FEATURES['an empty volume']?.spec,
    },
  })
  const { rules = '', data } = splitPolicy(base.data['policy.rego'] ?? '') ?? {}
  const assess = (value: unknown) =>
    toWorkload(withFiles(base, { 'policy.rego': joinPolicy(rules, Object(value)) }))

  /** Copies of `value` in which one part, at any depth, is replaced. */
  function mutate(
    value: unknown,
    change: (part: unknown) => unknown,
    path = '',
  ): [string, unknown][] {
    const own = change(value)
    const inner = Object.entries(typeof value === 'object' ? Object(value) : {}).flatMap(
      ([key, part]) =>
        mutate(part, change, `${path}/${key}`).map(([at, mutant]): [string, unknown] => [
          at,
          Object.assign(structuredClone(Object(value)), { [key]: mutant }),
        ]),
    )
    return own === undefined ? inner : [[path, own], ...inner]
  }

  test('a further field anywhere makes the release unknown', () => {
    const isObject = (part: unknown) => typeof part === 'object' && !Array.isArray(part)
    const mutants = mutate(Object(data).value, (part) =>
      isObject(part) ? { ...Object(part), further: 'x' } : undefined,
    )
    expect(mutants.length).toBeGreaterThan(6)
    const further = ['eigenx.toml', 'cdh.toml', 'aa.toml', 'other.toml'].map((name) =>
      toWorkload(withFiles(base, { [name]: `further = 1\n${base.data[name] ?? ''}` })),
    )
    expect(toWorkload(base).problem).toBeUndefined()
    for (const { problem } of [...mutants.map(([, mutant]) => assess(mutant)), ...further])
      expect(problem?.result).toBe('unknown')
  })

  const mountOf = (destination: string, kind = 'image_volume') => ({
    mounts: [{ destination, kind, read_only: false, ...(kind === 'scratch' && { volume: 'v' }) }],
  })
  test.each([
    ['a capability in another spelling', { capabilities: ['SYS_ADMIN'] }, 'SYS_ADMIN'],
    ['an image volume that the host can fill', mountOf('/data/resolv.conf'), 'files of the host'],
    ['a folder that is no volume of the image', mountOf('/data/rules'), 'empty volume'],
    ['a path with ..', mountOf('/data/../app', 'scratch'), 'cannot assess'],
    ['a very long path', mountOf(`/data${'/.'.repeat(300)}`, 'scratch'), 'cannot assess'],
    ['a very long command', { args: ['x '.repeat(140_000)] }, 'cannot assess'],
    ['a removed variable', { env: ['PATH=/usr/bin'] }, 'variable removed'],
    ['a variable without a shape', { env_shapes: {} }, 'host sets'],
    [
      'a program that the host names',
      { args: ['$(POD_NAME)'], boot_values: { POD_NAME: 'label' } },
      'choose the program',
    ],
  ])('hand-written data with %s does not pass', (_, changes, shown) => {
    const { value } = Object(data)
    const { problem, reviews, containers } = assess({
      ...value,
      containers: [{ ...value.containers[0], ...changes }],
    })
    const overrides = containers.map((one) =>
      reviewOverrides(one, { ...IMAGE, volumes: ['/data'] }),
    )
    expect(JSON.stringify([problem, reviews, overrides])).toContain(shown)
  })

  test('a changed policy value is shown, or keeps the release from passing', () => {
    const change = (part: unknown) => {
      if (typeof part === 'string') return `${part}x`
      if (typeof part === 'number') return part + 1
      return typeof part === 'boolean' ? !part : undefined
    }
    const { runs } = toWorkload(base)
    const unnoticed = mutate(Object(data).value, change).flatMap(([path, mutant]) => {
      const changed = assess(mutant)
      return changed.problem === undefined && String(changed.runs) === String(runs) ? path : []
    })
    expect(unnoticed).toEqual([
      // The signature of a sealed reference.
      expect.stringMatching(/^\/containers\/0\/env\/\d$/),
    ])
  })
})

test('a review passes once it is accepted, in every release with the same settings', () => {
  const probed = (image: number, script: string) =>
    envOf(workloadOf({ container: `livenessProbe: { exec: { command: [${script}] } },` }, image))
  const history = [probed(1, '/probe'), probed(2, '/probe')]
  const { releases } = appOf(history)
  const accepted = releases[0]?.reviews.code.map(({ hash }) => hash)
  const rowOf = (envs: typeof history, trust = { accepted }) =>
    historyRow(appOf(envs, { trust }), setOf(), [0])
  expect(rowOf(history, { accepted: [] })).toMatchObject({ result: 'unknown', needsReview: true })
  expect(rowOf(history).result).toBe('passed')
  expect(rowOf([...history, probed(3, '/other')])).toMatchObject(says('unknown', /^Release 2 /))
})

test.each([
  'command: [sh, -c, "exec node $HEAP server.mjs"],',
  'livenessProbe: { exec: { command: [node, -p, "eval(process.env.HEAP)"] } },',
])('the review of %s covers the variables that it names', (container) => {
  const hashesOf = (env: string) => {
    const { reviews, containers } = toWorkload(workloadOf({ container, env }))
    const all = [...reviews, ...containers.flatMap((one) => reviewOverrides(one, IMAGE) ?? [])]
    return all.map(({ hash }) => hash).join()
  }
  const named = ['', '{ name: HEAP, value: a }', '{ name: HEAP, value: b }'].map(hashesOf)
  expect(new Set(named).size).toBe(3)
  expect(hashesOf('{ name: OTHER, value: a }')).toBe(named[0])
})

test('a volume brings the holders of its other key generations into the history', () => {
  const exposed = envOf(initdataOf(1), { EIGENX_TEE_METHODS: 'ecdsa' })
  const resultWith = (table: string) => {
    const initdata = withFiles(initdataOf(1), { 'eigenx.toml': configOf(APP_ID) + table })
    const rotated = envOf(initdata, { EIGENX_TEE_KEY_GENERATIONS: '1,0' })
    const pending = appOf([exposed, envOf(initdataOf(1), { EIGENX_TEE_KEY_GENERATIONS: '1' })], {
      pending: rotated,
    })
    return `${historyRow(appOf([exposed, rotated]), setOf(), [1]).result} ${pendingRow(pending).result}`
  }
  const volume = '[volume]\nname = "data"\nmounts = [{ container = 0, path = "/data" }]\n'
  expect([resultWith(''), resultWith(volume)]).toEqual(['passed passed', 'failed failed'])
})

describe('eigenx.toml', () => {
  const expected = { app: APP_ID, chainId: 31337, avs: APP, operatorSetId: 0 }
  const trust = { expected: { ...expected, masterPublicKey: MASTER_PUBLIC_KEY } }
  const own = configOf(APP_ID)
  const unpinned = `app_id = "${APP_ID}"\n[chain]\nchain_id = 31337\nrpc_urls = ["http://127.0.0.1:1"]\n[operators]\n${['avs_address', 'allocation_manager', 'key_registrar', 'epoch_log'].map((key) => `${key} = "${APP}"\n`).join('')}`

  test.each([
    ['this app and network', own, 'passed', ''],
    ['another app', configOf(APP), 'failed', 'another app'],
    ['another master key', own.replace(MASTER_PUBLIC_KEY, 'ab'.repeat(96)), 'failed', 'operators'],
    ['another chain', own.replace('31337', '1'), 'failed', 'operators'],
    ['another operator set', `${own}operator_set_id = 1\n`, 'failed', 'operators'],
    ['an imported mnemonic', `mnemonic = "imported"\n${own}`, 'unknown', 'needs a review'],
    ['no master key', unpinned, 'unknown', 'needs a review'],
  ])('assesses an eigenx.toml that names %s', (_, toml, result, reason) => {
    const env = envOf(withFiles(initdataOf(1), { 'eigenx.toml': toml }))
    const row = releaseRow(appOf([env], { trust }))
    expect(row).toMatchObject(says(result, reason))
    expect(row.details).toContainEqual(['eigenx.toml', toml.split('\n')[0]])
    const pending = pendingRow(appOf([envOf(initdataOf(1))], { trust, pending: env }))
    expect(pending).toMatchObject(says(result, reason))
  })
})

describe('release prepare says what inspect will report', () => {
  const PINS = '[pins]\nmethods = ["eigenx-snp"]\nmin_binding = "launch"\n'
  const forecastOf = async (settings: string, pod: string) => {
    const image = /image: (.*)/.exec(pod)?.[1]
    const project = checkout({
      'eigenx.release.toml': settings,
      'pod.yaml': pod,
      'image.json': JSON.stringify({ Cmd: ['/app'] }),
    })
    const { text } = await project.prepare(`--json --image-config ${image}=image.json`)
    const findings: Record<string, string>[] = JSON.parse(text).findings
    return findings.flatMap(({ code, severity, message }) =>
      code === 'INSPECT' ? `${severity}: ${message}` : [],
    )
  }
  const other = podOf(1).replace('[/app]', '[/app, --debug]')
  const hosts = podOf(1).replace('[/app]', '[sh, /etc/hosts]')

  test.each([
    [`disclose = true\n${PINS}`, podOf(1, FEATURES['its name']?.env), /^info: .*can be "Verified"/],
    [`disclose = true\n${PINS}`, other, /^info: .*"Needs review"(?!.*(?:\w{64}|--debug))/],
    [`disclose = true\n${PINS}`, hosts, /^warn: .*will fail .*\/etc\/hosts.*rotates its key/],
    ['disclose = true\n', podOf(1), /^warn: .*will fail .*ecdsa/],
    [PINS, hosts, /^info: Once it is disclosed, .*will fail/],
    ['', hosts, /^$/],
  ])('%#', async (settings, pod, expected) => {
    expect((await forecastOf(settings, pod)).join('\n')).toMatch(expected)
  })
})
