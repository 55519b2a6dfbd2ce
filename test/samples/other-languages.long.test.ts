/** The guides' samples in Python and Go, after the installation that each page names. Needs `.ci/install-generators`. */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readEnvironment } from '../../sdk/environment.ts'
import { createTestHelper, type TestHelper } from '../../toolkit/sim/testing.ts'
import { DOCUMENTS } from '../kit/documents.ts'
import { EXAMPLES } from '../kit/examples.ts'
import { readPage } from './kit.ts'

const GENERATORS = '/opt/eigenx-tee/generators-1'
const API = 'docs/reference/helper-http-api.md'
const MIGRATION = 'docs/how-to/migrate-from-eigenx-kms-go.md'
const PORTING = 'docs/how-to/port-an-app.md'

const blocksOf = (page: string, language: string): string[] =>
  readPage(page)
    .split(/^ *```/m)
    .flatMap((part) => (part.startsWith(`${language}\n`) ? part.slice(language.length + 1) : []))
const lineWith = (page: string, text: string): string =>
  blocksOf(page, 'sh')
    .flatMap((block) => block.split('\n'))
    .find((line) => line.includes(text)) ?? expect.unreachable(text)

test('every sample in Python or Go has a run', () => {
  const pages = DOCUMENTS.flatMap((page) =>
    ['python', 'go'].flatMap((language) => blocksOf(page, language).map(() => page)),
  )
  expect(pages.sort()).toEqual([MIGRATION, PORTING, API, API])
})

describe.runIf(existsSync(GENERATORS) || readEnvironment('CI'))(
  'a sample',
  { timeout: 900_000 },
  () => {
    let cwd: string
    let helper: TestHelper
    beforeAll(async () => {
      cwd = mkdtempSync(join(tmpdir(), 'eigenx-languages-'))
      helper = await createTestHelper({ port: 0 })
    })
    afterAll(async () => {
      rmSync(cwd, { recursive: true })
      await helper.stop()
    })
    const save = (name: string, text = ''): void => writeFileSync(join(cwd, name), text)
    const shell = async (script: string): Promise<string> =>
      (await promisify(execFile)('sh', ['-ec', script], { cwd })).stdout.trim()

    test('a ported app reads its variables', async () => {
      save('ported.py', blocksOf(PORTING, 'python')[0])
      const mnemonic = await helper.client.getMnemonic()
      expect(await shell(`MNEMONIC='${mnemonic}' API_KEY=example python3 ported.py`)).toMatch(
        /24 words\n.*7 characters/,
      )
    })

    test('a generated client gets the mnemonic', async () => {
      const [sample = ''] = blocksOf(API, 'python')
      save('openapi.json', await (await fetch(`${helper.url}/openapi.json`)).text())
      save(
        'generated.py',
        `${sample.replace('http://127.0.0.1:8010', `${helper.url}`)}print(mnemonic)`,
      )
      const generate = `${lineWith(API, 'openapi-python-client')} >&2`
      expect(await shell(`PATH=${GENERATORS}/bin:$PATH\n${generate}\npython3 generated.py`)).toBe(
        await helper.client.getMnemonic(),
      )
    })

    test('eth-account derives the wallet of GetAddresses', async () => {
      cpSync(join(EXAMPLES, 'python/app.py'), join(cwd, 'app.py'))
      const report = 'print(wallet.address, len(storage_key), tls_key[:10])'
      save('wallet.py', `from app import call\n${blocksOf(API, 'python')[1]}${report}`)
      const { evm } = await helper.client.getAddresses()
      expect(
        await shell(`python3 -m venv venv; venv/bin/pip install --quiet eth-account
        EIGENX_SIMULATOR_ENDPOINT=${helper.endpoint} venv/bin/python wallet.py`),
      ).toBe(`${evm[0]?.address} 32 -----BEGIN`)
    })

    test('the Go program exports a share from a Badger store', async () => {
      mkdirSync(join(cwd, 'export/fill'), { recursive: true })
      save('export/main.go', blocksOf(MIGRATION, 'go')[0])
      save(
        'export/fill/main.go',
        `package main
      import "github.com/dgraph-io/badger/v3"
      func main() {
        db, _ := badger.Open(badger.DefaultOptions("store").WithLogger(nil))
        defer db.Close()
        db.Update(func(txn *badger.Txn) error { return txn.Set([]byte("keyshare:1750000600"), []byte("a share")) })
      }`,
      )
      const run = lineWith(MIGRATION, 'go run').replace(/\/path\S+/, 'store')
      expect(
        await shell(`cd export; export CGO_ENABLED=0\n${lineWith(MIGRATION, 'go mod init')}
        go run ./fill\n${run}\ncat keyshare-*.json`),
      ).toBe('a share')
    })
  },
)
