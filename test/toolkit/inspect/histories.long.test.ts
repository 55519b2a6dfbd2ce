/** Properties of generated histories, and of initdata that a publisher has changed by hand. */
import fc from 'fast-check'
import { parse, stringify } from 'smol-toml'
import { describe, expect, test } from 'vitest'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import type { Detail, Report } from '../../../toolkit/inspect/report.ts'
import { CONFIG, inspect, postgresOf, releaseOf, SEALED, variables } from './apps.ts'
import { editFiles, editPolicy, keeping, withRuleSet } from './edit.ts'
import type { Env } from './kit.ts'
import { imageOf } from './workloads.ts'

const strict = true
const guarded = (containers: object[], options = {}): Env =>
  releaseOf(containers, {}, { guardedStart: true, ...options })
const WALLET = variables({ MNEMONIC: 'sealed.MNEMONIC' })
const PORT = variables({ PORT: '81' })

/** No two kinds have the same settings. Each kind has a release for each of two images. */
const KINDS = Object.entries<(image: string) => Env>({
  'as built': (image) => releaseOf([{ image }]),
  port: (image) => releaseOf([{ image, ...PORT }]),
  'rule set 2': (image) => withRuleSet(releaseOf([{ image }]), 2),
  'rule set 3': (image) => withRuleSet(releaseOf([{ image, ...PORT }]), 3),
  'rule set 4': (image) => withRuleSet(releaseOf([{ image, ...PORT }]), 4),
  command: (image) => releaseOf([{ image, command: ['node', 'server.mjs', '--no-console'] }]),
  wallet: (image) => guarded([{ image, ...WALLET }]),
  'the owner’s wallet': (image) => guarded([{ image, ...variables({ MNEMONIC: 'sealed.SEED' }) }]),
  imported: (image) =>
    guarded([{ image, ...WALLET }], {
      files: { 'eigenx.toml': CONFIG.replace('derived', 'imported') },
    }),
  database: (image) => guarded([{ image, ...WALLET }, { image: postgresOf(8) }]),
  'public value': (image) => ({ ...releaseOf([{ image }]), MODE: 'test' }),
  'sealed loader': (image) => releaseOf([{ image, ...variables({ NODE_OPTIONS: SEALED }) }]),
}).map(([name, make]) => ({ name, releases: [1, 2].map(imageOf).map(make) }))

/** `keeps`: the release that its rollout window names, if that is an earlier one. */
type Event = { kind: string; image: number; generation: number; keeps: number }
type Story = { events: Event[]; isPending: boolean }

/** A history uses three kinds, so rollbacks are common. */
const stories = fc
  .shuffledSubarray(
    KINDS.map(({ name }) => name),
    { minLength: 3, maxLength: 3 },
  )
  .chain((kinds) => {
    const event = fc.record({
      kind: fc.constantFrom(...kinds),
      image: fc.nat(1),
      generation: fc.constantFrom(0, 0, 0, 0, 1),
      keeps: fc.constantFrom(9, 9, 9, 0, 1, 2),
    })
    return fc.record({
      events: fc.array(event, { minLength: 2, maxLength: 5 }),
      isPending: fc.boolean(),
    })
  })
const forAll = (check: (story: Story) => Promise<void>): Promise<void> =>
  fc.assert(fc.asyncProperty(stories, check), { numRuns: 40 })

function inspectStory(
  { events, isPending }: Story,
  options: { strict: boolean; accepted?: string[] },
) {
  const history = events.map(
    ({ kind, image, generation, keeps }, id): Env => ({
      ...KINDS.find(({ name }) => name === kind)?.releases[image],
      ...(generation > 0 && { [PIN_KEYS.keyGenerations]: String(generation) }),
      ...(keeps < id && keeping(keeps)),
    }),
  )
  const pending = isPending ? history.pop() : undefined
  return inspect(history, { ...options, ...(pending && { pending }) })
}

/** The kinds in the order in which they got the key, each with the release that began it. */
function listPeriods({ events, isPending }: Story): { id: number; kind: string }[] {
  const generations = events.slice(isPending ? -2 : -1).map(({ generation }) => generation)
  const holders = events.flatMap((event, id) =>
    generations.includes(event.generation) ? { ...event, id } : [],
  )
  return events
    .flatMap(({ keeps }, at) => holders.filter(({ id }) => id === at || (id === keeps && id < at)))
    .filter(({ kind }, at, all) => kind !== all[at - 1]?.kind)
}

const linesOf = ({ reviews }: Report): readonly Detail[] => reviews?.[0]?.lines ?? []

/** What a reader knows after each part of a review. */
function replay(lines: readonly Detail[]): string[][] {
  let settings = new Set<string>()
  const states = [settings]
  let heading = ''
  for (const [label, value] of lines) {
    if (label === 'release') {
      settings = new Set(value.includes('instead') ? [] : settings)
      states.push(settings)
    } else if (label === 'container' || label === 'pod') heading = value
    else if (label === '-') expect(settings.delete(`${heading}/${value}`)).toBe(true)
    else if (label !== '')
      settings.add(`${heading}/${label === '+' ? value : `${label}: ${value}`}`)
  }
  // Every kind has this image, also the kind that has no review.
  return states.map((state) => [...state].filter((line) => !line.startsWith('c0/image')).sort())
}

describe('for any history', { timeout: 300_000 }, async () => {
  const alone = new Map<string, string[] | undefined>()
  for (const { name, releases } of KINDS)
    alone.set(name, replay(linesOf((await inspect(releases, { strict })).report))[0])

  test('replaying the review yields the settings of each release', () =>
    forAll(async (story) => {
      const lines = linesOf((await inspectStory(story, { strict })).report)
      const periods = listPeriods(story)
      expect(replay(lines)).toEqual(periods.map(({ kind }) => alone.get(kind)))
      const ids = lines.flatMap(([label, value]) =>
        label === 'release' ? Number.parseInt(value, 10) : [],
      )
      expect(ids).toEqual(periods.slice(1).map(({ id }) => id))
    }))

  test('the review names exactly the older rule sets that had the key', () =>
    forAll(async (story) => {
      const { shown } = await inspectStory(story, { strict })
      const named = (text: string) => new Set(text.match(/(?<=rule set:? )\d/g))
      expect(named(shown)).toEqual(
        named(
          listPeriods(story)
            .map(({ kind }) => kind)
            .join(),
        ),
      )
    }))

  test('an acceptance outlasts a release exactly if that release changes no setting', () =>
    forAll(async (story) => {
      const earlier = { events: story.events.slice(0, -1), isPending: false }
      const [before, after = ''] = [earlier, story].map((one) =>
        listPeriods(one)
          .map(({ kind }) => kind)
          .join()
          .replace(/^as built,?/, ''),
      )
      const { hashes: accepted } = await inspectStory(earlier, { strict })
      const { report } = await inspectStory(story, { strict, accepted })
      const isCovered = (after === before || after === '') && !after.includes('sealed loader')
      expect(report.exitCode).toBe(isCovered ? 0 : 1)
    }))

  test('whatever fails or needs a review without --strict does so with it', () =>
    forAll(async (story) => {
      const lax = await inspectStory(story, { strict: false })
      const { open, hashes: accepted } = await inspectStory(story, { strict, accepted: lax.hashes })
      // With --strict, open settings are only a warning of Source: the releases' own rows stay open.
      expect([...open, 'Source']).toEqual(expect.arrayContaining(lax.open))
      if (lax.open.length > 0) expect(open).not.toEqual([])
      const failures = ({ rows }: Report) =>
        rows.filter(({ result }) => result === 'failed').map(({ name }) => name)
      const { report } = await inspectStory(story, { strict, accepted })
      expect(failures(report)).toEqual(failures(lax.report))
      expect(report.exitCode).toBe(failures(report).length === 0 ? 0 : 1)
    }))
})

describe('for hand-written initdata', { timeout: 300_000 }, () => {
  const honest = guarded(
    [{ ...variables({ MNEMONIC: 'sealed.MNEMONIC', TOKEN: 'sealed.TOKEN' }) }],
    { declaredPortsOnly: true, pinHosts: true },
  )

  test('a verified pod has the wallet in the variable that the review names', () => {
    const padding = fc.constantFrom('', '', ' ', '\t', '\n', '\u0085', '\u00a0', '\u3000', '_')
    const name = fc
      .tuple(padding, padding)
      .filter((ends) => ends.join('') !== '')
      .map((ends) => ends.join('MNEMONIC'))
    const property = fc.asyncProperty(
      name,
      fc.constantFrom(SEALED, 'words', undefined),
      async (name, value) => {
        const history = [
          editPolicy(honest, ({ first }) =>
            value ? first.env.push(`${name}=${value}`) : Object.assign(first, { open_env: [name] }),
          ),
        ]
        // kata-agent trims each name, and the last value of a name counts.
        const isReplaced = name.replaceAll('\u0085', ' ').trim() === 'MNEMONIC'
        for (const strict of [true, false]) {
          const { hashes: accepted, shown } = await inspect(history, { strict })
          expect(shown).toContain('wallet in variable MNEMONIC')
          const { title } = await inspect(history, { strict, accepted })
          if (isReplaced) expect(title).toBe('Verification failed')
          else if (/^\w+$/.test(name)) expect(title).toBe('Verified')
        }
      },
    )
    return fc.assert(property, { numRuns: 20 })
  })

  /** Changes and removes every part of a JSON value, and adds to each list and object. */
  function mutate(value: unknown, path: string): [string, unknown][] {
    if (typeof value === 'string')
      return [
        [path, `${value}x`],
        [path, ` ${value}`],
      ]
    if (typeof value !== 'object') return [[path, typeof value === 'number' ? value + 1 : !value]]
    const isList = Array.isArray(value)
    const entries = Object.entries(Object(value))
    const build = (list: [string, unknown][]): unknown =>
      isList ? list.map(([, item]) => item) : Object.fromEntries(list)
    return [
      [path, build([...entries, ['further', 'other']])],
      ...entries
        .slice(0, isList ? 5 : undefined)
        .flatMap(([key, part], at): [string, unknown][] => {
          const inner = isList ? path : `${path}.${key}`
          return [
            [`${inner} removed`, build(entries.toSpliced(at, 1))],
            ...mutate(part, inner).map(([name, one]): [string, unknown] => [
              name,
              build(entries.with(at, [key, one])),
            ]),
          ]
        }),
    ]
  }

  test('a mutant between two accepted releases is noticed, except in the listed places', async () => {
    const mutants: [string, Env][] = []
    editPolicy(honest, ({ data: original }) => {
      for (const [path, data] of mutate(original, 'policy'))
        mutants.push([path, editPolicy(honest, (policy) => Object.assign(policy, { data }))])
    })
    editFiles(honest, (original) => {
      const config = parse(original['eigenx.toml'] ?? '')
      for (const [path, container_guard] of mutate(config.container_guard, 'guard'))
        mutants.push([
          path,
          editFiles(honest, (files) =>
            Object.assign(files, { 'eigenx.toml': stringify({ ...config, container_guard }) }),
          ),
        ])
    })
    const { hashes: accepted } = await inspect([honest], { strict })
    const unnoticed = new Set<string>()
    for (const [path, mutant] of mutants) {
      const { report } = await inspect([honest, mutant, honest], { strict, accepted })
      if (report.exitCode === 0) unnoticed.add(path)
    }
    expect(mutants.length).toBeGreaterThan(100)
    const HARMLESS = {
      'the default': [
        'policy.containers.open_env removed',
        'policy.containers.stage removed',
        'policy.sysctls removed',
      ],
      'the primary group': ['policy.containers.user.additional_gids removed'],
      'the service account token, which is exempt': [
        'policy.containers.mounts removed',
        'policy.containers.mounts.read_only',
      ],
      'the host may add fewer variables': ['policy.env_patterns removed'],
      'it matters only if the CDH opens secrets, and then the release fails': [
        'policy.shared_scratch',
      ],
    }
    expect([...unnoticed].sort()).toEqual(Object.values(HARMLESS).flat().sort())
  })
})
