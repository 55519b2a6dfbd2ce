import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { findSimulator } from '../../../toolkit/sim/deploy-target.ts'
import { formatNeededState } from '../../../toolkit/sim/find-state.ts'
import { APP, configOf, MASTER_PUBLIC_KEY, readerOf } from '../release/kit.ts'

const NETWORK = `[network]
version = 1
master_public_key = "${MASTER_PUBLIC_KEY}"
[chain]
chain_id = 31337
rpc_urls = ["http://127.0.0.1:1"]
[contracts]
${['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs'].map((name) => `${name} = "${APP}"`).join('\n')}
operator_set_id = 0
[attestation]
methods = ["eigenx-snp"]
measurements = [{ value = "${'5a'.repeat(48)}", enforces_initdata = true, hardened_boot = true }]
[development]
snp_roots_file = "/far/snp-roots.json"
`
const STATE = { '/far/network.toml': NETWORK, '/far/developer-key.hex': '', '/far/operator-1': '' }
const withCopy = readerOf({ ...STATE, 'network.toml': NETWORK })

const bin = mkdtempSync(join(tmpdir(), 'kubectl-'))
afterAll(() => {
  vi.unstubAllEnvs()
  rmSync(bin, { recursive: true })
})

it.each([
  ['', {}, true],
  ['(Forbidden)', {}, true],
  ['(NotFound)', {}, false],
  ['connection refused', {}, false],
  ['', { state: '/far' }, false],
])(
  'with kubectl’s error %j and %j, the app goes to the cluster: %s',
  async (error, flags, isKept) => {
    const script = `#!/bin/sh\n[ $1 = config ] && echo lab && exit\n${error ? `echo '${error}' >&2; exit 1` : 'exit 0'}\n`
    writeFileSync(join(bin, 'kubectl'), script, { mode: 0o755 })
    vi.stubEnv('PATH', bin)
    const err = vi.fn()
    const found = findSimulator(
      { ...withCopy, err },
      parseEigenxToml(configOf(APP)),
      'release',
      flags,
    )
    if (isKept) expect(await found).toBeUndefined()
    else await expect(found).rejects.toThrow('the simulator in /far')
    expect(/warning: .*--state \/far/.test(err.mock.calls.join())).toBe(isKept)
  },
)

it('init suggests --state only if deploy would not find the simulator', async () => {
  const given = ['.', '/far/network.toml', MASTER_PUBLIC_KEY] as const
  expect(await formatNeededState(readerOf(STATE), ...given)).toMatch(/^ --state .*far$/)
  expect(await formatNeededState(withCopy, ...given)).toBe('')
})
