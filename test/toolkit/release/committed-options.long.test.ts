/** A CI job commits no sources.json, so only its commits show which options it has seen. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { publishFolder } from '../../../toolkit/release/publish/publish.ts'
import { fakeChain } from './chain-kit.ts'
import { deployFiles } from './deploy-kit.ts'
import { checkout, type Files } from './kit.ts'
import { at, draft, image, ioOf, OFFLINE, STALE } from './teammates-kit.ts'

const SETTINGS = 'strict = "0.9"\n[prepare]\n'
const withOption = (files: Files, line: string): Files => ({
  ...files,
  'eigenx.release.toml': SETTINGS + line,
})

beforeEach(() => void fakeChain())
afterEach(() => void vi.restoreAllMocks())

test.each(['', 'strip_comments = false'])(
  'a job deploys the second committed change of an option, to %j',
  async (second) => {
    const main = draft(SETTINGS)
    await deployFiles(main, {}, at(0))
    const first = 'strip_comments = true'
    expect((await deployFiles(withOption(main, first), image(1), at(1))).starts).toBe(1)
    expect((await deployFiles(withOption(main, second), image(2), at(2))).starts).toBe(1)
    expect((await deployFiles(withOption(main, first), image(3), at(1))).flags).toEqual(STALE)
  },
)

test.each([
  ['', STALE],
  ['allow_logs = true', []],
])(
  'after a release with --allow-logs and the committed line %j, a job without both needs %j',
  async (line, flags) => {
    const main = draft(SETTINGS)
    await deployFiles(main, {}, at(0))
    const teammate = checkout(withOption(main, line))
    await teammate.prepare('--allow-logs')
    expect((await publishFolder(ioOf(teammate.files, at(1)), 'release', OFFLINE)).status).toBe(
      'final',
    )
    expect((await deployFiles({ ...main }, image(1), at(2))).flags).toEqual(flags)
  },
)
