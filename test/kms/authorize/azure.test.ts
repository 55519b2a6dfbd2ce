/** What is particular to a confidential VM of Azure; `azure.long.test.ts` has the attacks. */
import { expect, it } from 'vitest'
import { ask, azureBody, azureWorld, type Pod, type Setup } from '../azure-kit.ts'

it.each<[string, Setup, Pod, string]>([
  ['as its operator knows it', {}, {}, 'granted'],
  [
    'whose launch a release names: that is the paravisor’s',
    { release: { publicEnv: { EIGENX_TEE_MEASUREMENTS: 'ab'.repeat(48) } } },
    {},
    'EVIDENCE_NOT_ALLOWED',
  ],
  [
    'with a request of the first version',
    {},
    { body: { report_data_version: 1 } },
    'REPORT_DATA_MISMATCH',
  ],
  ['bound to another key', {}, { bind: { rsaSpkiDer: new Uint8Array(8) } }, 'REPORT_DATA_MISMATCH'],
])('evaluates an Azure VM %s', async (_name, setup, pod, expected) => {
  for (const platform of ['snp', 'tdx'] as const) {
    const { code } = await ask(await azureWorld(setup), await azureBody(platform, pod))
    expect(code ?? 'granted').toBe(expected)
  }
})
