/** Records the formats that came with the disk server, for `record.ts`. @module */
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { serialize } from './archive.ts'
import { deployIn } from './record-deployed.ts'
import type { Load } from './record-guarded.ts'
import type { Recording } from './record-network.ts'

const MIB = 2 ** 20

/** A peer pod with a volume, after two deployments. Its releases have settings records. */
export async function recordServedApp(recording: Recording): Promise<void> {
  const { devnet, write, cli } = recording
  const rpc = `--rpc-url ${devnet.chain.url}`
  const edit = (path: string, from: string, to: string): void =>
    write(path, readFileSync(join(devnet.folder, path), 'utf8').replace(from, to))
  mkdirSync(join(devnet.folder, 'served'))
  write('served/.env', 'MNEMONIC=\nTOKEN=a secret value\n')
  const init = 'init served --image simulator.invalid/app:1 --name served --volume /data --disclose'
  await cli(`${init} ${rpc} --key-file owner.key`)
  edit('served/pod.yaml', '  volumeMode: Block\n', '')
  edit('served/eigenx.release.toml', '[prepare]\n', '$&runtime_class = "kata-remote"\n')
  await deployIn(recording, 'served', '--env-file .env')
  await deployIn(recording, 'served', '--image simulator.invalid/app:2')
}

/** A claim on which one guest has written, and the bytes that guest and server exchanged. */
export async function recordClaim({ devnet, write }: Recording, load: Load): Promise<void> {
  const { startDiskServer } = await load('test/boot/disk-server.ts')
  const { dial } = await load('test/helper/volume/network/kit.ts')
  const folder = join(devnet.folder, 'disk-server')
  const server = await startDiskServer?.(folder, 16 * MIB)
  const socket = connect(server.socket)
  const [sent, received]: [Buffer[], Buffer[]] = [[], []]
  const [send, push] = [socket.write.bind(socket), socket.push.bind(socket)]
  socket.write = (bytes: Buffer) => sent.push(bytes) > 0 && send(bytes)
  socket.push = (bytes) => (bytes === null || received.push(bytes) > 0) && push(bytes)
  const guest = await dial?.(socket, 1)
  await guest.write(0, 'a label')
  await guest.write(MIB, 'a stored block')
  await guest.read(MIB, 14)
  socket.destroy()
  await server.kill()
  for (const name of ['disk', 'listen.cjs']) rmSync(join(folder, name))
  const exchange = { sent: Buffer.concat(sent), received: Buffer.concat(received) }
  write('disk-server/exchange.json', serialize(exchange))
}
