/** `startPeerPod` with its files in memory, and a link that never starts. */
import { expect, test, vi } from 'vitest'
import { startPeerPod } from '../../../../helper/volume/network/peer-pod.ts'

const files = vi.hoisted(() => new Set<string>())

vi.mock('node:fs', async (original) => ({
  ...(await original()),
  existsSync: (path: string) => files.has(path),
  writeFileSync: (path: string) => void files.add(path),
}))
vi.mock('../../../../helper/volume/network/kernel.ts', async (original) => ({
  ...(await original()),
  prepareKernel: async () => {},
  holdRequests: () => new Promise(() => {}),
}))

test('a guest that has opened its volume formats no blank disk, also after the unit restarts', async () => {
  const config = Object({ name: 'data', create: true, server: { name: 'disk', perReplica: false } })
  const guest = Object({
    now: () => 0,
    requestAccess: async () => ({ config, keys: new Map() }),
    open: async () => {},
  })
  const mayFormat = async (one: ReturnType<typeof startPeerPod>) =>
    (await one.requestAccess()).config.create
  const pod = startPeerPod(config, guest)
  expect(await mayFormat(pod)).toBe(true)
  await Reflect.apply(pod.open, pod, [])
  expect([await mayFormat(pod), await mayFormat(startPeerPod(config, guest))]).toEqual([
    false,
    false,
  ])
})
