/** The evidence of Google's vTPM, its certificates, and the responses of a TPM. @module */
import { NV_INDEX } from '../../../certs/agent/gcp-tpm.ts'
import { quotePcrs, readNv } from '../../../certs/agent/tpm-commands.ts'
import type { Tpm } from '../../../certs/agent/tpm-device.ts'
import { parseGcpCertificate, readInstance, readIssuerUrl } from '../../../certs/gcp/certificate.ts'
import { verifyGcpTpm } from '../../../certs/gcp/verify.ts'
import { GCP_FORMAT } from '../../../certs/gcp/wire.ts'
import { executeCommand, KEY_TEMPLATE } from '../../../toolkit/sim/gcp-tpm.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { JSON_TOKENS, stable, type Target, total, verifier } from './kit.ts'

const kit = () => import('../../certs/gcp/kit.ts')
const wire = async () => [GCP_FORMAT.encode((await kit()).issueGcp())]

async function readAndQuote(tpm: Tpm): Promise<void> {
  await readNv(tpm, NV_INDEX.template)
  await quotePcrs(tpm, KEY_TEMPLATE, new Uint8Array(32))
}

export const GCP_TARGETS: readonly Target[] = [
  {
    name: 'gcp-wire',
    seeds: wire,
    dictionary: [...JSON_TOKENS, '"gcp_tpm"', '"pcrs"'],
    prepare: () => stable(GCP_FORMAT.parse, GCP_FORMAT.encode),
    cost: 4,
  },
  {
    name: 'gcp-certificate',
    seeds: async () => [(await kit()).google.certificate],
    dictionary: [Uint8Array.of(0x30, 0x80), Uint8Array.of(2, 0), Uint8Array.of(1, 1, 0), '@', '/'],
    prepare: () =>
      total(
        (der) => {
          const certificate = parseGcpCertificate(der, 'certificate')
          return { instance: readInstance(certificate), url: readIssuerUrl(certificate) }
        },
        ({ url }) => new URL(url).host.endsWith('.storage.googleapis.com'),
      ),
    cost: 2,
  },
  {
    name: 'gcp-verify',
    seeds: wire,
    dictionary: JSON_TOKENS,
    prepare: async (seeds) => {
      const { anchors } = (await kit()).google
      return verifier(seeds, (bytes) => verifyGcpTpm(GCP_FORMAT.parse(bytes).gcpTpm, anchors, NOW))
    },
    cost: 8,
  },
  {
    // The input is all responses of one session, one after the other.
    name: 'tpm-responses',
    seeds: async () => {
      const { google, PCRS } = await kit()
      const responses: Buffer[] = []
      await readAndQuote(async (command) => {
        const response = executeCommand(google, PCRS, Buffer.from(command))
        responses.push(response)
        return response
      })
      return [Uint8Array.from(Buffer.concat(responses))]
    },
    dictionary: [Uint8Array.of(0, 0), Uint8Array.of(0, 33), Uint8Array.of(0xff, 0xff)],
    prepare: () => async (bytes) => {
      let rest = Buffer.from(bytes)
      await readAndQuote(async () => {
        const response = rest.subarray(0, rest.length < 6 ? 6 : rest.readUInt32BE(2))
        rest = rest.subarray(response.length)
        return response
      })
      return 'accepted' as const
    },
    cost: 4,
  },
]
