/** The disk server with real files, over a Unix socket. */
import { once } from 'node:events'
import {
  mkdir,
  mkdtemp,
  open as openFile,
  readdir,
  readFile,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { receive } from '../../../../helper/volume/network/receive.ts'
import {
  encodeGreeting,
  encodeHello,
  GREETING_BYTES,
  MAX_DATA_BYTES,
  parseAnswer,
} from '../../../../helper/volume/network/wire.ts'
import { growDisk, lockClaim, prepareClaim } from '../../../../helper/volume/server/claim.ts'
import { encodeLease, parseLease } from '../../../../helper/volume/server/lease.ts'
import { createDiskServer, LEASE_MS, MAX_WAITING } from '../../../../helper/volume/server/serve.ts'
import { openStore } from '../../../../helper/volume/server/store.ts'
import { IS_LINUX } from '../../../kit/linux.ts'
import { DISK, dial, encodeRequest, MIB, SIGNERS, signersOf } from './kit.ts'

const BYTES = 16 * MIB
const { privateKey, publicKey } = SIGNERS.get(0) ?? expect.unreachable()
const TAKE = {
  purpose: 'take',
  session: Buffer.alloc(16, 1),
  counter: 0,
  generation: 0,
  publicKey,
} as const

async function makeClaim(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-claim-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await mkdir(join(folder, 'lost+found'))
  return folder
}

async function listen(accept: (socket: Socket) => void): Promise<() => Socket> {
  const path = join(await makeClaim(), 'socket')
  const listener = createServer(accept).listen(path)
  onTestFinished(() => void listener.close())
  return () => {
    const socket = connect(path).on('error', () => undefined)
    onTestFinished(() => void socket.destroy())
    return socket
  }
}

async function open(folder: string) {
  await prepareClaim(folder, BYTES)
  return await openStore(folder, async (path, flags) => {
    const file = await openFile(path, flags)
    onTestFinished(() => file.close())
    return file
  })
}

async function serve(name = DISK) {
  const folder = await makeClaim()
  let nowMs = 0
  const store = await open(folder)
  const server = await createDiskServer({
    name,
    store,
    now: () => nowMs,
    onHello: () => undefined,
    onFailure: (error) => expect.unreachable(String(error)),
  })
  const expireLease = (): void => {
    nowMs += LEASE_MS
  }
  return { folder, store, server, expireLease, connect: await listen(server.accept) }
}

// The server's programs are Linux's.
describe.runIf(IS_LINUX)('a disk server', () => {
  it('stores each write at its offset, and is left by a silent guest', async () => {
    const { folder, server, connect, expireLease } = await serve()
    const guest = await dial(connect(), 1)
    const data = Buffer.alloc(MAX_DATA_BYTES, 'data')
    await guest.write(BYTES - data.length, data)
    expect([guest.bytes, String(await guest.read(BYTES - 4, 4))]).toEqual([BYTES, 'data'])
    const file = await readFile(join(folder, 'eigenx-disk'))
    expect(file.subarray(-data.length).equals(data)).toBe(true)
    expect(server.hasGuest()).toBe(true)
    expireLease()
    expect(server.hasGuest()).toBe(false)
  })

  it('admits the next guest only after the last guest’s write has landed', async () => {
    const { store, connect, expireLease } = await serve()
    const [first, { write }] = [await dial(connect(), 1), store]
    const closed = once(first.socket, 'close')
    const isWriting = new Promise<void>((resolve) => {
      store.write = async (...args) => {
        resolve()
        await closed
        // A slow disk: a server that did not wait would save its new lease meanwhile.
        for (let turn = 0; turn < 50; turn++) await store.isLabelled()
        await write(...args)
        order.push('write')
      }
    })
    const order: string[] = []
    const { setLease } = store
    store.setLease = (lease) => {
      order.push('lease')
      return setLease(lease)
    }
    first.write(MIB, 'late').catch(() => undefined)
    await isWriting
    expireLease()
    const second = await dial(connect(), 2)
    expect([order, String(await second.read(MIB, 4))]).toEqual([['write', 'lease'], 'late'])
  })

  it('belongs to an app only once it has a label', async () => {
    const { connect, expireLease } = await serve()
    const other = signersOf([0], 9)
    await (await dial(connect(), 1, {}, other)).write(MIB, 'no label')
    expireLease()
    await (await dial(connect(), 2)).write(0, 'EIGENXV1')
    expireLease()
    await expect(dial(connect(), 3, {}, other)).rejects.toThrow('only just been formatted')
    expect((await dial(connect(), 3, {}, other)).verdict).toBe('wrong-key')
    expect((await dial(connect(), 2, { purpose: 'renew' }, other)).verdict).toBe('wrong-key')
  })

  it('follows a key rotation before the label, and names a missing generation after it', async () => {
    const { connect, expireLease } = await serve()
    await dial(connect(), 1)
    expireLease()
    await (await dial(connect(), 2, {}, signersOf([1, 0]))).write(0, 'EIGENXV1')
    await dial(connect(), 2, { purpose: 'renew', generation: 1 }, signersOf([1, 0]))
    for (const generations of [[1], [2, 1]]) {
      expireLease()
      const guest = await dial(connect(), 2 + generations.length, {}, signersOf(generations))
      expect(guest).toMatchObject({ verdict: 'ok', generation: 1 })
    }
    await expect(dial(connect(), 5, {}, signersOf([2]))).rejects.toMatchObject({
      code: 'unlisted-generation',
    })
  })

  it('refuses a delayed hello of a guest that has since had the disk and lost it', async () => {
    const { connect, expireLease } = await serve()
    const delayed = connect()
    const greeting = await receive(delayed, Buffer.alloc(GREETING_BYTES))
    await dial(connect(), 1)
    expireLease()
    await dial(connect(), 2)
    expireLease()
    delayed.write(encodeHello(TAKE, greeting, privateKey))
    expect(parseAnswer(await buffer(delayed))?.verdict).toBe('in-use')
  })

  it('admits no new guest while it stops, and still serves its own', async () => {
    const { connect, expireLease, server } = await serve()
    await dial(connect(), 1)
    server.stop()
    expireLease()
    expect((await dial(connect(), 2)).verdict).toBe('in-use')
    expect((await dial(connect(), 1, { purpose: 'resume' })).verdict).toBe('ok')
  })

  it('does not answer a hello that was signed for another greeting', async () => {
    const { connect } = await serve()
    const greeting = await receive(connect(), Buffer.alloc(GREETING_BYTES))
    const socket = connect()
    socket.write(encodeHello(TAKE, greeting, privateKey))
    expect(await buffer(socket)).toHaveLength(GREETING_BYTES)
  })

  it.each([
    { offset: BYTES - 1, length: 2 },
    { offset: 2 ** 63, length: 1 },
    { offset: 0, length: MAX_DATA_BYTES + 1 },
    { offset: 0, length: 0 },
  ])('ends the connection at the request %j', async (request) => {
    const { socket } = await dial((await serve()).connect(), 1)
    socket.write(encodeRequest({ isWrite: true, cookie: 0n, ...request }))
    expect(await buffer(socket)).toHaveLength(0)
  })

  it('replaces a connection whose replies nobody takes', async () => {
    const { connect } = await serve()
    const { socket } = await dial(connect(), 1)
    const read = encodeRequest({ isWrite: false, cookie: 0n, offset: 0, length: MAX_DATA_BYTES })
    socket.write(Buffer.alloc(100 * read.length, read))
    await once(socket, 'readable')
    expect(await (await dial(connect(), 1, { purpose: 'resume' })).read(0, 1)).toHaveLength(1)
  })

  it('evicts silent clients, but not its guest', async () => {
    const { connect } = await serve()
    const guest = await dial(connect(), 1)
    const [oldest] = Array.from({ length: MAX_WAITING + 1 }, () => connect().resume())
    await once(oldest ?? expect.unreachable(), 'close')
    expect(await guest.read(0, 1)).toHaveLength(1)
    expect((await dial(connect(), 1, { purpose: 'renew' })).verdict).toBe('ok')
  })

  it('refuses a claim that another server has locked', async () => {
    const folder = await makeClaim()
    await lockClaim(folder)
    await expect(lockClaim(folder, 1)).rejects.toMatchObject({ code: 'claim-busy' })
  })

  it.each<[string, (folder: string) => Promise<unknown>]>([
    ['disk-missing', (folder) => rm(`${folder}/eigenx-disk`)],
    ['disk-resized', (folder) => truncate(`${folder}/eigenx-disk`, MIB)],
    ['holder-damaged', (folder) => truncate(`${folder}/eigenx-holder`, 100)],
    ['newer-format', (folder) => writeFile(`${folder}/eigenx-holder`, 'EIGENXH2')],
  ])('refuses with %s, and changes nothing', async (code, damage) => {
    const folder = await makeClaim()
    await open(folder)
    await damage(folder)
    const names = await readdir(folder)
    await expect(open(folder)).rejects.toMatchObject({ code })
    expect(await readdir(folder)).toEqual(names)
  })

  it('refuses a claim with other files, but finishes an interrupted start', async () => {
    const folder = await makeClaim()
    await writeFile(`${folder}/PG_VERSION`, '')
    await expect(open(folder)).rejects.toThrow('such as "PG_VERSION"')
    await rm(`${folder}/PG_VERSION`)
    await writeFile(`${folder}/eigenx-disk.new`, 'half')
    expect(await (await open(folder)).isLabelled()).toBe(false)
  })

  it('keeps the disk if the lease is deleted', async () => {
    const folder = await makeClaim()
    await (await open(folder)).write(Buffer.from('EIGENXV1'), 0)
    await rm(`${folder}/eigenx-holder`)
    await prepareClaim(folder, 2 * BYTES)
    const store = await open(folder)
    expect([await store.isLabelled(), store.lease().diskBytes]).toEqual([true, BYTES])
  })

  it('grows under its guest, and tells it at the next renewal', async () => {
    const { folder, store, connect } = await serve()
    const guest = await dial(connect(), 1)
    await guest.write(BYTES - 4, 'last')
    expect(await growDisk(folder, 3 * BYTES, store)).toBe(true)
    expect((await dial(connect(), 1, { purpose: 'renew' })).bytes).toBe(3 * BYTES)
    await guest.write(3 * BYTES - 4, 'more')
    expect(String(await guest.read(BYTES - 4, 4))).toBe('last')
    expect(await growDisk(folder, BYTES, store)).toBe(false)
    // 0.7.0 opens a claim only if these two sizes are equal.
    const { size, blocks } = await stat(`${folder}/eigenx-disk`)
    expect([size, (await open(folder)).lease().diskBytes]).toEqual([3 * BYTES, 3 * BYTES])
    expect(512 * blocks).toBeGreaterThanOrEqual(size)
  })

  it.each([
    ['the same request', 3 * BYTES, false, 3 * BYTES],
    ['the earlier request', BYTES, false, 2 * BYTES + MIB],
    ['a deleted lease', BYTES, true, 2 * BYTES + MIB],
  ])('finishes an interrupted growth, with %s', async (_, requested, isDeleted, bytes) => {
    const folder = await makeClaim()
    await (await open(folder)).write(Buffer.from('last'), BYTES - 4)
    await truncate(`${folder}/eigenx-disk`, 2 * BYTES + 1024)
    if (isDeleted) await rm(`${folder}/eigenx-holder`)
    const store = await open(folder)
    expect(store.lease().diskBytes).toBe(isDeleted ? 2 * BYTES : BYTES)
    await growDisk(folder, requested, store)
    const file = await readFile(`${folder}/eigenx-disk`)
    expect([store.lease().diskBytes, file.length]).toEqual([bytes, bytes])
    expect(String(file.subarray(BYTES - 4, BYTES))).toBe('last')
  })

  // Otherwise a power cut could leave a lease that is longer than the file.
  it('records the grown size only after the longer file is synced', async () => {
    const folder = await makeClaim()
    const store = await open(folder)
    const disk = await openFile(`${folder}/eigenx-disk`)
    onTestFinished(() => disk.close())
    const [{ ino }, { sync }] = [await disk.stat(), disk]
    const steps: string[] = []
    const spy = vi.spyOn(Object.getPrototypeOf(disk), 'sync')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(async function (this: typeof disk) {
      const file = await this.stat()
      await sync.call(this)
      if (file.ino === ino) steps.push(`synced ${file.size}`)
    })
    vi.spyOn(store, 'setLease').mockImplementation(async ({ diskBytes }) => {
      steps.push(`recorded ${diskBytes}`)
    })
    await growDisk(folder, 2 * BYTES, store)
    expect(steps).toEqual([`synced ${2 * BYTES}`, `recorded ${2 * BYTES}`])
  })

  it('keeps its size, and frees the space, if the allocation fails halfway', async () => {
    const [{ folder, store }, programs] = [await serve(), await makeClaim()]
    const script = '#!/bin/sh\necho half >>"$5"; echo No space left on device >&2; exit 1'
    await writeFile(`${programs}/fallocate`, script, { mode: 0o755 })
    vi.stubEnv('PATH', programs)
    onTestFinished(() => void vi.unstubAllEnvs())
    await expect(growDisk(folder, 3 * BYTES, store)).rejects.toThrow(
      'cannot grow to 48 MiB: No space left on device',
    )
    const { size } = await stat(`${folder}/eigenx-disk`)
    expect([size, store.lease().diskBytes]).toEqual([BYTES, BYTES])
  })

  it('stores both a hello and a growth that overlap', async () => {
    const folder = await makeClaim()
    const store = await open(folder)
    await truncate(`${folder}/eigenx-disk`, 2 * BYTES)
    await Promise.all([store.setLease({ diskBytes: 2 * BYTES }), store.setLease({ counter: 7 })])
    expect((await open(folder)).lease()).toMatchObject({ diskBytes: 2 * BYTES, counter: 7 })
  })

  it('gets no byte from the guest of another replica', async () => {
    const socket = (await serve('db-disk-1.default')).connect()
    await expect(dial(socket, 1)).rejects.toThrow('another service')
    expect(socket.bytesWritten).toBe(0)
  })
})

it('a guest sends nothing to a service that does not greet it', async () => {
  const socket = (await listen((other) => other.end('220 mail ready\r\n')))()
  await expect(dial(socket, 1)).rejects.toThrow('closed the connection')
  expect(socket.bytesWritten).toBe(0)
})

/** Computed with Python's hashlib and cryptography, by docs/reference/volume-format.md. */
describe('format 1', () => {
  const greeting = encodeGreeting(DISK, Buffer.alloc(32, 2), { generation: 3 })
  const hello = { ...TAKE, purpose: 'resume', counter: 4, generation: 3 } as const

  it('has a known greeting and hello', () => {
    expect(greeting.toString('base64')).toBe(
      'RUlHRU5YRDEooXBmxe+kd3wyUxiU4L+BIKXE/4PjxCNBVQQXXYM63AICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAQAAAAM=',
    )
    expect(encodeHello(hello, greeting, privateKey).toString('base64')).toBe(
      'AQEBAQEBAQEBAQEBAQEBAQEAAAAAAAAABAAAAAMUCLwxQe7xURJQA8kEcpXgEIppaOwbjpvQ8tWwui+UuadG5h8bNiKYGFILIqVw10RJu1RWxWXxSJEnIWu87AZ9L6UZatiOYqygXylWaMBj1gtb66//ZDEKBx+Nl4k3Uww=',
    )
  })

  it('has a known lease', () => {
    const record = Buffer.from(
      'RUlHRU5YSDEAAAAAAQAAAAAAAAAAAAAEAQEBAQEBAQEBAQEBAQEBAQAAAAMUCLwxQe7xURJQA8kEcpXgEIppaOwbjpvQ8tWwui+UuVtasUMrvCVRQqr8EM37xXK5/zioaQH5lvxP3N4r1uH/',
      'base64',
    )
    const { purpose: _, ...lease } = { ...hello, diskBytes: BYTES }
    expect(parseLease(record)).toEqual(lease)
    expect(encodeLease(lease)).toEqual(record)
  })
})
