/** The bundled disk server as a process. */
import { mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startDiskServer } from '../../../boot/disk-server.ts'
import { dial, MIB } from './kit.ts'

it('after SIGTERM, the server serves its guest until that guest has left', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-server-'))
  const server = await startDiskServer(folder, 16 * MIB)
  onTestFinished(async () => {
    await server.kill()
    await rm(folder, { recursive: true })
  })
  const guest = await dial(connect(server.socket), 1)
  const exitCode = server.kill('SIGTERM')
  await guest.write(MIB, 'last words')
  expect(String(await guest.read(MIB, 10))).toBe('last words')
  guest.socket.destroy()
  expect(await exitCode).toBe(0)
})

it('a server that restarts with a larger request serves a larger disk, with its data', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-server-'))
  let server = await startDiskServer(folder, 16 * MIB)
  onTestFinished(async () => {
    await server.kill()
    await rm(folder, { recursive: true })
  })
  await (await dial(connect(server.socket), 1)).write(MIB, 'kept')
  await server.kill()
  server = await startDiskServer(folder, 32 * MIB)
  const guest = await dial(connect(server.socket), 1, { purpose: 'resume', counter: 1 })
  expect([guest.bytes, String(await guest.read(MIB, 4))]).toEqual([32 * MIB, 'kept'])
})
