/** The guest's side of a simulated Compute Engine instance: a vTPM that knows only the helper's commands. @module */
import { once } from 'node:events'
import { rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { GCP_VARIABLES, NV_INDEX } from '../../certs/agent/gcp-tpm.ts'
import { ALGORITHM, COMMANDS, sized, u16, u32 } from '../../certs/agent/tpm-commands.ts'
import { concatBytes } from '../../sdk/bytes.ts'
import type { Google } from './gcp.ts'
import { makeTemporarySocketFolder } from './socket-path.ts'

/** TPMT_PUBLIC of a restricted P-256 signing key, for ECDSA with SHA-256. */
export const KEY_TEMPLATE: Uint8Array = Buffer.from(
  '0023000b00050072000000100018000b0003001000000000',
  'hex',
)
const KEY_HANDLE = 0x8000_0000
/** The offset of the first parameter after the header, one handle and an empty password. */
const PARAMETERS = 27

/** @returns The response. @throws for a command that the helper does not send */
export function executeCommand(
  google: Google,
  pcrs: readonly Uint8Array[],
  command: Buffer,
): Buffer {
  const body = concatBytes(...respond(google, pcrs, command))
  return Buffer.concat([command.subarray(0, 2), u32(10 + body.length), u32(0), body])
}

function respond(google: Google, pcrs: readonly Uint8Array[], command: Buffer): Uint8Array[] {
  const nvAt = (offset: number): Uint8Array =>
    command.readUInt32BE(offset) === NV_INDEX.certificate ? google.certificate : KEY_TEMPLATE
  const withSize = (...fields: Uint8Array[]): Uint8Array[] => [
    u32(concatBytes(...fields).length),
    ...fields,
  ]
  switch (command.readUInt32BE(6)) {
    case COMMANDS.NV_ReadPublic:
      return [sized(concatBytes(new Uint8Array(12), u16(nvAt(10).length)))]
    case COMMANDS.NV_Read: {
      const [length, from] = [
        command.readUInt16BE(PARAMETERS + 4),
        command.readUInt16BE(PARAMETERS + 6),
      ]
      return withSize(sized(nvAt(14).subarray(from, from + length)))
    }
    case COMMANDS.CreatePrimary:
      return [u32(KEY_HANDLE)]
    case COMMANDS.Quote: {
      const extraData = command
        .subarray(PARAMETERS + 2)
        .subarray(0, command.readUInt16BE(PARAMETERS))
      const { quote, signature } = google.quote(pcrs, extraData)
      const halves = [signature.subarray(0, 32), signature.subarray(32)].map(sized)
      return withSize(sized(quote), u16(ALGORITHM.ecdsa), u16(ALGORITHM.sha256), ...halves)
    }
    case COMMANDS.PCR_Read: {
      const first = 8 * command.subarray(-3).indexOf(0xff)
      return [u32(0), command.subarray(10), u32(8), ...pcrs.slice(first, first + 8).map(sized)]
    }
    case COMMANDS.FlushContext:
      return []
    default:
      throw new RangeError('the simulated TPM does not know this command')
  }
}

/** Serves the vTPM on a Unix socket. `env` points a helper at the socket and at the simulated CAs. */
export async function startGcpTpm(
  google: Google,
  readPcrs: () => readonly Uint8Array[],
): Promise<{ env: Record<string, string>; stop: () => Promise<void> }> {
  const folder = await makeTemporarySocketFolder('eigenx-vtpm-')
  const [device, chain] = [join(folder, 'tpm'), join(folder, 'chain.pem')]
  await writeFile(chain, google.chainPem)
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy())
    socket.on('data', (command: Buffer) => {
      try {
        socket.write(executeCommand(google, readPcrs(), command))
      } catch {
        socket.destroy()
      }
    })
  })
  await once(server.listen(device), 'listening')
  return {
    env: { [GCP_VARIABLES.device]: device, [GCP_VARIABLES.chain]: chain },
    stop: async () => {
      server.close()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
