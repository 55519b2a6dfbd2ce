import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkNetwork } from '../kms/network/file.ts'
import type { Io } from '../toolkit/io.ts'
import { applySettings } from '../toolkit/network/settings.ts'

const read = (page: string) =>
  readFileSync(new URL(`../docs/how-to/${page}`, import.meta.url), 'utf8')

test('the options for your own hosts set the floor that the reference values give', async () => {
  const set = [...read('your-own-hosts.md').matchAll(/^--set '(.*)'$/gm)].map(
    ([, line = '']) => line,
  )
  const names = ['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs']
  const addresses = Object.fromEntries(names.map((name) => [name, `0x${'ab'.repeat(20)}`]))
  const contracts = { ...addresses, operator_set_id: 0 }
  const empty = { network: { version: 1 }, chain: { chain_id: 31337 }, contracts }
  const document = await applySettings({} as Io, empty, { set })
  const [, snp, microcode, mitigations = ''] =
    /^\| Genoa.* \| (\d+) \| (\d+) \| `"(\w+)"`/m.exec(read('reference-values.md')) ?? []
  expect(checkNetwork(document, 'network.toml').config.attestation).toMatchObject({
    products: ['Genoa'],
    minimumTcb: { Genoa: { snp: Number(snp), microcode: Number(microcode) } },
    requiredMitigations: { Genoa: BigInt(mitigations) },
    platformInfo: { required: ['alias_check_complete'] },
    requiredPolicy: ['page_swap_disabled'],
  })
})
