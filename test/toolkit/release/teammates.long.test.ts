/** Less common ways to undo a teammate's change, to bring back a secret, or to publish a key. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { readSender } from '../../../toolkit/chain/app-chain.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { findDefaultSigner } from '../../../toolkit/cli/default-signer.ts'
import * as open from '../../../toolkit/network/open.ts'
import { isDisclosed } from '../../../toolkit/release/folder/disclosure.ts'
import { publishFolder } from '../../../toolkit/release/publish/publish.ts'
import { releaseSteps } from '../../../toolkit/release/publish/transactions.ts'
import { SECRETS_KEY } from '../../../toolkit/secrets/keys.ts'
import * as replaced from '../../../toolkit/secrets/replaced.ts'
import { type FakeChain, fakeChain } from './chain-kit.ts'
import { deployFiles, imageOf, manifestOf } from './deploy-kit.ts'
import { APP, checkout, configOf, type Files, readerOf } from './kit.ts'
import {
  at,
  draft,
  edited,
  image,
  ioOf,
  OFFLINE,
  released,
  STALE,
  STRICT,
} from './teammates-kit.ts'

let chain: FakeChain
beforeEach(() => {
  chain = fakeChain()
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

describe('a team', () => {
  test('a key file that is a pipe serves every step of a command', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'pipe-'))
    const keyFile = join(folder, 'key')
    execFileSync('mkfifo', ['-m', '600', keyFile])
    const [first] = await Promise.all([
      readSender({ keyFile }),
      writeFile(keyFile, '07'.repeat(32)),
    ])
    expect((await readSender({ keyFile })).sender).toBe(first.sender)
    rmSync(folder, { recursive: true })
  })

  test('publish of a folder that was not prepared after a pull undoes nothing', async () => {
    const main = await released()
    expect((await deployFiles(edited(main, 'info', 'debug'), {}, at(1))).starts).toBe(1)
    const pulled = edited(main, 'info', 'debug')
    expect((await publishFolder(ioOf(pulled, at(1)), 'release', OFFLINE)).missingFlags).toEqual(
      STALE,
    )
  })

  test.each([
    ['a rerun of the earlier job', [{}, {}, {}]],
    ['an earlier checkout with a new image', [image(1), image(2), image(3)]],
  ])('%s does not undo a commit that restored a setting', async (_, [one, two, three]) => {
    const main = await released()
    expect((await deployFiles(edited(main, 'info', 'debug'), one, at(1))).starts).toBe(1)
    expect((await deployFiles({ ...main }, two, at(2))).starts).toBe(1)
    expect((await deployFiles(edited(main, 'info', 'debug'), three, at(1))).flags).toEqual(STALE)
  })

  test('an older checkout stays refused after the command has edited its manifest', async () => {
    const main = await released()
    await deployFiles(edited(main, 'info', 'debug'), image(1), at(1))
    await deployFiles({ ...main }, image(2), at(2))
    expect(
      (await deployFiles(edited(main, 'info', 'debug'), image(3), at(1, ' M pod.yaml'))).flags,
    ).toEqual(STALE)
  })

  test.each([{ envFile: '.env' }, image(1)])(
    'an old folder does not begin disclosure again: %j',
    async (options) => {
      const main = await released(draft(`disclose = true\n${STRICT}`))
      const ended = { ...main, 'eigenx.release.toml': STRICT, '.env': 'TOKEN=new' }
      expect((await deployFiles(ended, { ...options, allowUnverifiable: true })).starts).toBe(1)
      const { publication } = await deployFiles({ ...main }, image(2))
      expect(publication?.changes).toContainEqual(
        expect.objectContaining({
          requires: '--allow-stale',
          detail: expect.stringContaining('disclose'),
        }),
      )
    },
  )

  test('an old folder does not disclose the release that a teammate kept private', async () => {
    const own = edited(await released(draft(`disclose = true\n${STRICT}`)), 'info', 'debug')
    const ended = { ...own, 'eigenx.release.toml': STRICT }
    expect((await deployFiles(ended, { allowUnverifiable: true })).starts).toBe(1)
    expect((await deployFiles(own)).flags).toEqual(STALE)
  })

  test('a folder that ends disclosure only with its next change is not stale', async () => {
    const own = { ...(await released(draft('disclose = true'))), 'eigenx.release.toml': '' }
    expect((await deployFiles(own)).flags).toEqual([])
    expect((await deployFiles(edited(own, 'info', 'debug'))).flags).toEqual([
      '--allow-unverifiable',
    ])
  })

  test('an unchanged deploy does not hide a teammate’s disclosure', async () => {
    const own = await released()
    await released({ ...own, 'eigenx.release.toml': `disclose = true\n${STRICT}` })
    await released(own)
    const { flags } = await deployFiles(edited(own, 'info', 'debug'), { allowUnverifiable: true })
    expect(flags).toEqual(STALE)
  })

  test('closing the window keeps a release disclosed', async () => {
    const own = await released(draft(`disclose = true\n${STRICT}`))
    await deployFiles({ ...own, 'eigenx.release.toml': STRICT }, { keepPrevious: 0 })
    expect(isDisclosed(vi.mocked(releaseSteps).mock.lastCall?.[2].content)).toBe(true)
  })

  test('closing the window discloses only what the chain has, which may be another pinned initdata', async () => {
    const own = await released(draft(`disclose = true\n${STRICT}`))
    const current = chain.current ?? expect.unreachable()
    chain.current = { ...current, publicEnv: { ...current.publicEnv, [DISCLOSURE]: 'another' } }
    await deployFiles({ ...own, 'eigenx.release.toml': STRICT }, { keepPrevious: 0 })
    expect(vi.mocked(releaseSteps).mock.lastCall?.[2].content.publicEnv[DISCLOSURE]).toBe('another')
  })

  test('a secret that was once removed does not excuse dropping a plain variable', async () => {
    const app = checkout(draft())
    for (const line of ['set KEPT', 'set PORT', 'rm PORT']) await app.run(`secrets ${line}`, 'x')
    const main = await released(app.files)
    const added = edited(main, 'env:', 'env:\n            - { name: PORT, value: "80" }')
    expect((await deployFiles(added)).starts).toBe(1)
    expect((await deployFiles({ ...main })).flags).toEqual(STALE)
  })

  test('an old folder does not undo the move to another registry', async () => {
    const main = await released()
    expect((await deployFiles(edited(main, 'registry.example', 'mirror.example'))).starts).toBe(1)
    expect((await deployFiles({ ...main })).flags).toEqual(STALE)
  })

  test('conflict markers in sources.json do not switch the check off', async () => {
    const main = await released()
    await deployFiles({ ...main }, image(1))
    const own = edited(main, 'info', 'debug')
    own['release/sources.json'] = String(own['release/sources.json']).replace(
      /.*"secretsVersion".*\n/,
      '<<<<<<< HEAD\n$&=======\n$&>>>>>>> other\n',
    )
    expect(own['release/sources.json']).toContain('<<<<<<<')
    await deployFiles(own).catch(() => undefined)
    expect(chain.current?.imageDigest).toBe(imageOf(1).split('@')[1])
  })

  test('a job with every commit is not stale after a rollback with --allow-stale', async () => {
    const main = await released()
    const job = (level: string, head: number, options: object) =>
      deployFiles(edited(main, 'info', level), options, at(head))
    await job('debug', 1, image(1))
    await job('debug', 2, image(2))
    expect((await job('debug', 2, { ...image(1), allowStale: true })).starts).toBe(1)
    expect((await job('warn', 3, image(3))).flags).toEqual([])
  })

  test('a simulated network whose state folder is gone never gets owner.key', async () => {
    vi.stubEnv('ECLOUD_PRIVATE_KEY', undefined)
    vi.stubEnv('EIGENX_SIMULATOR_ENDPOINT', undefined)
    const development = { snpRootsFile: '/gone/snp-roots.json' }
    vi.spyOn(open, 'readNetwork').mockImplementation(async (_, path) => {
      if (path !== 'network.toml') throw new Error(path)
      return Object({
        masterPublicKey: 'simulated',
        runtimeClass: 'kata-qemu-coco-dev',
        config: { development },
      })
    })
    const io = readerOf({ [SECRETS_KEY.replace('secrets-key.json', 'owner.key')]: '' })
    expect(await findDefaultSigner(io, {}, 'simulated')).toEqual({})
  })
})

describe('keys and secrets', () => {
  const DISCLOSED = `disclose = true\n${STRICT}`
  const importing = (files: Files, value: string) => {
    files['.env'] = `TOKEN=${value}\n`
    return deployFiles(files, { envFile: '.env' })
  }

  test('the line of init about the mnemonic is no credential', async () => {
    const files = { ...draft(DISCLOSED), 'eigenx.toml': `mnemonic = "derived"\n${configOf(APP)}` }
    expect((await deployFiles(files)).flags).toEqual([])
  })

  test('a leaked value does not return from a teammate who has not pulled', async () => {
    const own = draft()
    await importing(own, 'first')
    const teammate = { ...own }
    await importing(own, 'leaked')
    expect((await importing(own, 'replacement')).starts).toBe(1)
    expect((await importing(teammate, 'leaked')).status).toBe('refused')
  })

  test.each(['"--password=#Tr0ub4dor"', '--requirepass, "[Tr0ub4dor"', '"--api-key=&Tr0ub4dor"'])(
    'deploy still refuses %s, as 0.6.0 did',
    async (words) => {
      const files = edited(draft('disclose = true\nstrict = true\n'), '[/app]', `[/app, ${words}]`)
      expect((await deployFiles(files)).flags).toEqual(['--allow-plain-credentials'])
    },
  )

  test('the signer’s key is found in base64 of a text that is not ASCII', async () => {
    const config = Buffer.from(`# Don’t edit.\nsigner = "0x${'07'.repeat(32)}"\n`)
    const files = draft(DISCLOSED, manifestOf({ CONFIG: config.toString('base64') }))
    await expect(deployFiles(files)).rejects.toThrow('holds the key')
  })

  test('the signer’s key does not reach the chain as a secret’s name', async () => {
    const key = 'cd'.repeat(32)
    const app = checkout(draft())
    for (const line of ['set KEPT', `set ${key}`, `rm ${key}`])
      await app.run(`secrets ${line}`, 'x')
    vi.stubEnv('ECLOUD_PRIVATE_KEY', key)
    await deployFiles(app.files).catch(() => undefined)
    expect(JSON.stringify(chain.current?.publicEnv ?? {})).not.toContain(key)
  })

  test('a value that 0.6.0 replaced gets a warning, also after a later change', async () => {
    const files = draft()
    const earlierVersion = vi.spyOn(replaced, 'appendToSeed').mockImplementation((seed) => seed)
    await importing(files, 'leaked')
    await importing(files, 'second')
    earlierVersion.mockRestore()
    await importing(files, 'third')
    const { status, said } = await importing(files, 'leaked')
    expect(status === 'refused' || said.includes('not an old value')).toBe(true)
  })
})
