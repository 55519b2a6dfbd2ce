/** The peak memory of a peer pod's disk server, with clients that try to raise it. @module */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { receive } from '../helper/volume/network/receive.ts'
import { MAX_DATA_BYTES, REPLY_BYTES } from '../helper/volume/network/wire.ts'
import { startDiskServer } from '../test/boot/disk-server.ts'
import { dial, encodeRequest, MIB, signersOf } from '../test/helper/volume/network/kit.ts'
import { BUDGETS } from './budgets.ts'
import type { Row } from './row.ts'

const request = (isWrite: boolean, length: number): Buffer =>
  encodeRequest({ isWrite, cookie: 0n, offset: MIB, length })

const repeat = (bytes: Buffer, times: number): Buffer => Buffer.alloc(bytes.length * times, bytes)

export async function diskServerRows(): Promise<Row[]> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-bench-disk-'))
  const server = await startDiskServer(folder, 16 * MIB)
  const sockets: Socket[] = []
  const open = (): Socket => {
    const socket = connect(server.socket).on('error', () => undefined)
    sockets.push(socket)
    return socket
  }
  const rows: Row[] = []
  const record = async (name: string): Promise<void> => {
    const value = await server.peakMiB()
    rows.push({
      name: `disk server, peak memory ${name}`,
      value,
      unit: 'MiB',
      budget: BUDGETS.diskServerMib,
    })
  }
  try {
    await record('when idle')

    const { socket } = await dial(open(), 1)
    const write = Buffer.concat([request(true, MAX_DATA_BYTES), Buffer.alloc(MAX_DATA_BYTES, 1)])
    for (let count = 0; count < 1024; count++) socket.write(write)
    await receive(socket, Buffer.alloc(1024 * REPLY_BYTES))
    socket.write(repeat(request(false, 1), 50_000))
    await receive(socket, Buffer.alloc(50_000 * (REPLY_BYTES + 1)))
    await record('after 512 MiB of writes and 50,000 small reads')

    socket.write(repeat(request(false, MAX_DATA_BYTES), 100_000))
    await sleep(1000)
    await record('with 100,000 large reads whose replies nobody takes')

    const [flood, other] = [Buffer.alloc(MIB), signersOf([0], 9)]
    for (let count = 0; count < 2000; count++) {
      await once(open(), 'readable')
      open().end(flood).resume()
      await dial(open(), 2, {}, other).catch(() => undefined)
    }
    await record('after 6,000 silent, flooding and foreign clients')
    return rows
  } finally {
    for (const socket of sockets) socket.destroy()
    await server.kill()
    await rm(folder, { recursive: true })
  }
}
