import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chmod, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { type OpenedEnvironment, openEnvCache } from '../../../helper/unseal/cache.ts'
import { parseUnsealRequest, unseal } from '../../../helper/unseal/unseal.ts'
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { refusalOf } from '../../kit/errors.ts'
import { HAS_MEMORY_FOLDER, MEMORY_FOLDER } from '../../kit/linux.ts'
import { APP_ID } from '../kit.ts'

const HASH = '00'.repeat(48)
const CACHE = 'environment.json'

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(HAS_MEMORY_FOLDER ? MEMORY_FOLDER : tmpdir(), 'eigenx-unseal-'))
})
afterEach(async () => {
  await rm(folder, { recursive: true, force: true })
})

describe('the request on stdin', () => {
  const parse = (value: unknown) => parseUnsealRequest(utf8ToBytes(JSON.stringify(value)))

  test('names a key; its operator and chain fields are reported and ignored', () => {
    expect(
      parse({ app_id: APP_ID, key: 'DB', kms_url: 'http://evil.invalid', rpc_url: 'x', new: 1 }),
    ).toEqual({
      key: 'DB',
      appId: APP_ID,
      ignored: ['kms_url', 'rpc_url'],
    })
    expect(parse({ stack_id: APP_ID, key: 'DB' }).appId).toBe(APP_ID)
    expect(parse({ key: 'DB' }).appId).toBeUndefined()
  })

  test.each<[string, Uint8Array, string]>([
    ['nothing', new Uint8Array(), 'REQUEST_INVALID'],
    ['no JSON', utf8ToBytes('key=DB'), 'REQUEST_INVALID'],
    ['no text', Uint8Array.of(0xff, 0xfe), 'REQUEST_INVALID'],
    ['null', utf8ToBytes('null'), 'REQUEST_INVALID'],
    ['a list', utf8ToBytes('[]'), 'REQUEST_INVALID'],
    ['no key', utf8ToBytes('{"app_id":"x"}'), 'REQUEST_INVALID'],
    ['an empty key', utf8ToBytes('{"key":""}'), 'REQUEST_INVALID'],
    ['a key that is a number', utf8ToBytes('{"key":1}'), 'REQUEST_INVALID'],
    ['an endless key', utf8ToBytes(`{"key":"${'x'.repeat(600)}"}`), 'REQUEST_INVALID'],
    ['too much', new Uint8Array(70_000), 'INPUT_TOO_LARGE'],
  ])('an unseal request with %s is refused', (_, bytes, code) => {
    expect(refusalOf(() => parseUnsealRequest(bytes))).toMatchObject({ code })
  })
})

describe.runIf(HAS_MEMORY_FOLDER)('unsealing', () => {
  function makeDeps(cacheDir: string | undefined = folder) {
    const warnings: string[] = []
    const counts = { attested: 0 }
    const found = [{ path: 'initdata', bytes: utf8ToBytes('a document') }]
    const deps = {
      findInitdata: async () => found,
      obtain: async (): Promise<OpenedEnvironment> => {
        counts.attested++
        return { appId: APP_ID, values: new Map([['DB', 'hunter2']]) }
      },
      cacheDir,
      warn: (message: string) => warnings.push(message),
    }
    const ask = (value: unknown) => unseal(deps, utf8ToBytes(JSON.stringify(value)))
    return { ask, counts, warnings, found }
  }

  test('attests once and serves the rest of the boot from memory', async () => {
    const { ask, counts } = makeDeps()
    expect(await ask({ key: 'DB' })).toBe('hunter2')
    expect(await ask({ key: 'DB' })).toBe('hunter2')
    expect(counts.attested).toBe(1)
    expect(await readdir(folder)).toEqual([CACHE])
    expect((await stat(join(folder, CACHE))).mode & 0o777).toBe(0o600)
  })

  test('attests again for other initdata, even if only a copy differs', async () => {
    const { ask, counts, found } = makeDeps()
    await ask({ key: 'DB' })
    found.push({ path: 'copy', bytes: utf8ToBytes('a document') })
    await ask({ key: 'DB' })
    found[1] = { path: 'copy', bytes: utf8ToBytes('b document') }
    await ask({ key: 'DB' })
    expect(counts.attested).toBe(3)
  })

  test('makes concurrent requests wait for the first', async () => {
    const { ask, counts } = makeDeps()
    expect(await Promise.all([1, 2, 3].map(() => ask({ key: 'DB' })))).toEqual(
      Array(3).fill('hunter2'),
    )
    expect(counts.attested).toBe(1)
  })

  test('follows the initdata, and warns if stdin names something else', async () => {
    const { ask, warnings } = makeDeps()
    const other = '0x00000000000000000000000000000000000000bb'
    for (const count of [2, 4]) {
      const wanted = { key: 'DB', app_id: other, kms_url: 'http://evil.example' }
      expect(await ask(wanted)).toBe('hunter2')
      expect(warnings).toHaveLength(count)
    }
  })

  test('refuses a name that the release lacks, with and without the cache', async () => {
    for (const cacheDir of [folder, undefined]) {
      const { ask } = makeDeps(cacheDir)
      // The last one names the app key to the helper of the Go implementation.
      for (const key of ['OTHER', 'toString', '__proto__', '__EIGENX_APP_PRIVATE_KEY__'])
        await expect(ask({ key })).rejects.toMatchObject({ code: 'SECRET_NOT_FOUND' })
    }
  })

  test('never uses a folder on a disk', async () => {
    // Many distributions keep /tmp in memory.
    const disk = await mkdtemp('/var/tmp/eigenx-disk-')
    try {
      const { ask, counts } = makeDeps(disk)
      await expect(ask({ key: 'DB' })).rejects.toMatchObject({
        code: 'CONFIG_INVALID',
        details: { path: 'cache-dir' },
      })
      expect(counts.attested).toBe(0)
      expect(await readdir(disk)).toEqual([])
    } finally {
      await rm(disk, { recursive: true })
    }
  })
})

describe.runIf(HAS_MEMORY_FOLDER)('the cache', () => {
  const open = (initdata = HASH) => openEnvCache({ folder, initdata, lockTimeoutMs: 200 })
  const file = () => join(folder, CACHE)
  const textOf = (values: unknown) => JSON.stringify({ initdata: HASH, appId: APP_ID, values })

  test('returns what was written, for the same initdata only', async () => {
    const values = new Map([
      ['A', '1'],
      ['__proto__', 'x'],
    ])
    await (await open()).write({ appId: APP_ID, values })
    expect(await (await open()).read()).toEqual({ appId: APP_ID, values })
    expect(await (await open('11'.repeat(48))).read()).toBeUndefined()
  })

  test.each([
    ['torn', '{"initdata":"00'],
    ['of another form', '[]'],
    ['without an app', JSON.stringify({ initdata: HASH, values: [] })],
    ['without values', textOf(undefined)],
    ['with values that are not texts', textOf([['A', 1]])],
    ['with a value that has no name', textOf([['A']])],
  ])('an invalid cache file (%s) is a cache miss', async (_, text) => {
    await writeFile(file(), text, { mode: 0o600 })
    expect(await (await open()).read()).toBeUndefined()
  })

  test('a cache file that others can read, or that is a symlink, is ignored', async () => {
    const text = textOf([['A', '1']])
    await writeFile(file(), text)
    await chmod(file(), 0o644)
    expect(await (await open()).read()).toBeUndefined()
    await rm(file())
    const elsewhere = join(folder, 'elsewhere')
    await writeFile(elsewhere, text, { mode: 0o600 })
    await symlink(elsewhere, file())
    expect(await (await open()).read()).toBeUndefined()
    await (await open()).write({ appId: APP_ID, values: new Map([['A', '2']]) })
    expect(await readFile(elsewhere, 'utf8')).toBe(text)
  })

  const taken = async (owner: string) => {
    await writeFile(`${file()}.lock`, owner)
    const done = await (await open()).locked(async () => 'done')
    expect(await readdir(folder)).toEqual([])
    return done
  }

  test('the cache lock of a dead process is broken, even if it holds no PID', async () => {
    const dead = spawn(process.execPath, ['-e', ''])
    await new Promise((resolve) => dead.once('exit', resolve))
    expect(await taken(`${dead.pid} 1`)).toBe('done')
    expect(await taken('')).toBe('done')
  })

  test('a stale cache lock is broken although its PID was reused', async () => {
    expect(await taken(`${process.pid} 1`)).toBe('done')
  })

  test('times out waiting for a live lock holder', async () => {
    let release = () => {}
    const held = new Promise<void>((resolve) => {
      release = resolve
    })
    const first = (await open()).locked(() => held)
    await expect.poll(() => existsSync(`${file()}.lock`)).toBe(true)
    await expect((await open()).locked(async () => 'done')).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    expect(await readdir(folder)).toEqual([`${CACHE}.lock`])
    release()
    await first
    expect(await readdir(folder)).toEqual([])
  })

  test('a world-writable cache folder is refused', async () => {
    await chmod(folder, 0o777)
    await expect(open()).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  })
})

test.runIf(HAS_MEMORY_FOLDER)('the mnemonic is neither served to the CDH nor cached', async () => {
  const values = new Map(Object.entries({ MNEMONIC: 'secret words', DB: 'password' }))
  const deps = {
    findInitdata: async () => [],
    obtain: async () => ({ appId: APP_ID, values }),
    cacheDir: folder,
    warn: () => {},
  }
  expect(await unseal(deps, utf8ToBytes('{"key":"DB"}'))).toBe('password')
  expect(await readFile(join(folder, CACHE), 'utf8')).not.toContain('secret words')
  for (const cacheDir of [folder, undefined])
    await expect(
      unseal({ ...deps, cacheDir }, utf8ToBytes('{"key":"MNEMONIC"}')),
    ).rejects.toMatchObject({ code: 'SECRET_NOT_FOUND' })
})
