/** docs/how-to/migrate-from-eigenx-kms-go.md, as an operator types it. */
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { bytesToHex } from '../../../../sdk/bytes.ts'
import { publicShareOf } from '../../../../sdk/crypto/bls.ts'
import { ROOT } from '../../../kit/child.ts'
import { makeInitdata, makePolicy } from '../../kit.ts'

/**
 * Written by eigenx-kms-go 0.4.3 into its Badger store, and taken out with the program of the page:
 * the share is the curve's order less 5, the master public key that of the secret 77.
 */
const KEY =
  'jk8HhBvoKXnZFQMRGUz0bGSuCNVuY+O5T/6U8ZCbvFSr2yvpgCevKVT7XBTZsDslCegvKIbBw0C9Ig8taufrscocKcGdIvswPQrI7mtZjUL7KSgM0Fp13V26nrEXzlcw'
const EXPORT = `{"Version":1750000600,"PrivateShare":-5,"Commitments":null,"MasterPublicKey":{"CompressedBytes":"${KEY}"},"IsActive":true,"ParticipantIDs":["0x0000000000000000000000000000000000000001","0x0000000000000000000000000000000000000002","0x0000000000000000000000000000000000000003"]}`

let folder: string
let commands: string[]
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'eigenx-move-'))
  const page = await readFile(join(ROOT, 'docs/how-to/migrate-from-eigenx-kms-go.md'), 'utf8')
  commands = [...page.matchAll(/^eigenx-tee (.*)$/gm)].map(([, line = '']) => line)
  await writeFile(join(folder, 'initdata.toml'), makeInitdata(makePolicy()))
  await writeFile(join(folder, 'keyshare-1750000600.json'), EXPORT, { mode: 0o600 })
})
afterAll(() => rm(folder, { recursive: true, force: true }))

async function type(command: RegExp): Promise<string> {
  const line = commands.find((known) => command.test(known)) ?? ''
  const main = join(ROOT, 'toolkit/cli/main.ts')
  const argv = ['--import', import.meta.resolve('tsx'), main, ...line.split(' ')]
  const { stdout, stderr } = await promisify(execFile)(process.execPath, argv, { cwd: folder })
  return stdout + stderr
}

it('the documented migration commands import a Go node’s share', async () => {
  expect(await type(/^policy explain/)).toMatch(/^initdata: SHA-384 [0-9a-f]{96}$/m)
  await type(/^kms init/)
  const config = join(folder, 'operator/operator.toml')
  const open = await readFile(config, 'utf8')
  const url = open.replaceAll('https://…', 'https://operator.example')
  await writeFile(config, url.replace('0x…', `0x${'05'.repeat(20)}`))
  const imported = await type(/^kms import/)
  expect(imported).toContain('version 1750000600 (3 participants)')
  expect(imported).toContain(bytesToHex(publicShareOf(77n)))
})
