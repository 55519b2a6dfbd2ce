import { describe, expect, it } from 'vitest'
import { GIVE_UP_MS } from '../../../../helper/volume/network/link.ts'
import { createWorld, useWorld } from './world.ts'

useWorld()

async function start() {
  const world = createWorld(1)
  world.startServer()
  const guest = world.addGuest()
  await world.run(10_000)
  const isWorking = async (one = guest): Promise<boolean> => {
    const { replies } = one
    await world.run(5000)
    return one.replies > replies
  }
  return { world, guest, isWorking }
}

describe('a guest with a disk', () => {
  it.each([false, true])('resumes within 30 s of a restart (silent: %s)', async (isSilent) => {
    const { world, guest, isWorking } = await start()
    world.stopServer(isSilent)
    world.startServer()
    await world.run(25_000)
    expect([await isWorking(), guest.unplugs, guest.problem]).toEqual([true, 0, undefined])
  })

  it('keeps the disk from a second guest, also after a long absence of the server', async () => {
    const { world, isWorking } = await start()
    const second = world.addGuest()
    await world.run(40_000)
    world.stopServer(true)
    await world.run(40_000)
    world.startServer()
    await world.run(10_000)
    expect([await isWorking(), second.problem?.code]).toEqual([true, 'in-use'])
  })

  it('is stopped for good once another guest has had the disk', async () => {
    const { world, guest, isWorking } = await start()
    guest.isCut = true
    const second = world.addGuest()
    await world.run(40_000)
    expect(await isWorking(second)).toBe(true)
    second.kill()
    guest.isCut = false
    await world.run(40_000)
    guest.restart()
    expect([await isWorking(), guest.unplugs, guest.problem?.code]).toEqual([
      false,
      1,
      'superseded',
    ])
    expect(world.violations).toEqual([])
  })

  it.each(['a snapshot', 'a blank claim'])('does not resume on %s', async (kind) => {
    const { world, guest, isWorking } = await start()
    const snapshot = kind === 'a snapshot' ? world.claim.snapshot() : undefined
    await world.run(5000)
    world.stopServer(false)
    world.claim.restore(snapshot)
    world.startServer()
    await world.run(5000)
    expect([await isWorking(), guest.unplugs, guest.problem?.code]).toEqual([
      false,
      1,
      'disk-replaced',
    ])
  })

  it.each(['absent', 'unable to write'])(
    'is stopped after 15 minutes with a server that is %s, and continues afterwards',
    async (kind) => {
      const { world, guest, isWorking } = await start()
      if (kind === 'absent') world.stopServer(false)
      else world.claim.isFull = true
      await world.run(GIVE_UP_MS - 5000)
      expect(guest.unplugs).toBe(0)
      await world.run(20_000)
      expect(guest.unplugs).toBe(1)
      if (kind === 'absent') world.startServer()
      world.claim.isFull = false
      await world.run(10_000)
      expect([await isWorking(), world.violations]).toEqual([true, []])
    },
  )
})
