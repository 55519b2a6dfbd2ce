/** The files that `network create --team` writes, without a chain. */
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import * as registration from '../../../kms/membership/registration.ts'
import { parseTable } from '../../../kms/network/file.ts'
import * as reader from '../../../sdk/chain/reader.ts'
import type { Io } from '../../../toolkit/io.ts'
import * as administer from '../../../toolkit/network/administer.ts'
import { findMissingTdxSettings } from '../../../toolkit/network/hardware.ts'
import { readNetwork } from '../../../toolkit/network/open.ts'
import { foundTeam, type TeamOptions } from '../../../toolkit/network/team.ts'
import { APP, type Files, readerOf } from '../release/kit.ts'

beforeAll(() => {
  const chain = { latestBlock: async () => ({}), close: () => {} }
  vi.spyOn(reader, 'createChainReader').mockReturnValue(chain as never)
  vi.spyOn(registration, 'readMembers').mockResolvedValue([])
  vi.spyOn(administer, 'administer').mockResolvedValue({ status: 'unsigned' } as never)
})
afterAll(() => void vi.restoreAllMocks())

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

async function found(files: Files, backupTo?: string[]) {
  const io: Io = {
    ...readerOf(files),
    err: () => {},
    makeFolder: async () => {},
    writeFile: async (path, content) => void Object.assign(files, { [path]: content }),
  }
  const urls = [1, 2, 3, 4].map((n) => `https://kms-${n}.example`)
  const options: Partial<TeamOptions> = {
    out: 'network.toml',
    rpcUrl: ['https://rpc.example'],
    urls,
    backupTo,
  }
  await foundTeam(io, await readNetwork(io, 'network.toml'), options as TeamOptions)
  return parseKmsConfig(String(files['team/operator.toml']))
}

it('network create --team writes the recipients of --backup-to into operator.toml', async () => {
  const backupTo = [await identityToRecipient(await generateIdentity())]
  expect((await found({ 'network.toml': NETWORK }, backupTo)).backup?.recipients).toEqual(backupTo)
})

it.each(['eigenx-tdx', 'az-tdx-vtpm'])(
  'a team with %s fetches its collateral, or is told what is missing',
  async (method) => {
    const bare = `${NETWORK}[attestation]\nmethods = ["${method}"]\nazure.mrtds = ["${'7d'.repeat(48)}"]\n`
    const complete = `${bare}[collateral]\nfmspcs = ["00806f050000"]\n`
    const warn = (text: string, before?: string): string =>
      findMissingTdxSettings(
        parseTable(text, ''),
        before ? parseTable(before, '') : undefined,
      ).join()
    expect([warn(NETWORK), warn(complete), warn(bare, bare)]).toEqual(['', '', ''])
    expect(warn(bare)).toContain('collateral.fmspcs=')
    expect(warn(`${complete}refresh_hours = 0`)).toContain('kms collateral fetch')
    expect(warn(complete, NETWORK)).toContain('existing operators')
    expect(await found({ 'network.toml': complete })).toMatchObject({
      attestation: { tdx: { collateralDir: '/var/lib/eigenx-tee/collateral' } },
      collateral: { fmspcs: ['00806f050000'], refreshHours: 24 },
    })
    const files = { 'network.toml': bare }
    await found(files)
    await expect(found({ ...files, 'network.toml': complete })).rejects.toThrow('[collateral]')
  },
)
