/** Seeded histories of the secrets files in a real git repository. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { readEnvironment } from '../../../sdk/environment.ts'
import { selectVariants } from '../../kit/variants.ts'
import { type Checkout, checkout } from '../release/kit.ts'
import { afterSecrets, keyless, person } from '../release/team-kit.ts'

const FILES = ['secrets.jwe', 'encryptedEnv.hex', '.gitattributes'].map((name) => `release/${name}`)
const HISTORIES = 8

const [owner, leaver] = [await person(), await person()]
const newcomers = (await Promise.all(Array.from({ length: 8 }, person))).map(({ key }) => key)
const base = await afterSecrets(owner, 'A=0', 'B=0', `add-recipient ${leaver.key}`)

type State = { values: Record<string, string>; recipients: string[] }
type Commit = State & { id: string }
const START: State = { values: { A: '0', B: '0' }, recipients: [owner.key, leaver.key] }

function repository() {
  const cwd = mkdtempSync(join(tmpdir(), 'eigenx-git-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const env = { PATH: readEnvironment('PATH'), HOME: cwd, GIT_CONFIG_NOSYSTEM: '1' }
  const settings = ['-c', 'user.name=dev', '-c', 'user.email=dev@example.com']
  const git = (...args: string[]): string =>
    execFileSync('git', [...settings, ...args], {
      cwd,
      env,
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim()
  const read = (): Checkout =>
    checkout({
      ...base.files,
      ...Object.fromEntries(FILES.map((path) => [path, readFileSync(join(cwd, path), 'utf8')])),
    })
  const commit = ({ files }: Checkout = read()): string => {
    for (const path of FILES) writeFileSync(join(cwd, path), files[path] ?? '')
    git('add', '.')
    git('commit', '--allow-empty', '-m', 'change')
    return git('rev-parse', 'HEAD')
  }
  git('init', '-b', 'main')
  mkdirSync(join(cwd, 'release'))
  return { git, read, commit, root: commit(base) }
}

/** The branches change different secrets, whose lines alternate in the file. */
const BRANCHES = { main: ['A', 'C'], feature: ['B', 'D'] } as const
const steps = fc.array(
  fc.tuple(fc.constantFrom('set', 'set', 'set', 'rm', 'add', 'remove'), fc.constantFrom(0, 1)),
  { minLength: 2, maxLength: 4 },
)
const histories = fc.sample(fc.record({ main: steps, feature: steps }), {
  numRuns: HISTORIES,
})

const combine = (main: State, feature: State): State['values'] =>
  Object.fromEntries([
    ...BRANCHES.main.map((name) => [name, main.values[name]]),
    ...BRANCHES.feature.map((name) => [name, feature.values[name]]),
  ])

it.each(selectVariants(histories, (_, index) => index === 0))(
  'secrets survive a merge, a rebase, each cherry-pick and each revert of history %#',
  async (history) => {
    const { git, read, commit, root } = repository()
    const unused = [...newcomers]
    async function grow(branch: keyof typeof BRANCHES): Promise<Commit[]> {
      git('checkout', '-B', branch, root)
      const state = structuredClone(START)
      const commits: Commit[] = []
      for (const [action, which] of history[branch]) {
        const [name, value] = [BRANCHES[branch][which], `${branch}${commits.length}`]
        let command = `${name}=${value}`
        if (action === 'add') {
          state.recipients.push(...unused.splice(0, 1))
          command = `add-recipient ${state.recipients.at(-1)}`
        } else if (action === 'remove' && state.recipients.length > 1)
          command = `remove-recipient ${state.recipients.pop()}`
        else if (action === 'rm' && name in state.values) {
          delete state.values[name]
          command = `rm ${name}`
        } else state.values[name] = value
        commits.push({ ...structuredClone(state), id: commit(await afterSecrets(read(), command)) })
      }
      return commits
    }
    /** Runs git commands from a branch's tip, and then `secrets merge`. */
    async function after(branch: string, ...commands: string[]): Promise<State> {
      git('checkout', '--detach', branch)
      for (const command of commands) {
        git(...command.split(' '))
        commit()
      }
      const merged = read()
      const shown = String(merged.files['release/secrets.jwe'])
        .match(/^team .*/gm)
        ?.join()
      const { code, said } = await merged.run('secrets merge')
      expect(code, `${commands}: ${said}`).toBe(0)
      const { out: recipients } = await keyless(merged).run('secrets recipients')
      expect(recipients).toContain(owner.key)
      for (const recipient of recipients) {
        expect(shown).toContain(`add=${recipient}`)
        expect(shown).not.toContain(`remove=${recipient}`)
      }
      return { values: merged.secrets(), recipients: recipients.sort() }
    }

    const [main, feature] = [await grow('main'), await grow('feature')]
    const [ours = START, theirs = START] = [main.at(-1), feature.at(-1)]
    const teamOf = (...sides: State[]): string[] =>
      [...new Set(sides.flatMap(({ recipients }) => recipients))]
        .filter((key) => key !== leaver.key || sides.every((side) => side.recipients.includes(key)))
        .sort()
    const both = { values: combine(ours, theirs), recipients: teamOf(ours, theirs) }
    expect(await after('main', 'merge --no-edit feature')).toEqual(both)
    expect(await after('feature', 'rebase main')).toEqual(both)
    for (const picked of feature) {
      const { values, recipients } = await after('main', `cherry-pick -n ${picked.id}`)
      expect(values).toEqual(combine(ours, picked))
      expect(teamOf(ours, picked)).toEqual(expect.arrayContaining(recipients))
    }
    for (const { id } of main.slice(0, -1)) {
      const { values, recipients } = await after('main', `revert -n ${id}`)
      expect(values).toEqual(ours.values)
      expect(ours.recipients).toEqual(expect.arrayContaining(recipients))
    }

    // Several operations, with no `secrets merge` between them.
    const backwards = feature.map(({ id }) => `cherry-pick -n ${id}`).reverse()
    const reverts = feature.map(() => `revert -n HEAD~${feature.length - 1}`)
    for (const commands of [backwards, [...backwards, ...reverts]])
      expect(combine(await after('main', ...commands), START)).toEqual(combine(ours, START))
    expect(combine(await after('feature', 'rebase main', 'revert -n HEAD~2'), START)).toEqual(
      combine(ours, START),
    )
  },
)
