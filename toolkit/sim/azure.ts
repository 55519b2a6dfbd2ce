/** A simulated Azure confidential VM as the Cloud API Adaptor starts it: without Secure Boot. @module */
import { sign } from 'node:crypto'
import { parseAaSnpEvidence } from '../../certs/amd/agent-json.ts'
import { parseAaTdxEvidence } from '../../certs/intel/agent-json.ts'
import type { Tee } from '../../certs/platforms.ts'
import { bytesToHex, toBase64Url, utf8ToBytes } from '../../sdk/bytes.ts'
import { createKeyPair } from '../../sdk/node/key-pair.ts'
import {
  encodeHcl,
  encodeQuote,
  encodeRuntimeData,
  encodeTdReport,
  hashRuntimeData,
  healthyVm,
} from './azure-vm.ts'
import type { Processor } from './certificates.ts'
import { launchPcrs } from './pcrs.ts'

const ID_KEY = new Uint8Array(48).fill(0x1d)
/** The digest of the key that signs the simulated paravisor, in hex. */
export const SIMULATED_ID_KEY: string = bytesToHex(ID_KEY)

/** Runs a paravisor with a vTPM on the processor. Zero padding after the nonce is ignored. */
export function createParavisor(tee: Tee, processor: Processor): Processor {
  const { publicKey, privateKey } = createKeyPair('rsa', { modulusLength: 2048 })
  return {
    attest: (launch, padded) => {
      const nonce = padded.subarray(0, padded.findLastIndex((byte) => byte !== 0) + 1)
      const vm = { ...healthyVm({ nonce }), secureBoot: false }
      const runtimeData = utf8ToBytes(encodeRuntimeData(vm, publicKey, publicKey))
      const paravisor = { digest: new Uint8Array(), debug: launch.debug, idKeyDigest: ID_KEY }
      const { report, members } = readHardware(
        tee,
        processor.attest(paravisor, hashRuntimeData(runtimeData, vm.hashType)),
      )
      const pcrs = launchPcrs('sha256', launch)
      const message = encodeQuote(vm, pcrs)
      return JSON.stringify({
        version: vm.version,
        tpm_quote: {
          signature: bytesToHex(sign('sha256', message, privateKey)),
          message: bytesToHex(message),
          pcrs: pcrs.map(bytesToHex),
        },
        hcl_report: toBase64Url(encodeHcl(vm, tee, report, runtimeData)),
        ...members,
      })
    },
  }
}

function readHardware(tee: Tee, json: string): { report: Uint8Array; members: object } {
  if (tee === 'tdx') {
    const { quote } = parseAaTdxEvidence(json)
    return { report: encodeTdReport(quote), members: { td_quote: toBase64Url(quote) } }
  }
  const { report, certificates } = parseAaSnpEvidence(json)
  return { report, members: { vcek: toBase64Url(certificates[0] ?? new Uint8Array()) } }
}
