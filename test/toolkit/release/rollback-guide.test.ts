/** Runs the two blocks of "Roll back" in upgrade-an-app.md, after a teammate has replaced a leaked password. */
import { readFileSync } from 'node:fs'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { Io } from '../../../toolkit/io.ts'
import { fakeChain } from './chain-kit.ts'
import { deployFiles, imageOf, manifestOf } from './deploy-kit.ts'
import { APP, checkout, decrypt, type Files } from './kit.ts'
import { at, draft, image, STALE } from './teammates-kit.ts'

const PAGE = readFileSync(
  new URL('../../../docs/how-to/upgrade-an-app.md', import.meta.url),
  'utf8',
)
const SECTION = PAGE.split(/^#+ /m).find((section) => section.startsWith('Roll back')) ?? ''
const BLOCKS = [...SECTION.matchAll(/```sh\n([^`]*)\n```/g)].map(([, block = '']) => block)
const RESTORE = 'git checkout HEAD~1 -- pod.yaml\n'
const DEPLOY = /^eigenx-tee deploy( --image \S+:1\.0)?( --allow-stale)?$/

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

async function withPassword(files: Files, password: string): Promise<Files> {
  const app = checkout(files)
  expect((await app.run('secrets set DB_PASSWORD', password)).code).toBe(0)
  return app.files
}

/** Deploys each version of the sources, and then commits it. */
function openHistory() {
  const commits: Files[] = []
  const gitAt = (head: number, isEdited: boolean): Pick<Io, 'git'> => at(head, isEdited ? ' M' : '')
  return {
    async release(sources: Files, options = {}): Promise<Files> {
      const files = { ...sources }
      const git = gitAt(commits.length, sources !== commits.at(-1))
      expect((await deployFiles(files, options, git)).starts).toBe(1)
      commits.push(files)
      return files
    },
    follow(block: string, commit: Files) {
      const head = commits.indexOf(commit) + 1
      const [, hasImage, hasFlag] =
        DEPLOY.exec(block.replace(RESTORE, '')) ?? expect.unreachable(block)
      const restores = block.startsWith(RESTORE)
      const files = {
        ...commit,
        ...(restores && { 'pod.yaml': commits[head - 2]?.['pod.yaml'] ?? '' }),
      }
      const options = { ...(hasImage && image(0)), allowStale: hasFlag !== undefined }
      return deployFiles(files, options, gitAt(head, restores))
    },
  }
}

describe.each([0, 1])('block %i of the guide', (index) => {
  const block = BLOCKS[index] ?? ''
  const start = () =>
    withPassword(
      draft('strict = "0.11"\n', manifestOf({ DB_PASSWORD: 'sealed.DB_PASSWORD' })),
      'leaked',
    )

  test('rolls back in a current checkout, and keeps the new password', async () => {
    const [chain, { release, follow }] = [fakeChain(), openHistory()]
    const first = await release(await start())
    const upgraded = await release(await withPassword(first, 'fresh'), image(1))

    expect(await follow(block, upgraded)).toMatchObject({ flags: [], starts: 1 })
    expect(chain.current?.imageDigest).toBe(imageOf(0).split('@')[1])
    expect(Object.values(decrypt(APP, chain.current?.encryptedEnv ?? ''))).toEqual(['fresh'])
  })

  test('stops in a checkout that lacks the new password', async () => {
    const [chain, { release, follow }] = [fakeChain(), openHistory()]
    const outdated = await release(await release(await start()), image(1))
    await release(await withPassword(outdated, 'fresh'))

    expect(await follow(block, outdated)).toMatchObject({ flags: STALE, starts: 0 })
    expect(Object.values(decrypt(APP, chain.current?.encryptedEnv ?? ''))).toEqual(['fresh'])
  })
})
