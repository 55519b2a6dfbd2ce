import { expect, onTestFinished, test, vi } from 'vitest'
import { SOURCE_VARIABLE } from '../../../certs/agent/source.ts'
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { trustedSource } from '../../../helper/identity/anchored.ts'

test('the guest image’s choice of the kernel overrides the agent that the initdata names', () => {
  const config = { attestation: { source: 'agent', aaUrl: 'http://127.0.0.1:1' } } as EigenxConfig
  expect(trustedSource(config, () => false)).toEqual(config.attestation)
  vi.stubEnv(SOURCE_VARIABLE, 'configfs-tsm')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(trustedSource(config, () => false)).toEqual({ source: 'configfs-tsm' })
})
