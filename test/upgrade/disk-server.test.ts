/** The claim and the protocol of 0.7.0's disk server. */
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { Duplex } from 'node:stream'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { GREETING_BYTES } from '../../helper/volume/network/wire.ts'
import { startDiskServer } from '../boot/disk-server.ts'
import { dial, MIB, signersOf } from '../helper/volume/network/kit.ts'
import { openFixture } from '../kit/releases.ts'
import { deserialize } from '../tools/releases/archive.ts'

const fixture = openFixture('3c7061ca')
afterAll(fixture.remove)

test.each([16, 48])('the claim opens with its owner and blocks, at %d MiB', async (size) => {
  const server = await startDiskServer(fixture.path('disk-server'), size * MIB)
  onTestFinished(async () => void (await server.kill()))
  const other = await dial(connect(server.socket), 2, {}, signersOf([0], 2))
  expect(other.verdict).toBe('wrong-key')
  const guest = await dial(connect(server.socket), 1, { purpose: 'resume', counter: 1 })
  expect(guest).toMatchObject({ verdict: 'ok', bytes: size * MIB })
  expect(String(await guest.read(MIB, 14))).toBe('a stored block')
  expect(readFileSync(`${server.claim}/eigenx-disk`).subarray(0, 7).toString()).toBe('a label')
  guest.socket.destroy()
})

test('a guest sends the recorded bytes to the recorded server', async () => {
  const { sent, received } = deserialize<Record<'sent' | 'received', Uint8Array>>(
    `${fixture.read('disk-server/exchange.json')}`,
  )
  const written: Buffer[] = []
  const socket = new Duplex({
    read: () => undefined,
    write(chunk, _encoding, done) {
      if (written.push(chunk) === 1) socket.push(received.subarray(GREETING_BYTES))
      done()
    },
  })
  socket.push(received.subarray(0, GREETING_BYTES))
  const guest = await dial(socket, 1)
  await guest.write(0, 'a label')
  await guest.write(MIB, 'a stored block')
  expect(String(await guest.read(MIB, 14))).toBe('a stored block')
  expect(Buffer.concat(written)).toEqual(Buffer.from(sent))
})
