/** The files that `network create --team` writes, without a chain. */
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { expect, it, vi } from 'vitest'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import type { Io } from '../../../toolkit/io.ts'
import { readNetwork } from '../../../toolkit/network/open.ts'
import { foundTeam, type TeamOptions } from '../../../toolkit/network/team.ts'
import { APP, type Files, readerOf } from '../release/kit.ts'

vi.mock('../../../sdk/chain/reader.ts', async (original) => ({
  ...(await original<object>()),
  createChainReader: () => ({ latestBlock: async () => ({}), close: () => {} }),
}))
vi.mock('../../../kms/membership/registration.ts', async (original) => ({
  ...(await original<object>()),
  readMembers: async () => [],
}))
vi.mock('../../../toolkit/network/administer.ts', () => ({
  allowOperators: async () => ({ status: 'unsigned' }),
}))

const CONTRACTS = ['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs']
const NETWORK = `[network]
version = 1
[chain]
chain_id = 4242
[contracts]
${CONTRACTS.map((key) => `${key} = "${APP}"`).join('\n')}
operator_set_id = 0
[epoch]
genesis = true
`

it('network create --team writes the recipients of --backup-to into operator.toml', async () => {
  const files: Files = { 'network.toml': NETWORK }
  const io: Io = {
    ...readerOf(files),
    err: () => {},
    makeFolder: async () => {},
    writeFile: async (path, content) => void Object.assign(files, { [path]: content }),
  }
  const backupTo = [await identityToRecipient(await generateIdentity())]
  const urls = [1, 2, 3, 4].map((n) => `https://kms-${n}.example`)
  const options: Partial<TeamOptions> = {
    out: 'network.toml',
    rpcUrl: ['https://rpc.example'],
    urls,
    backupTo,
  }
  await foundTeam(io, await readNetwork(io, 'network.toml'), options as TeamOptions)
  expect(parseKmsConfig(String(files['team/operator.toml'])).backup?.recipients).toEqual(backupTo)
})
