// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
/** Random series of edits to every kind of source. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { appOf, containersOf, IMPORT, INIT, PREPARE, strictApp } from './follow-kit.ts'
import { attempt } from './kit.ts'

type Service = {
  image: string
  environment: Record<string, string>
  env_file: string[]
  volumes: string[]
  secrets: string[]
  configs: string[]
  depends_on: string[]
}

/** Every private value has this word. */
const HIDDEN = 'zq7hush'
const NAMES = ['TOKEN', 'DB_PASSWORD', 'SITE']
const ENV_FILES = ['.env', 'a.env', 'b.env']
const MOUNTS = ['./list.txt:/etc/list.txt', './conf:/etc/conf', 'data:/data', './.env:/app/.env']
const TEXTS = [
  '${TOKEN}',
  'x://u:${DB_PASSWORD:-public}@h',
  'k=${SITE}',
  '${TOKEN}:${SITE}',
  'plain',
]

function createProject() {
  let count = 0
  const newService = (): Service => ({
    image: 'app:1',
    environment: {},
    env_file: [],
    volumes: [],
    secrets: [],
    configs: [],
    depends_on: [],
  })
  const services: Record<string, Service> = { s0: newService(), s1: newService() }
  const variables: Record<string, Record<string, string>> = {
    '.env': { TOKEN: `${HIDDEN}-first` },
    'a.env': {},
    'b.env': {},
  }
  const files: Record<string, string> = {
    'list.txt': 'text-list',
    'conf/a.conf': 'text-a',
    'session.txt': `${HIDDEN}-session`,
  }
  let content = 'plain'
  const pick = <T>(list: readonly T[], at: number) => list[at % list.length] as T
  const toggle = (list: string[], item: string) =>
    list.includes(item) ? list.splice(list.indexOf(item), 1) : list.push(item)
  // Some values fit into a URL, and others need their text sealed whole.
  const secret = (at: number) => `${HIDDEN}${pick(['-', '+/', '#', ' '], at)}${count++}`
  const edits: ((service: Service, a: number, b: number) => unknown)[] = [
    (_, a, b) => Object.assign(variables['.env'] ?? {}, { [pick(NAMES, a)]: secret(b) }),
    (_, a, b) =>
      Object.assign(variables[pick(ENV_FILES, a)] ?? {}, { [pick(NAMES, b)]: secret(a) }),
    (one, a, b) => Object.assign(one.environment, { [pick(NAMES, a)]: pick(TEXTS, b) }),
    (one, a) => delete one.environment[pick(NAMES, a)],
    (one, a) => toggle(one.env_file, pick(ENV_FILES, a)),
    (one, a) => toggle(one.volumes, pick(MOUNTS, a)),
    (one) => toggle(one.secrets, 'session'),
    (one) => toggle(one.configs, 'site'),
    (one) => Object.assign(one, { image: `app:${count++}` }),
    (one) => one !== services.s0 && toggle(one.depends_on, 's0'),
    () => (services.s2 ? delete services.s2 : Object.assign(services, { s2: newService() })),
    (_, a) =>
      Object.assign(files, {
        [pick(['list.txt', 'conf/a.conf', 'conf/b.conf'], a)]: `text-${count++}-end`,
      }),
    () => delete files['conf/b.conf'],
    (_, a) => Object.assign(files, { [pick(['session.txt', 'conf/tls.key'], a)]: secret(a) }),
    (_, a) => {
      content = pick(TEXTS, a)
    },
  ]
  return {
    edit: ([kind = 0, service = 0, a = 0, b = 0]: number[]) =>
      pick(edits, kind)(pick(Object.values(services), service), a, b),
    /** A new file takes the place of another one, or joins a folder. */
    mountFile([a = 0, service = 0]: number[]) {
      const one = pick(Object.values(services), service)
      const path = `${pick(['', 'conf/', 'conf/deep/'], a)}new${count}`
      files[path] = `text-${count++}-end`
      const [source, target] = path.includes('/') ? ['conf', 'conf'] : [path, 'moved']
      one.volumes = [
        ...one.volumes.filter((old) => !old.endsWith(target)),
        `./${source}:/etc/${target}`,
      ]
    },
    write: () => ({
      ...files,
      ...Object.fromEntries(
        Object.entries(variables).map(([path, values]) => [
          path,
          Object.entries(values).reduce((text, [name, value]) => `${text}${name}=${value}\n`, ''),
        ]),
      ),
      'compose.yaml': JSON.stringify({
        services,
        secrets: { session: { file: 'session.txt' } },
        configs: { site: { content } },
        volumes: { data: {} },
      }),
    }),
  }
}

function freshPod(sources: Record<string, string>) {
  const fresh = attempt(sources['compose.yaml'] ?? '', sources)
  if ('obstacles' in fresh) throw new Error(JSON.stringify(fresh.obstacles))
  const secrets = Object.fromEntries(fresh.secrets.map(({ name, value = '' }) => [name, value]))
  return containersOf(fresh.manifest, secrets)
}

const edit = fc.array(fc.noBias(fc.nat(599)), { minLength: 4, maxLength: 4 })
const step = fc.array(edit, { minLength: 4, maxLength: 8 })

it('after each import, the containers have what a fresh conversion gives them', async () => {
  const series = fc.array(step, { minLength: 5, maxLength: 5 })
  const property = fc.asyncProperty(series, async (steps) => {
    const project = createProject()
    const app = appOf(project.write())
    await app.run(INIT)
    // With an edit of the user, every later conversion is merged.
    app.edit('pod.yaml', 'replicas: 1', 'replicas: 1\n  minReadySeconds: 7')
    for (const edits of steps) {
      edits.forEach(project.edit)
      const sources = project.write()
      delete app.files['conf/b.conf']
      Object.assign(app.files, sources)
      const said = await app.run(IMPORT)
      expect(app.pod()).toEqual(freshPod(sources))
      expect(said + app.committed()).not.toContain(HIDDEN)
    }
    await app.run(PREPARE)
    expect(app.text('release/pod.yaml')).toContain('minReadySeconds: 7')
    expect(app.committed()).not.toContain(HIDDEN)
  })
  await fc.assert(property, { numRuns: 4, endOnFailure: true })
})

it('with strict = "0.10", no import publishes a file without the user’s answer', async () => {
  const counts = { stop: 0, '': 0, public: 0 }
  const answer = fc.noBias(fc.constantFrom('' as const, 'public' as const))
  const series = fc.array(fc.tuple(step, edit, answer), { minLength: 6, maxLength: 6 })
  const property = fc.asyncProperty(series, async (steps) => {
    const project = createProject()
    const app = strictApp(project.write())
    await app.answer(INIT)
    const answers = new Map<string, string>()
    for (const [edits, move, answer] of steps) {
      edits.forEach(project.edit)
      project.mountFile(move)
      const sources = project.write()
      delete app.files['conf/b.conf']
      Object.assign(app.files, sources)
      const before = app.committed()
      if ((await app.attempt(IMPORT)).code !== 0) {
        counts.stop++
        expect(app.committed()).toBe(before)
        const { code, said } = await app.attempt(IMPORT, '', { ask: async () => answer })
        expect([code, said]).toEqual([0, expect.any(String)])
        for (const [, path = ''] of said.matchAll(/(?:mounts|^ ) \.\/(\S+)$/gm)) {
          expect(answers.get(path)).not.toBe('')
          answers.set(path, answer)
          counts[answer]++
        }
      }
      for (const [path, text] of Object.entries(sources))
        if (text.startsWith('text-') && answers.get(path) !== 'public')
          expect(app.committed(), path).not.toContain(text)
      expect(app.pod()).toEqual(freshPod(sources))
      expect(app.committed()).not.toContain(HIDDEN)
    }
  })
  await fc.assert(property, { numRuns: 4, endOnFailure: true })
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(0)
})
