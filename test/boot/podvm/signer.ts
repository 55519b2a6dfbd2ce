/** The simulated cloud behind a podVM's attesters. It signs the PCRs that the guest's TPM holds. @module */
import { createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { parseAaSnpEvidence } from '../../../certs/amd/agent-json.ts'
import { parseSnpReport } from '../../../certs/amd/report.ts'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import type { Launch } from '../../../toolkit/sim/certificates.ts'
import type { Vendor } from '../../../toolkit/sim/vendor.ts'
import {
  encodeField,
  encodeFrame,
  encodeResponse,
  readField,
  startTtrpcAgent,
} from '../../kit/ttrpc-agent.ts'
import { PORT } from './stand-ins.ts'

/**
 * @param firmware - While `isNewer`, the kernel's reports have version 7 and use a reserved field.
 * @returns The guest's forwards.
 */
export async function startSigner(
  vendor: Vendor,
  folder: string,
  cleanup: Cleanup,
  firmware = { isNewer: false },
): Promise<[number, string][]> {
  let launch: Launch = { digest: new Uint8Array(), debug: false, pcrs: [] }
  const tpmPath = join(folder, 'cloud-tpm')
  const tpm = createServer((socket) => {
    const lines = createInterface({ input: socket }).on('error', () => undefined)
    lines.once('line', async (line) => {
      const words = line.trim().split(' ')
      launch = { ...launch, pcrs: words.slice(0, 24).map((hex) => Buffer.from(hex, 'hex')) }
      const userData = words[24] && Buffer.from(words[24], 'base64')
      socket.end((userData && (await vendor.nitroTpm?.(launch, userData))) ?? '')
    })
  }).listen(tpmPath)
  cleanup.add(async () => void tpm.close())

  const reportPath = join(folder, 'report')
  const processor = createServer((socket) => {
    const lines = createInterface({ input: socket }).on('error', () => undefined)
    lines.once('line', (hex) => {
      const blobs = encodeBlobs(vendor.attest(launch, Buffer.from(hex, 'hex')))
      socket.end(firmware.isNewer ? blobs.with(0x000, 7).with(0x290, 1) : blobs)
    })
  }).listen(reportPath)
  cleanup.add(async () => void processor.close())

  const attester = await startTtrpcAgent(({ method, payload, streamId }, socket) => {
    const other = method === 'GetTeeType' ? vendor.agentTee : ''
    const text =
      method === 'GetEvidence'
        ? vendor.attest(launch, Buffer.concat([readField(payload)], 64))
        : other
    socket.write(encodeFrame(encodeResponse(encodeField(Buffer.from(text))), streamId))
  })
  cleanup.add(attester.stop)
  return [
    [PORT.cloudTpm, `UNIX-CONNECT:${tpmPath}`],
    [PORT.report, `UNIX-CONNECT:${reportPath}`],
    [PORT.attester, `UNIX-CONNECT:${attester.socketPath}`],
  ]
}

/** The report, and then the host's certificate table. Source: AMD 56421, MSG_REPORT_REQ. */
function encodeBlobs(json: string): Buffer {
  const { report, certificates } = parseAaSnpEvidence(json)
  const leaf = Buffer.concat(certificates)
  const table = Buffer.alloc(48)
  const isVlek = parseSnpReport(report).signingKey === 'VLEK'
  table.write(
    isVlek ? 'a8074bc2a25a483eaae639c045a0b8a1' : '63da758de6644564adc5f4b93be8accd',
    'hex',
  )
  table.writeUInt32LE(table.length, 16)
  table.writeUInt32LE(leaf.length, 20)
  return Buffer.concat([report, table, leaf])
}
