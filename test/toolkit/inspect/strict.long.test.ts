/** Honest apps need at most one acceptance, and no change of a verified release goes unnoticed. */
import { parse, stringify } from 'smol-toml'
import { describe, expect, test } from 'vitest'
import { DocumentSchema } from '../../../helper/config/eigenx-toml.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { podSpec } from '../../../policy/prepare/pod-spec.ts'
import { unlessRefused } from '../../../sdk/errors.ts'
import { APP } from '../release/kit.ts'
import {
  CONFIG,
  commitOf,
  inspect,
  postgresOf,
  releaseOf,
  releaseOfPod,
  SEALED,
  VERSIONS,
  variables,
} from './apps.ts'
import { digestOf, type Env, envOf } from './kit.ts'
import { FEATURES, imageOf, workloadOf } from './workloads.ts'

const sealed = (...names: string[]) =>
  variables(Object.fromEntries(names.map((name) => [name, SEALED])))
const mount = (mountPath: string) => ({ volumeMounts: [{ name: 'v', mountPath }] })
const VOLUME = { volumes: [{ name: 'v', emptyDir: { medium: 'Memory' } }] }
const DATABASE = { ...sealed('POSTGRES_PASSWORD'), ...mount('/var/lib/postgresql/data') }

const HONEST: Record<string, (image: string, commit: string) => Env> = {
  'sealed DATABASE_URL and JWT_SECRET': (image) =>
    releaseOf([{ image, ...sealed('DATABASE_URL', 'JWT_SECRET') }]),
  'sealed DATABASE_URL and SECRET_KEY': (image) =>
    releaseOf([{ image, ...sealed('DATABASE_URL', 'SECRET_KEY') }]),
  'a volume at /tmp': (image) => releaseOf([{ image, ...mount('/tmp') }], VOLUME),
  PYTHONUNBUFFERED: (image) => releaseOf([{ image, ...variables({ PYTHONUNBUFFERED: '1' }) }]),
  'a heap size': (image) =>
    releaseOf([{ image, ...variables({ NODE_OPTIONS: '--max-old-space-size=512' }) }]),
  'sealed SLACK_WEBHOOK and DB_HOST': (image) =>
    releaseOf([{ image, ...sealed('SLACK_WEBHOOK', 'DB_HOST') }]),
  'a migration': (image) =>
    releaseOf([{ image }], {
      initContainers: [{ name: 'migrate', image, command: ['node', 'migrate.mjs'] }],
    }),
  'PostgreSQL in its own image': (image) =>
    releaseOf([{ image }, { image, command: ['postgres'], ...DATABASE }], VOLUME),
  GIT_SHA: (image, GIT_SHA) => releaseOf([{ image, ...variables({ GIT_SHA }) }]),
  'a sealed setting of Flask': (image) =>
    releaseOf([{ image, ...sealed('FLASK_SQLALCHEMY_DATABASE_URI') }]),
  'a sealed setting of Django': (image) =>
    releaseOf([{ image, ...sealed('DJANGO_AWS_ACCESS_KEY_ID') }]),
  'two images and MNEMONIC, with guarded start': (image) =>
    releaseOf(
      [{ image, ...variables({ MNEMONIC: 'sealed.MNEMONIC' }) }, { image: imageOf(2) }],
      {},
      { guardedStart: true },
    ),
  'PostgreSQL without provenance': (image) =>
    releaseOf([{ image }, { image: postgresOf(8), ...DATABASE }], VOLUME),
}

test.each(Object.entries(HONEST))(
  'one acceptance verifies five releases of an app with %s',
  async (_, make) => {
    const history = VERSIONS.map((version) => make(imageOf(version), commitOf(version)))
    for (const strict of [false, true]) {
      const options = { strict, encryptedEnv: 'ab' }
      const { hashes: accepted } = await inspect(history.slice(0, 1), options)
      expect(accepted.length).toBeLessThanOrEqual(1)
      expect(await inspect(history, { ...options, accepted })).toMatchObject({
        title: 'Verified',
        report: { exitCode: 0 },
      })
    }
  },
)

test.each(Object.entries(FEATURES).filter(([, { result }]) => result !== 'passed'))(
  '--strict is no weaker than the default for a pod with %s',
  async (_, feature) => {
    const history = [envOf(workloadOf(feature))]
    const { title, shown, hashes: accepted } = await inspect(history, { strict: true })
    const after = await inspect(history, { strict: true, accepted })
    if (feature.result === 'failed') return expect(after.title).toBe('Verification failed')
    expect([title, after.title, shown]).toEqual([
      'Needs review',
      'Verified',
      expect.stringContaining(feature.shows ?? ''),
    ])
  },
)

type Mutant = [path: string, value: unknown]
type Schema = {
  shape?: Record<string, Schema>
  def?: Record<string, Schema | undefined>
  safeParse: (value: unknown) => { success: boolean }
}

/** A field that is absent is added with the first two of these values that its schema accepts. */
const SAMPLES = [
  ...[
    true,
    false,
    1,
    APP,
    '/other',
    'http://127.0.0.1:2',
    'v1',
    'configfs-tsm',
    'eigenx-tdx',
    'ab'.repeat(96),
  ],
  ...[['other'], [1, 0], ['http://127.0.0.1:2'], { exec: { command: ['other'] } }, {}],
  ...[
    [{ name: 'other', image: imageOf(1) }],
    [{ action: 'Restart' }],
    [{ configMapRef: { name: 'other' } }],
    [],
  ],
  ...[
    { name: 'data', mounts: [{ container: 0, path: '/data' }] },
    { name: 'other', key: 'k' },
    { claimName: 'other' },
  ],
]

function unwrap(schema: Schema | undefined): Schema | undefined {
  return schema?.def?.innerType ? unwrap(schema.def.innerType) : schema
}

/** Changes and removes every part of `value`, and adds each field of its schema and an unknown one. */
function mutate(value: unknown, outer: Schema | undefined, path: string): Mutant[] {
  if (typeof value === 'string')
    return [[path, value.slice(0, -1) + (value.endsWith('2') ? '3' : '2')]]
  if (typeof value === 'number') return [[path, value + 1]]
  if (typeof value === 'boolean') return [[path, !value]]
  const schema = unwrap(outer)
  if (Array.isArray(value))
    return value.flatMap((item, at): Mutant[] => [
      [path, value.toSpliced(at, 1)],
      ...mutate(item, schema?.def?.element, path).map(
        ([name, one]): Mutant => [name, value.with(at, one)],
      ),
    ])
  const table = Object(value)
  return [...new Set([...Object.keys({ ...table, ...schema?.shape }), 'further'])].flatMap(
    (key): Mutant[] => {
      const [{ [key]: part, ...others }, field, name] = [
        table,
        schema?.shape?.[key],
        `${path}.${key}`,
      ]
      const put = ([at, one]: Mutant): Mutant => [at, { ...table, [key]: one }]
      if (part !== undefined) return [[name, others], ...mutate(part, field, name).map(put)]
      const samples = field ? SAMPLES.filter((one) => field.safeParse(one).success) : ['other']
      expect(samples, `SAMPLES needs a value for ${name}`).not.toEqual([])
      return samples.slice(0, 2).map((one) => put([name, one]))
    },
  )
}

describe('under --strict, a mutant changes the verdict or the review’s hash', {
  timeout: 300_000,
}, async () => {
  const container = {
    ...{
      name: 'app',
      image: imageOf(1),
      command: ['node'],
      args: ['main.mjs'],
      workingDir: '/srv',
    },
    env: [
      { name: 'PORT', value: '81' },
      { name: 'TOKEN', value: SEALED },
      { name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
    ],
    ...mount('/data'),
    lifecycle: { preStop: { exec: { command: ['stop'] } } },
    securityContext: {
      runAsUser: 5,
      runAsGroup: 5,
      capabilities: { add: ['IPC_LOCK'], drop: ['KILL'] },
    },
  }
  const sysctls = [{ name: 'net.core.somaxconn', value: '1024' }]
  const spec = { containers: [container], securityContext: { sysctls }, ...VOLUME }
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' }, spec }
  const base = releaseOfPod(pod)
  const options = { strict: true, encryptedEnv: 'ab' }

  /** A mutant that `prepare` refuses is no release, and one with the same initdata and pins is the same release. */
  async function listUnnoticed(
    verified: Env,
    mutants: Mutant[],
    release: (value: unknown) => Env,
  ): Promise<string[]> {
    const { hashes: accepted } = await inspect([verified], options)
    expect((await inspect([verified], { ...options, accepted })).title).toBe('Verified')
    const unnoticed = new Set<string>()
    let noticed = 0
    for (const [path, value] of mutants) {
      const env = unlessRefused(() => release(value))
      if (env === undefined || JSON.stringify(env) === JSON.stringify(verified)) continue
      const { title, hashes } = await inspect([env], { ...options, accepted })
      if (title === 'Verified' && String(hashes) === String(accepted)) unnoticed.add(path.slice(1))
      else noticed++
    }
    expect(noticed).toBeGreaterThan(10)
    return [...unnoticed].sort()
  }
  const pathsOf = (reasons: Record<string, string[]>): string[] =>
    Object.values(reasons).flat().sort()

  test('a mutation of the manifest is detected, except in the listed fields', async () => {
    const mutants = mutate(pod, Object({ shape: { spec: podSpec } }), '')
    expect(await listUnnoticed(base, mutants, (one) => releaseOfPod(one))).toEqual(
      pathsOf({
        'another attested digest is an ordinary upgrade': ['spec.containers.image'],
        'the signature of a sealed reference selects no secret': ['spec.containers.env.value'],
        'every pod gets these unless it opts out': [
          'spec.automountServiceAccountToken',
          'spec.enableServiceLinks',
        ],
      }),
    )
    const other = { ...container, env: container.env.with(0, { name: 'PORT', value: '82' }) }
    const { shown } = await inspect([releaseOf([other], spec)], options)
    expect(shown).toContain('PORT=82')
  })

  test('a mutation of eigenx.toml is detected, except in the listed keys', async () => {
    const config = { ...parse(CONFIG), attestation: {} }
    const release = (one: unknown): Env =>
      releaseOfPod(pod, { files: { 'eigenx.toml': stringify(one) } })
    expect(
      await listUnnoticed(release(config), mutate(config, Object(DocumentSchema), ''), release),
    ).toEqual(
      pathsOf({
        'the default, spelled out': ['version', 'test', 'attestation'],
        'false only turns deprecated requests off': ['allow_socket_get'],
        'the pins and the operators decide the method': ['attestation.method'],
        'bootstrap servers are not trusted': ['operators.bootstrap_urls'],
        'a pod without RPC providers reads no contract': [
          'allocation_manager',
          'app_controller',
          'epoch_log',
          'key_registrar',
        ].map((key) => `operators.${key}`),
      }),
    )
  })

  test('a mutation of a pin or public value is detected, except in the listed pins', async () => {
    const added: Record<keyof typeof PIN_KEYS, string> = {
      initdata: `${base[PIN_KEYS.initdata]},${'a'.repeat(96)}`,
      images: digestOf(9),
      layerRoots: `${digestOf(9)}=${'a'.repeat(64)}`,
      minBinding: 'report_data',
      allowLogs: 'true',
      methods: 'eigenx-snp,ecdsa',
      measurements: 'a'.repeat(96),
      machines: 'a'.repeat(128),
      tdxStatuses: 'UpToDate',
      minimumSnpTcb: 'Milan=snp24',
      refusedMarks: 'tcb-grace',
      keyGenerations: '1,0',
      previous: '1=2027-01-15T10:00:00Z',
    }
    const verified = { ...base, API_URL: 'a' }
    const mutants = [
      ...mutate(verified, undefined, ''),
      ...Object.entries({ ...PIN_KEYS, further: 'EIGENX_TEE_FURTHER' }).map(
        ([key, pin]): Mutant => [`.${key}`, { ...verified, [pin]: Object(added)[key] ?? 'other' }],
      ),
    ]
    expect(await listUnnoticed(verified, mutants, Object)).toEqual(
      pathsOf({
        'the initdata pin overrides these': ['images', 'layerRoots', 'allowLogs'],
        'these only narrow the operators’ policy, which History compares with the network file': [
          PIN_KEYS.methods,
          'measurements',
          'machines',
          'tdxStatuses',
          'minimumSnpTcb',
          'refusedMarks',
        ],
        'these select the holders, and each holder is inspected': ['keyGenerations', 'previous'],
      }),
    )
  })
})
