/** NitroTPM documents, their certificates, and the evidence that carries them. @module */
import { parseNitroCertificate } from '../../../certs/aws/certificate.ts'
import { parseNitroDocument } from '../../../certs/aws/document.ts'
import { verifyNitroTpm } from '../../../certs/aws/verify.ts'
import { encodeWireAwsEvidence, parseWireAwsEvidence } from '../../../certs/aws/wire.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { JSON_TOKENS, stable, type Target, total, verifier } from './kit.ts'

const kit = () => import('../../certs/aws/kit.ts')
const issue = async () => (await kit()).issueAws(new Uint8Array(64), new Uint8Array(48).fill(1))
const CBOR = [
  ...['pcrs', 'nitrotpm_pcrs', 'cabundle', 'user_data'],
  ...[0x1b, 0x5b, 0x5f, 0x84, 0x9f, 0xa0, 0xbf, 0xd2, 0xf6, 0xfb, 0xff].map((byte) =>
    Uint8Array.of(byte),
  ),
]

export const AWS_TARGETS: readonly Target[] = [
  {
    name: 'nitrotpm-document',
    seeds: async () => [(await issue()).nitroTpm],
    dictionary: CBOR,
    prepare: () =>
      total(parseNitroDocument, ({ pcrs }) => pcrs?.every(({ length }) => length === 48) ?? true),
    cost: 2,
  },
  {
    name: 'nitrotpm-certificate',
    seeds: async () => {
      const { certificate, cabundle } = parseNitroDocument((await issue()).nitroTpm)
      return [certificate, ...cabundle]
    },
    dictionary: [Uint8Array.of(0x30, 0x80), Uint8Array.of(0x81, 0x01), Uint8Array.of(1, 1, 0xff)],
    prepare: () =>
      total(
        (der) => parseNitroCertificate(der, 'certificate'),
        ({ signsCertificates, signsDocuments, fields }) =>
          !(signsCertificates && signsDocuments) && Number.isInteger(fields.notAfter),
      ),
    cost: 2,
  },
  {
    name: 'nitrotpm-verify',
    seeds: async () => [(await issue()).nitroTpm],
    dictionary: CBOR,
    prepare: async (seeds) => {
      const { anchors } = (await kit()).nitro
      return verifier(seeds, (bytes) => verifyNitroTpm(bytes, anchors, NOW))
    },
    cost: 8,
  },
  {
    name: 'nitrotpm-wire',
    seeds: async () => [encodeWireAwsEvidence(await issue())],
    dictionary: [...JSON_TOKENS, '"nitro_tpm"'],
    prepare: () => stable(parseWireAwsEvidence, encodeWireAwsEvidence),
    cost: 4,
  },
]
