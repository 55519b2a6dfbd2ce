/** The pure decisions of a peer pod's guest. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { requireOpenVolume } from '../../../../helper/containers/volume.ts'
import { DATA_FOLDER, describeCdi } from '../../../../helper/volume/cdi.ts'
import { isContainerOf } from '../../../../helper/volume/containers.ts'
import { announce, PATIENCE_MS } from '../../../../helper/volume/network/announce.ts'
import { mayConnectTo, mayResolveAt, nameServer } from '../../../../helper/volume/network/locate.ts'

const SERVER = { name: 'db-disk', perReplica: true }
const FILES = {
  hostname: 'db-12\n',
  resolvConf:
    'search team.svc.cluster.local svc.cluster.local\nnameserver 10.96.0.10\noptions ndots:5\n',
}

describe('the server’s name', () => {
  it('has the replica’s number only in a StatefulSet', () => {
    expect(nameServer(SERVER, FILES)).toEqual({
      disk: 'db-disk-12.team',
      host: 'db-disk-12.db-disk.team.svc.cluster.local',
      resolvers: ['10.96.0.10'],
    })
    expect(nameServer(SERVER, { ...FILES, hostname: 'db-3.db.team-1' }).disk).toBe('db-disk-3.team')
    expect(nameServer({ ...SERVER, perReplica: false }, FILES).disk).toBe('db-disk-0.team')
  })

  it.each([
    [{ hostname: 'db' }, 'no replica number'],
    [{ resolvConf: 'search example.com\nnameserver 10.96.0.10' }, 'cluster’s DNS'],
    [{ resolvConf: 'search a.svc.b\nnameserver 127.0.0.53' }, 'cluster’s DNS'],
  ])('is not guessed from %j', (files, message) => {
    expect(() => nameServer(SERVER, { ...FILES, ...files })).toThrow(message)
  })
})

describe('the host cannot aim the guest', () => {
  it.each([
    '127.0.0.1',
    '127.9.9.9',
    '0.0.0.0',
    '::1',
    '::',
    '::ffff:127.0.0.1',
    '::ffff:7f00:1',
    '::1%lo',
    'localhost',
    '127.1',
    '10.0.0.1:8010',
    '',
  ])('at %j', (address) =>
    expect([mayResolveAt(address), mayConnectTo(address)]).toEqual([false, false]),
  )

  it.each([
    '169.254.169.254',
    '::ffff:169.254.169.254',
    'fe80::1',
    '168.63.129.16',
    'fd00:ec2::254',
    'fd20:ce::254',
  ])('at a server on %s', (address) => expect(mayConnectTo(address)).toBe(false))

  it('but a cluster’s addresses and a node’s DNS cache are allowed', () => {
    expect(['10.244.1.7', '100.64.0.9', 'fd00:10:244::7'].every(mayConnectTo)).toBe(true)
    expect(mayResolveAt('169.254.20.10')).toBe(true)
  })
})

describe('a container that waits for the volume', () => {
  const problem = (code: 'in-use' | 'wrong-key') => ({ code, message: 'why' })

  it('starts only if the volume is open and its server is connected', () => {
    expect(announce(undefined, { state: 'open' }, 0)).toMatchObject({
      refusal: undefined,
      isDecided: true,
    })
    expect(announce(undefined, { state: 'closing' }, 0).refusal).toMatch(/^\(opening\)/)
    expect(announce(problem('in-use'), { state: 'open' }, 0).refusal).toMatch(
      /^\(in-use\): why\. Stop/,
    )
  })

  it('is refused at once for a lasting cause, and otherwise before Kata gives up', () => {
    const isDecided = (code: 'in-use' | 'wrong-key', ms: number): boolean =>
      announce(problem(code), { state: 'waiting' }, ms).isDecided
    expect([
      isDecided('wrong-key', 0),
      isDecided('in-use', 0),
      isDecided('in-use', PATIENCE_MS),
    ]).toEqual([true, false, true])
  })

  it('gets the reason from the guard, which lets other containers start', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-refusal-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const check = (source: string) => () =>
      requireOpenVolume(
        { mounts: [{ source, destination: '/data', options: [] }] },
        `${folder}/why`,
      )
    expect(check(DATA_FOLDER)).not.toThrow()
    await writeFile(`${folder}/why`, '(in-use): why')
    expect(check(DATA_FOLDER)).toThrow('because its volume is not open (in-use): why')
    expect(check('/run/kata-containers/other')).not.toThrow()
  })
})

it('a container’s end only syncs a peer pod’s volume, for a limited time', () => {
  const mounts = [{ container: 0, path: '/data', readOnly: false }]
  const { hooks } = JSON.parse(describeCdi({ mounts, server: SERVER })).devices[0].containerEdits
  expect(hooks).toMatchObject([
    { args: ['sh', '-c', expect.stringMatching(/^sync .* wait$/)], timeout: 30 },
  ])
})

it('only a process with the volume at a path of its own counts as the volume’s container', () => {
  const line = (device: string, point: string): string =>
    `9 1 ${device} /data ${point} rw - ext4 /dev/dm-3 rw\n`
  expect(isContainerOf(line('0:5', '/') + line('254:3', '/data'), '254:3')).toBe(true)
  expect(isContainerOf(line('254:3', '/run/eigenx-volume/mount/bound/1'), '254:3')).toBe(false)
  expect(isContainerOf(line('254:30', '/data'), '254:3')).toBe(false)
})
