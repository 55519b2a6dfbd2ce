import { describe, expect, it } from 'vitest'
import type { Disk } from '../../../helper/volume/choose.ts'
import { createKeeper, type Guest } from '../../../helper/volume/keeper.ts'
import { HEAD_BYTES } from '../../../helper/volume/label.ts'
import type { VolumeStatus } from '../../../helper/volume/status.ts'
import { LONGEST_RETRY_MS as RETRY_MS, UNPLUG_WAIT_MS } from '../../../helper/volume/step.ts'
import {
  LONGEST_GROWTH_RETRY_MS,
  MAX_RECOVERIES,
  MEASURE_MS,
  RECOVERY_WINDOW_MS,
} from '../../../helper/volume/upkeep.ts'
import { FIXTURE, readFixtureDisk } from './disk-image.ts'

const volume = readFixtureDisk().subarray(0, HEAD_BYTES)
const blank = Buffer.alloc(HEAD_BYTES)
const config = { name: 'data', uid: 0, gid: 0, create: true, mounts: [] }
const keys = new Map([
  [3, new Uint8Array(32)],
  [0, Buffer.from(FIXTURE.volumeKey, 'hex')],
])
const CLOSED = {
  isMapped: false,
  isAttached: false,
  isMounted: false,
  isPublished: false,
  hasFailed: false,
}

/** A guest with at most one disk. `acts` lists what was done to it. */
function setUp(changes: Partial<Guest> = {}) {
  const world = { ...CLOSED, disks: '', nowMs: 0, isHeld: false }
  let disk: Disk | undefined
  let plugs = 0
  const acts: string[] = []
  const reports: VolumeStatus[] = []
  const guest: Guest = {
    now: () => world.nowMs,
    observe: () => ({ ...world }),
    readUnusedDisks: async () => (disk ? [disk] : []),
    findMissingPrograms: () => [],
    requestAccess: async () => ({ config, keys }),
    format: async (formatted, generation, key) => {
      expect(key).toBe(keys.get(generation))
      acts.push(`format with generation ${generation}`)
      formatted.head = volume
    },
    grow: async () => 'complete',
    measure: () => Promise.reject(new Error('EIO')),
    killContainers: () => {
      acts.push('kill')
      world.isHeld = false
    },
    open: async (_choice, _config, afterMount) => {
      await afterMount()
      acts.push('open')
      Object.assign(world, { isMapped: true, isAttached: true, isMounted: true, isPublished: true })
    },
    close: async () => {
      Object.assign(world, CLOSED, {
        isMapped: world.isHeld,
        hasFailed: world.isHeld && world.hasFailed,
      })
      if (!world.isHeld) acts.push('close')
      return !world.isHeld
    },
    report: async (status) => void reports.push(status),
    ...changes,
  }
  let step = createKeeper(guest)
  return {
    world,
    guest,
    acts,
    reports,
    restart: () => {
      step = createKeeper(guest)
    },
    plug: (head: Uint8Array) => {
      disk = { name: 'sda', sectors: 32_768, isReadOnly: false, head }
      world.disks = `sda:${++plugs}`
    },
    unplug: () => {
      disk = undefined
      Object.assign(world, { disks: '', isAttached: false })
    },
    run: async (elapsedMs = 0) => {
      world.nowMs += elapsedMs
      for (let steps = 0; steps < 5; steps++) await step()
      return reports.at(-1)
    },
  }
}

async function opened() {
  const pod = setUp()
  pod.plug(volume)
  expect(await pod.run()).toEqual({ state: 'open' })
  pod.acts.length = 0
  return pod
}

describe('helper volume', () => {
  it('waits for a disk, formats it with the active generation, and opens it once', async () => {
    const pod = setUp()
    await pod.run()
    pod.plug(blank)
    await pod.run()
    await pod.run(RETRY_MS)
    expect(pod.acts).toEqual(['format with generation 3', 'open'])
    expect(pod.reports).toEqual([{ state: 'waiting' }, { state: 'open' }])
  })

  it('does not mistake Kata’s initdata disk for a PVC', async () => {
    const pod = setUp()
    pod.plug(Buffer.concat([Buffer.from('initdata'), blank]))
    expect(await pod.run()).toEqual({ state: 'waiting' })
  })

  it('closes after the hook only once the mount is released, however long that takes', async () => {
    const pod = await opened()
    Object.assign(pod.world, { isPublished: false, isHeld: true })
    expect(await pod.run(100 * RETRY_MS)).toEqual({ state: 'closing' })
    expect(pod.acts).toEqual([])
    pod.world.isHeld = false
    expect(await pod.run()).toEqual({ state: 'waiting' })
    expect(pod.acts).toEqual(['close'])
  })

  it('reopens a disk that stays attached after the hook, once an unplug is unlikely', async () => {
    const pod = await opened()
    pod.world.isPublished = false
    await pod.run()
    expect(await pod.run(UNPLUG_WAIT_MS - 1)).toEqual({ state: 'waiting' })
    expect(await pod.run(1)).toEqual({ state: 'open' })
  })

  it('withdraws the CDI file if the disk vanishes without the hook', async () => {
    const pod = await opened()
    pod.unplug()
    expect(await pod.run()).toEqual({ state: 'waiting' })
    expect(pod.world.isPublished).toBe(false)
  })

  it.each(['isPublished', 'isMounted'])(
    'closes a volume of which only %s is left',
    async (left) => {
      const pod = setUp()
      Object.assign(pod.world, { [left]: true })
      await pod.run()
      expect(pod.acts).toEqual(['close'])
    },
  )

  it('lets no container write to the bare mount point of a volume that was unmounted', async () => {
    const pod = await opened()
    pod.world.isMounted = false
    await pod.run()
    expect([pod.acts, pod.world.isPublished]).toEqual([['close'], false])
  })

  it('requests no key without a disk, and refuses nothing if the disk leaves meanwhile', async () => {
    const pod = setUp()
    pod.guest.requestAccess = async () => {
      pod.acts.push('request')
      pod.unplug()
      return { config, keys }
    }
    await pod.run()
    pod.plug(blank)
    await pod.run()
    expect([pod.acts, pod.reports]).toEqual([['request'], [{ state: 'waiting' }]])
  })

  it('formats nothing if the release forbids it', async () => {
    const pod = setUp({
      requestAccess: async () => ({ config: { ...config, create: false }, keys }),
    })
    pod.plug(blank)
    expect([await pod.run(), pod.acts]).toMatchObject([{ code: 'create-disabled' }, []])
  })

  it('reopens at once a disk that was unplugged and plugged in between two steps', async () => {
    const pod = await opened()
    pod.unplug()
    pod.plug(volume)
    await pod.run()
    expect(pod.acts).toEqual(['close', 'open'])
  })

  it('leaves an open volume alone when it is restarted', async () => {
    const pod = await opened()
    pod.restart()
    expect(await pod.run()).toEqual({ state: 'open' })
    expect(pod.acts).toEqual([])
  })

  it('touches no disk without a key, says why, and tries again', async () => {
    const pod = setUp({ requestAccess: () => Promise.reject(new Error('operators are down')) })
    pod.plug(blank)
    expect(await pod.run()).toMatchObject({ code: 'no-key', message: 'operators are down' })
    expect(pod.acts).toEqual([])
    pod.guest.requestAccess = async () => ({ config, keys })
    expect(await pod.run(RETRY_MS)).toEqual({ state: 'open' })
  })

  it('does not format a disk that replaced a blank one while it waited for the key', async () => {
    const pod = setUp()
    pod.guest.requestAccess = async () => {
      pod.plug(Buffer.from('foreign'))
      return { config, keys }
    }
    pod.plug(blank)
    expect(await pod.run()).toMatchObject({ code: 'not-blank' })
    expect(pod.acts).toEqual([])
  })

  it('names missing programs before it writes', async () => {
    const pod = setUp({ findMissingPrograms: () => ['dmsetup'] })
    pod.plug(blank)
    expect(await pod.run()).toMatchObject({ message: 'the guest image lacks dmsetup' })
    expect(pod.acts).toEqual([])
  })

  it('reports a refusal once, and keeps it after the unplug until a disk opens', async () => {
    const pod = setUp()
    pod.plug(Buffer.from('foreign'))
    await pod.run()
    await pod.run(RETRY_MS)
    pod.unplug()
    await pod.run()
    expect(pod.reports).toMatchObject([{ code: 'not-blank', hint: expect.any(String) }])
    pod.plug(volume)
    expect(await pod.run()).toEqual({ state: 'open' })
  })

  it('keeps the reason if the disk is unplugged while it is read again', async () => {
    const pod = setUp()
    pod.plug(Buffer.from('foreign'))
    await pod.run()
    const { readUnusedDisks } = pod.guest
    pod.guest.readUnusedDisks = () => {
      pod.guest.readUnusedDisks = readUnusedDisks
      pod.unplug()
      return Promise.reject(new Error('EIO'))
    }
    expect(await pod.run(RETRY_MS)).toMatchObject({ code: 'not-blank' })
  })

  it('retries soon a new disk that could not be opened yet, and then less often', async () => {
    const times: number[] = []
    const pod = setUp({
      readUnusedDisks: () => {
        times.push(pod.world.nowMs)
        return Promise.reject(new Error('ENXIO'))
      },
    })
    pod.plug(volume)
    for (let steps = 0; steps < 170; steps++) await pod.run(100)
    expect(times).toEqual([100, 300, 700, 1500, 3100, 6300, 11_300, 16_300])
  })

  it('closes what a failed opening left, and pauses before it tries again', async () => {
    const pod = setUp()
    const { open } = pod.guest
    pod.guest.open = async () => {
      pod.world.isMapped = true
      throw new Error('mount failed')
    }
    pod.plug(volume)
    expect(await pod.run()).toMatchObject({ code: 'failed', message: 'mount failed' })
    expect(pod.acts).toEqual(['close'])
    pod.guest.open = open
    expect(await pod.run(RETRY_MS)).toEqual({ state: 'open' })
  })
})

describe('an open volume', () => {
  it('grows by two steps before containers start, and by the rest afterwards', async () => {
    const pod = setUp()
    let left = 4
    pod.guest.grow = async () => {
      pod.acts.push(`grow while ${pod.reports.at(-1)?.state}`)
      return left-- > 0 ? 'grew' : 'complete'
    }
    await pod.run()
    pod.plug(volume)
    await pod.run()
    await pod.run(LONGEST_GROWTH_RETRY_MS)
    const [before, after] = ['grow while waiting', 'grow while open']
    expect(pod.acts.splice(0)).toEqual([before, before, 'open', after, after, after])
    pod.world.disks += ':larger'
    await pod.run()
    expect(pod.acts).toEqual([after])
  })

  it('opens if growth fails, says why, and tries again ever less often', async () => {
    const times: number[] = []
    const pod = setUp({
      grow: () => {
        times.push(pod.world.nowMs)
        return Promise.reject(new Error('no perl'))
      },
    })
    pod.plug(volume)
    expect(await pod.run()).toEqual({
      state: 'open',
      warning: expect.stringContaining(': no perl.'),
    })
    for (let steps = 0; steps < 8; steps++) await pod.run(1000)
    expect(times).toEqual([0, 1000, 3000, 7000])
    pod.guest.grow = async () => 'complete'
    expect(await pod.run(LONGEST_GROWTH_RETRY_MS)).toEqual({ state: 'open' })
  })

  it('reports its use as the use changes', async () => {
    const pod = await opened()
    for (const free of [50, 40]) {
      const space = { bsize: 1, blocks: 100, bfree: free, bavail: free, files: 9, ffree: 9 }
      pod.guest.measure = async () => space
      expect(await pod.run(MEASURE_MS)).toEqual({
        state: 'open',
        usedBytes: 100 - free,
        totalBytes: 100,
      })
    }
  })

  it('stops its containers and opens again after an error, unless errors keep coming', async () => {
    const pod = await opened()
    const fail = async () => {
      Object.assign(pod.world, { hasFailed: true, isHeld: true })
      await pod.run()
      return [await pod.run(UNPLUG_WAIT_MS), pod.acts.splice(0)]
    }
    const reopened = [
      { warning: expect.stringContaining('opened the volume again') },
      ['kill', 'close', 'open'],
    ]
    expect(await fail()).toMatchObject(reopened)
    expect(await pod.run(RECOVERY_WINDOW_MS)).toEqual({ state: 'open' })
    for (let count = 0; count < MAX_RECOVERIES; count++)
      expect(await fail()).toMatchObject(reopened)
    expect(await fail()).toMatchObject([
      { warning: expect.stringContaining('Repeated errors') },
      [],
    ])
    await pod.run(RECOVERY_WINDOW_MS)
    expect(pod.acts).toEqual([])
  })
})
