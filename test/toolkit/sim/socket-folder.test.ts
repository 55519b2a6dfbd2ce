import fs from 'node:fs'
import os from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { callSimulator, openControl } from '../../../toolkit/sim/control.ts'
import { defaultState } from '../../../toolkit/sim/default-state.ts'
import { isRunning } from '../../../toolkit/sim/find-state.ts'
import { controlSocketOf, helperSocketOf } from '../../../toolkit/sim/socket-folder.ts'
import { createTestHelper } from '../../../toolkit/sim/testing.ts'

let root: string
let deep: string
let sockets: string

function makeFolder(bytes: number): string {
  const folder = join(root, 'é ').padEnd(bytes - 1, 'x')
  fs.mkdirSync(folder, 0o700)
  return folder
}

beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync('/tmp/eigenx-'))
  deep = makeFolder(150)
  sockets = dirname(helperSocketOf(deep))
})

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  for (const folder of [sockets, root]) fs.rmSync(folder, { recursive: true, force: true })
})

test.each([
  ['linux', 107],
  ['darwin', 103],
] as const)('on %s, sockets of up to %i bytes stay in the state folder', (platform, limit) => {
  vi.spyOn(os, 'platform').mockReturnValue(platform)
  const room = limit - '/pod/eigenx.sock'.length
  const [fitting, longer] = [makeFolder(room), makeFolder(room + 1)]
  expect(helperSocketOf(fitting)).toBe(join(fitting, 'eigenx.sock'))
  expect(helperSocketOf(longer)).toMatch(/^\/tmp\/eigenx-sim-/)
  expect(controlSocketOf(longer)).toBe(join(longer, 'sim.sock'))
})

test('every name of a deep state folder leads to its simulator, and a copy does not', async () => {
  onTestFinished((await openControl(deep)).close)
  const alias = join(root, 'alias')
  fs.symlinkSync(deep, alias)
  expect((await callSimulator(alias, 'pod', '')).text).toMatch(/still starting/)
  await expect(openControl(alias)).rejects.toThrow(/runs in .* already/)
  expect(await isRunning(deep)).toBe(true)
  expect(fs.statSync(sockets).mode & 0o777).toBe(0o700)

  fs.cpSync(deep, `${deep}-copy`, { recursive: true })
  expect(await isRunning(`${deep}-copy`)).toBe(false)
})

test.each(['eigenx.sock', 'pod/eigenx.sock'])('%s leads back to a deep folder', async (name) => {
  await (await openControl(deep)).close()
  fs.writeFileSync(join(deep, 'developer-key.hex'), '')
  vi.stubEnv('EIGENX_SIMULATOR_ENDPOINT', join(sockets, name))
  expect(defaultState()).toBe(deep)
  fs.chmodSync(sockets, 0o777)
  expect(defaultState()).toBe('.eigenx-sim')
})

test('a state folder has links to its sockets only while the folder is deep', async () => {
  fs.mkdirSync(join(deep, 'pod'))
  await (await openControl(deep)).close()
  for (const name of ['pod', 'eigenx.sock'])
    expect(fs.readlinkSync(join(deep, name))).toBe(join(sockets, name))

  const moved = join(root, 'moved')
  fs.renameSync(deep, moved)
  await (await openControl(moved)).close()
  const entries = fs.readdirSync(moved, { withFileTypes: true })
  expect(entries.filter((entry) => entry.isSymbolicLink())).toEqual([])
})

test.each(
  Object.entries({
    'a link': () => fs.symlinkSync(root, sockets),
    'a file': () => fs.writeFileSync(sockets, '', { mode: 0o600 }),
    'open to others': () => {
      fs.mkdirSync(sockets)
      fs.chmodSync(sockets, 0o711)
    },
    'another user’s': () => {
      vi.spyOn(process as { getuid: () => number }, 'getuid').mockReturnValue(54_321)
      sockets = dirname(helperSocketOf(deep))
      fs.mkdirSync(sockets, 0o700)
    },
  }),
)('the simulator and its clients refuse a short folder that is %s', async (_, prepare) => {
  prepare()
  await expect(openControl(deep)).rejects.toThrow(/only you can enter.*--state/)
  await expect(callSimulator(deep, 'pod', '')).rejects.toThrow(/only you can enter/)
})

test('a socket that cannot be opened names --state', async () => {
  fs.writeFileSync(join(root, 'sim.sock'), '')
  await expect(openControl(root)).rejects.toThrow(/not a socket.*--state/)
})

test('a test helper starts with a long TMPDIR, and removes its folder', async () => {
  vi.spyOn(os, 'tmpdir').mockReturnValue(deep)
  const helper = await createTestHelper()
  const mnemonic = await helper.client.getMnemonic().finally(helper.stop)
  expect(mnemonic.split(' ')).toHaveLength(24)
  expect(fs.existsSync(dirname(helper.endpoint))).toBe(false)
})
