/** What `strict = "0.8"` adds, through the commands and their files. `histories.test.ts` searches the rule itself. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { readAppReleases } from '../../../sdk/chain/app-releases.ts'
import type { Release } from '../../../sdk/chain/types.ts'
import * as size from '../../../toolkit/chain/release-size.ts'
import { sendSteps } from '../../../toolkit/chain/send.ts'
import { runGit } from '../../../toolkit/cli/git.ts'
import type { Io } from '../../../toolkit/io.ts'
import { preparePod } from '../../../toolkit/release/prepare/prepare.ts'
import { describePlan } from '../../../toolkit/release/publish/outcome-text.ts'
import { publishFolder, rollBack } from '../../../toolkit/release/publish/publish.ts'
import * as rollback from '../../../toolkit/release/publish/rollback.ts'
import { releaseSteps } from '../../../toolkit/release/publish/transactions.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles, imageOf } from './deploy-kit.ts'
import { APP, checkout, type Files } from './kit.ts'
import { at, draft, edited, image, ioOf, OFFLINE, released, STALE } from './teammates-kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

const STRICT = 'strict = "0.8"\n'

async function propose(files: Files, { isExecuted = true, ...options }): Promise<void> {
  if (!isExecuted) vi.mocked(releaseSteps).mockResolvedValueOnce([])
  vi.mocked(sendSteps).mockResolvedValueOnce({ status: 'unsigned', batch: {} })
  expect((await deployFiles(files, options)).status).toBe('unsigned')
}

/** A real repository, into which `commit` copies a checkout. */
function repository() {
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-git-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null')
  const git = (line: string) =>
    execFileSync('git', `-c user.name=T -c user.email=t@example.com ${line}`.split(' '), {
      cwd: folder,
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim()
  git('init')
  const commit = (files: Files): string => {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), content)
    }
    for (const line of ['add -A', 'commit -m work']) git(line)
    return git('rev-parse HEAD')
  }
  return { commit, git, io: { git: (args: readonly string[]) => runGit(args, folder) } }
}

async function back(files: Files, to: Release | undefined, io = {}): Promise<string> {
  vi.spyOn(rollback, 'chooseRollback').mockResolvedValue(to ?? expect.unreachable())
  return (await rollBack(ioOf(files, io), 'release', OFFLINE)).nextSteps?.join('\n') ?? ''
}

test.each([
  [STRICT, STALE],
  ['strict = "0.7"\n', []],
])('with %j, a disclosure that a Safe began and a teammate ended needs %j', async (line, flags) => {
  const own = edited(await released(draft(line)), 'info', 'debug')
  await propose(own, {})
  own['eigenx.release.toml'] = `disclose = true\n${line}`
  await propose(own, {})
  const other = { ...own, 'eigenx.release.toml': line }
  expect((await deployFiles(other, { ...image(1), allowUnverifiable: true })).starts).toBe(1)
  const result = await deployFiles(own, image(2))
  expect([result.flags, result.said.includes('strict = "0.8"')]).toEqual([flags, line !== STRICT])
})

test('a folder is not stale for a proposal whose execution it has not waited for', async () => {
  const first = edited(await released(draft(STRICT)), 'info', 'debug')
  await propose(first, {})
  const second = edited(first, 'debug', 'warn')
  await propose(second, { isExecuted: false })
  expect((await deployFiles(second)).flags).toEqual([])
})

test('a folder whose change an outdated proposal has undone is told so, and is not sent for a commit that it has', async () => {
  const { commit, io } = repository()
  const main = await released(draft(STRICT))
  commit(main)
  const first = chain.current ?? expect.unreachable()
  await deployFiles({ ...main }, image(1), io)
  const proposal = chain.current ?? expect.unreachable()
  chain.current = first
  const own = await released(edited(main, 'info', 'debug'))
  chain.current = proposal
  const { flags, publication } = await deployFiles(own, image(2), io)
  expect(flags).toEqual(STALE)
  expect(describePlan(publication?.changes ?? [])).toMatch(/LEVEL\. A rollback or an outdated Safe/)
})

test('a folder without the app’s sources.json is stale', async () => {
  await released(draft(STRICT))
  expect((await deployFiles(draft(STRICT), image(1))).flags).toEqual(STALE)
})

test('a release that is too large for its record says so', async () => {
  vi.spyOn(size, 'fitsTransaction').mockReturnValue(false)
  expect((await deployFiles(draft(STRICT))).said).toContain('too large to record')
})

test('a job follows its commits, but does not undo a rollback, which names the job’s commands', async () => {
  const { commit, io } = repository()
  const main = await released(draft(STRICT))
  const job = async (level: string, version: number) =>
    (await deployFiles(edited(main, 'info', level), image(version), io)).flags
  const good = commit(edited(main, 'info', 'good'))
  expect(await job('good', 1)).toEqual([])
  const { current } = chain
  commit(edited(main, 'info', 'bad'))
  expect(await job('bad', 2)).toEqual([])
  const commands = await back(edited(main, 'info', 'bad'), current, io)
  expect(commands).toContain(`git worktree add --detach "$old" ${good}`)
  expect(commands).toContain(`eigenx-tee deploy --image 'app=${imageOf(1)}'`)
  expect(await job('bad', 3)).toEqual(STALE)
})

test('a commit does not vouch for the end of a change that never was in git', async () => {
  const { commit, io } = repository()
  const main = await released(draft(STRICT))
  commit(main)
  const own = await released(edited(main, 'info', 'debug'))
  const other = await released(edited(main, 'info', 'debug'))
  expect((await deployFiles(edited(other, 'debug', 'info'), {}, io)).starts).toBe(1)
  expect((await deployFiles(own, image(1), io)).flags).toEqual(STALE)
})

test('a rollback takes the manifest from the folder or from git, or says that neither has it', async () => {
  const { commit, io } = repository()
  const main = await released(draft(STRICT))
  const { current } = chain
  const next = await released(edited(main, 'info', 'bad'))
  expect(await back({ ...main }, current)).toMatch(/^ {2}eigenx-tee deploy$/m)
  expect(await back(next, current, io)).toContain('No commit')
  const edit = commit(edited(main, 'info', 'unprepared'))
  expect(await back(next, current, io)).toContain(`git show ${edit}:./release/pod.yaml | kubectl`)
  const whole = commit({ ...main, 'release/other': '' })
  expect(await back(next, current, io)).toContain(`"$old" ${whole}`)
})

test('a rollback takes no manifest from a branch that is not merged', async () => {
  const { commit, git, io } = repository()
  const main = await released(draft(STRICT))
  const { current } = chain
  const next = await released(edited(main, 'info', 'bad'))
  commit(next)
  git('switch -c proposal')
  commit(main)
  git('switch -')
  expect(await back(next, current, io)).toContain('No commit')
})

test('rollback signs with the key that deploy would use', async () => {
  const app = checkout(await released(draft(STRICT)))
  vi.spyOn(rollback, 'chooseRollback').mockResolvedValue(chain.current ?? expect.unreachable())
  expect((await app.run('release rollback')).said).toContain('Publishing with the account')
})

test('an unchanged deploy after a rollback does not hide a teammate’s disclosure', async () => {
  const main = await released(draft(STRICT))
  const { current } = chain
  const bad = await released(edited(main, 'info', 'bad'))
  await back(bad, current)
  await released({ ...main, 'eigenx.release.toml': `disclose = true\n${STRICT}` })
  const own = await released(edited(bad, 'bad', 'info'))
  expect((await deployFiles(own, { ...image(1), allowUnverifiable: true })).flags).toEqual(STALE)
})

test('a commit does not vouch for a disclosure that --disclose began', async () => {
  const { commit, io } = repository()
  const main = await released(draft(STRICT))
  commit(main)
  expect((await deployFiles({ ...main }, { disclose: true }, io)).starts).toBe(1)
  const result = await deployFiles({ ...main }, { ...image(1), allowUnverifiable: true }, io)
  expect(result.flags).toEqual(STALE)
})

test('a chosen image may replace an unseen image only if it is new', async () => {
  const main = await released(draft(STRICT))
  await deployFiles({ ...main }, image(1))
  expect((await deployFiles({ ...main }, image(0))).flags).toEqual(STALE)
  expect((await deployFiles({ ...main }, image(2))).flags).toEqual([])
})

test('the rerun of a job does not bring back a withdrawn image after a later release', async () => {
  const main = await released(draft(STRICT))
  const job = async (version: number, options = {}) =>
    (await deployFiles({ ...main }, { ...image(version), ...options })).flags
  await job(1)
  const { current } = chain
  await job(2)
  await back({ ...main }, current)
  expect([await job(3), await job(2)]).toEqual([[], STALE])
  await job(2, { allowStale: true })
  const own = edited(main, 'info', 'debug')
  for (const version of [4, 2]) expect((await deployFiles(own, image(version))).flags).toEqual([])
})

test('a chosen image does not bring back a container that a teammate removed', async () => {
  const side = `        - { name: side, image: "${imageOf(8)}" }\n`
  const io: Partial<Io> = {
    readImage: async ({ digest = '' }) => ({ digest, config: { cmd: ['/side'] } }),
  }
  const main = edited(draft(STRICT), 'containers:\n', `containers:\n${side}`)
  expect((await deployFiles(main, {}, io)).starts).toBe(1)
  expect((await deployFiles(edited(main, side, ''), {}, io)).starts).toBe(1)
  const { flags, publication } = await deployFiles(main, { image: [`side=${imageOf(9)}`] }, io)
  expect(flags).toEqual(STALE)
  expect(describePlan(publication?.changes ?? [])).not.toContain('To keep that image')
})

test('a disclosure by a folder with another record key is not ended unseen', async () => {
  const main = await released(draft(STRICT))
  const other = draft(`disclose = true\n${STRICT}`)
  expect((await deployFiles(other, { allowStale: true })).starts).toBe(1)
  const { flags } = await deployFiles({ ...main }, { ...image(1), allowUnverifiable: true })
  expect(flags).toEqual(STALE)
  expect((await deployFiles(main, { ...image(1), disclose: true })).flags).toEqual([])
})

test('the end of disclosure by a folder with another record key is not undone unseen', async () => {
  const main = await released(draft(`disclose = true\n${STRICT}`))
  const other = checkout({ ...main, 'eigenx.release.toml': STRICT })
  await other.run('secrets set TOKEN', 'value')
  const { 'release/sources.json': _, ...keyless } = other.files
  expect((await deployFiles(keyless, { allowStale: true, allowUnverifiable: true })).starts).toBe(1)
  const own = { ...other.files, 'eigenx.release.toml': `disclose = true\n${STRICT}` }
  expect((await deployFiles(edited(own, 'info', 'debug'))).flags).toEqual(STALE)
})

test('a folder has seen its own rollback past a pending release', async () => {
  const main = await released(draft(STRICT))
  const first = chain.current
  await deployFiles(main, image(1))
  const { current } = chain
  const own = await released(edited(main, 'info', 'bad'))
  const releases = { status: 'STARTED', current, pending: chain.current, creator: APP }
  vi.mocked(readAppReleases).mockResolvedValueOnce(Object(releases))
  await back(own, first)
  expect((await deployFiles(edited(own, 'bad', 'fixed'), image(2))).flags).toEqual([])
})

test('the advice blames no rollback while the chain has the release that the folder knows', async () => {
  const { commit, io } = repository()
  const main = await released(draft(STRICT))
  commit(main)
  const other = await released(edited(main, 'info', 'debug'))
  expect((await deployFiles(edited(other, 'debug', 'info'), {}, io)).starts).toBe(1)
  const { publication } = await deployFiles(edited(main, 'info', 'warn'), {}, io)
  expect(describePlan(publication?.changes ?? [])).toMatch(/has not seen\. No commit/)
})

test('a commit does not vouch for an image that --resolve-tags supplied', async () => {
  const publish = (files: Files) => publishFolder(ioOf(files, at(1)), 'release', OFFLINE)
  const build = async (files: Files, version: number) => {
    const digest = imageOf(version).replace(/.*@/, '')
    const io = ioOf(files, { readImage: async () => ({ digest, config: {} }) })
    const flags = { config: 'eigenx.toml', pod: 'pod.yaml', out: 'release', resolveTags: true }
    await preparePod(io, flags, String(files['pod.yaml']))
    expect((await publish(files)).status).toBe('final')
  }
  const main = edited(draft(STRICT), imageOf(0), 'registry.example.com/app:main')
  await build(main, 1)
  for (const version of [2, 3]) await build({ ...main }, version)
  expect((await publish(main)).missingFlags).toEqual(STALE)
})

test('release publish does not fail on a manifest that it cannot read', async () => {
  const main = await released(draft(''))
  const files = { ...main, 'pod.yaml': Uint8Array.of(0xc3, 0x28) }
  expect((await publishFolder(ioOf(files, at(1)), 'release', OFFLINE)).status).toBe('final')
})

test('a withdrawn image needs the flag also in the folder that has published since', async () => {
  const main = await released(draft(STRICT))
  const { current } = chain
  await deployFiles(main, image(1))
  await back(main, current)
  const own = edited(main, 'info', 'debug')
  expect((await deployFiles(own, image(2))).flags).toEqual([])
  expect((await deployFiles(own, image(1))).flags).toEqual(STALE)
})

test('a rollback’s commands name the image of a tag that has moved since', async () => {
  const { commit, io } = repository()
  const main = edited(await released(draft('')), imageOf(0), 'registry.example.com/app:main')
  commit(main)
  const job = async (version: number) => {
    const readImage = async () => ({ digest: imageOf(version).replace(/.*@/, ''), config: {} })
    expect((await deployFiles({ ...main }, {}, { ...io, readImage })).starts).toBe(1)
    return chain.current
  }
  const good = await job(1)
  await job(2)
  expect(await back(main, good, io)).toContain(`eigenx-tee deploy --image 'app=${imageOf(1)}'`)
})
