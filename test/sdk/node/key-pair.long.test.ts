import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { ROOT } from '../../kit/child.ts'

test('garbage collection during a JWK export does not deadlock', async () => {
  // A small young generation makes collections frequent, and most of them start inside an export.
  const script = `
    import { createKeyPair } from './sdk/node/key-pair.ts'
    const seen = new Set()
    for (let i = 0; i < 200; i++) {
      const { publicKey, privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
      for (let k = 0; k < 200; k++)
        seen.add((k % 2 ? publicKey : privateKey).export({ format: 'jwk' }).x)
    }
    process.stdout.write(String(seen.size))`
  const flags = ['--max-semi-space-size=1', '--import', 'tsx', '--input-type=module', '-e', script]
  const options = { cwd: ROOT, timeout: 50_000, killSignal: 'SIGKILL' } as const
  expect((await promisify(execFile)(process.execPath, flags, options)).stdout).toBe('200')
})
