import 'reflect-metadata'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Extension } from '@peculiar/x509'
import { expect, it, onTestFinished } from 'vitest'
import { createGcpTpm } from '../../../certs/agent/gcp-tpm.ts'
import { verifyGcpTpm } from '../../../certs/gcp/verify.ts'
import { type Google, keyExtensions } from '../../../toolkit/sim/gcp.ts'
import { google } from '../../certs/gcp/kit.ts'
import { provisionGcpTpm } from '../../kit/gcp-swtpm.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { hasSwtpm, startSwtpm } from '../../kit/swtpm.ts'

it.skipIf(!hasSwtpm)(
  'the helper’s TPM commands get quotes from swtpm, and leave no key loaded',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-gcp-'))
    onTestFinished(() => rm(folder, { recursive: true, force: true }))
    // Google's certificates need two reads.
    const extensions = [...keyExtensions(), new Extension('1.2.3', false, new Uint8Array(600))]
    const certifyKey: Google['certifyKey'] = (changes) =>
      google.certifyKey({ ...changes, extensions })
    await provisionGcpTpm(folder, { ...google, certifyKey })
    onTestFinished((await startSwtpm(folder, 'tools')).stop)
    const exchange = async () => ({ status: 200, body: google.intermediate })
    const attest = createGcpTpm({ device: join(folder, 'tpm'), anchors: google.anchors, exchange })
    // swtpm has three slots for keys.
    for (const byte of [1, 2, 3, 4]) {
      const extraData = new Uint8Array(32).fill(byte)
      expect(verifyGcpTpm(await attest(extraData), google.anchors, NOW)).toMatchObject({
        extraData,
      })
    }
  },
)
