import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { findDefaultSigner } from '../../../toolkit/cli/default-signer.ts'
import * as open from '../../../toolkit/network/open.ts'
import { SECRETS_KEY } from '../../../toolkit/secrets/keys.ts'
import { runCli } from '../../kit/cli.ts'
import { readerOf } from '../release/kit.ts'

const OWNER = join(dirname(SECRETS_KEY), 'owner.key')
const stateOf = (folder: string) => ({
  [`${folder}/developer-key.hex`]: '',
  [`${folder}/operator-1/key`]: '',
})
const io = readerOf({ [OWNER]: '', ...stateOf('.eigenx-sim'), ...stateOf('/other') })

beforeEach(() => {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', undefined)
  vi.stubEnv('EIGENX_SIMULATOR_ENDPOINT', undefined)
  const networks: Record<string, object> = {
    '.eigenx-sim/network.toml': { masterPublicKey: 'near' },
    '/other/network.toml': { masterPublicKey: 'far' },
    'copy.toml': { config: { development: { snpRootsFile: '/other/snp-roots.json' } } },
  }
  vi.spyOn(open, 'readNetwork').mockImplementation(async (_, path) =>
    Object(networks[path] ?? Promise.reject(new Error(path))),
  )
})
afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

test.each([
  ['real', {}, OWNER],
  ['near', {}, '.eigenx-sim/developer-key.hex'],
  ['far', { state: '/other' }, '/other/developer-key.hex'],
  ['far', { network: 'copy.toml' }, '/other/developer-key.hex'],
  ['real', { network: 'copy.toml' }, OWNER],
  ['real', { keyFile: 'own.key' }, undefined],
  ['real', { from: '0x' }, undefined],
  ['near', { web3signer: 'http://127.0.0.1:1' }, undefined],
])('on the network %s, the default signer with %j is %s', async (masterKey, options, keyFile) => {
  expect((await findDefaultSigner(io, options, masterKey)).keyFile).toBe(keyFile)
})

test.each(['run -- true', 'restart-pod'])(
  'in a shell of the simulator, sim %s looks in its state folder',
  async (line) => {
    const state = mkdtempSync(join(tmpdir(), 'eigenx-state-'))
    onTestFinished(() => rmSync(state, { recursive: true }))
    vi.stubEnv('EIGENX_SIMULATOR_ENDPOINT', join(state, 'eigenx.sock'))
    const said = async () => (await runCli(['sim', ...line.split(' ')])).err.join()
    expect(await said()).toContain('no simulator runs in .eigenx-sim')
    writeFileSync(join(state, 'developer-key.hex'), '')
    expect(await said()).toContain(`no simulator runs in ${state}`)
  },
)

test('an empty ECLOUD_PRIVATE_KEY selects no default', async () => {
  vi.stubEnv('ECLOUD_PRIVATE_KEY', '')
  expect(await findDefaultSigner(io, {}, 'real')).toEqual({})
})
