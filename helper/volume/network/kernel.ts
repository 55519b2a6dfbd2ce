/**
 * The server's disk as one device-mapper device. Each connection is a new NBD device below it. Between
 * two connections, dm-multipath holds the requests, and then repeats them.
 * @module
 */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { VOLUME_FOLDER } from '../../containers/paths.ts'
import { type DiskSource, findMapping, readAttribute } from '../disks.ts'
import {
  findMissingPrograms,
  NETWORK_MODULES,
  NETWORK_PROGRAMS,
  runProgram,
  summarize,
  VOLUME_PROGRAMS,
} from '../programs.ts'
import { VolumeError } from '../status.ts'
import type { Connection } from './link.ts'
import { BLOCK_BYTES, MAX_DATA_BYTES } from './wire.ts'

const DISK_NAME = 'eigenx-volume-disk'
const MIB = 2 ** 20
const REQUEST_TIMEOUT_SECONDS = 20

export const NETWORK_DISK: DiskSource = {
  isDisk: (name) => name.startsWith('dm-') && readAttribute(name, 'dm/name') === DISK_NAME,
  published: `${VOLUME_FOLDER}/ready`,
}

/**
 * Node.js has no ioctl. These are, from `linux/nbd.h`: SET_BLKSIZE, SET_SIZE_BLOCKS, SET_TIMEOUT and
 * SET_SOCK; DO_IT, which returns when the connection ends; and CLEAR_SOCK, which fails the requests
 * that would otherwise wait for their timeout.
 */
const HAND_OVER = `open D, '+<', $ARGV[0] or die "$!\\n";
for ([0xab01, ${BLOCK_BYTES}], [0xab07, $ARGV[1]], [0xab09, ${REQUEST_TIMEOUT_SECONDS}], [0xab00, 3]) {
  ioctl D, $$_[0], 0 + $$_[1] or die "$!\\n"
}
ioctl D, 0xab03, 0; ioctl D, 0xab04, 0`

const dmsetup = (...args: string[]): Promise<string> =>
  runProgram('dmsetup', ['--noudevsync', '--noudevrules', ...args])

/** Waiting requests stay queued, and the file system above is not frozen. */
const KEEP_REQUESTS = ['--noflush', '--nolockfs']

/** Only after kata-agent has started, because its drop-in deletes all block nodes. @throws VolumeError */
export async function prepareKernel(): Promise<void> {
  const missing = findMissingPrograms([...VOLUME_PROGRAMS, ...NETWORK_PROGRAMS])
  if (missing.length > 0)
    throw new VolumeError('missing-program', `the guest image lacks ${missing.join(' and ')}`)
  for (const name of NETWORK_MODULES) {
    // The kernel must not parse a partition table of the host.
    const options = name === 'nbd' ? ['nbds_max=2', 'max_part=0'] : []
    await runProgram('modprobe', [name, ...options]).catch(() => {
      throw new VolumeError('missing-module', `the guest cannot load the kernel module ${name}`)
    })
  }
  // Reconnecting needs memory, which unwritten pages cannot free. A sync must also fit into its hook.
  writeFileSync('/proc/sys/vm/dirty_bytes', `${32 * MIB}`)
  writeFileSync('/proc/sys/vm/dirty_background_bytes', `${8 * MIB}`)
}

/** Without a path, dm-multipath would retry its requests in a busy loop. */
export async function holdRequests(): Promise<void> {
  if (findMapping(DISK_NAME) === undefined) return
  await dmsetup('suspend', ...KEEP_REQUESTS, DISK_NAME).catch(() => undefined)
  // A table that was loaded but never resumed would keep the other NBD device busy.
  await dmsetup('clear', DISK_NAME).catch(() => undefined)
}

export async function attachSocket(socket: Socket, bytes: number): Promise<Connection> {
  const disk = findMapping(DISK_NAME)
  const device =
    disk !== undefined && existsSync(`/sys/block/${disk}/slaves/nbd0`) ? 'nbd1' : 'nbd0'
  const client = startClient(socket, device, bytes)
  const routed = client.started.then(() => route(device, disk))
  const held = Promise.allSettled([client.ended, routed]).then(holdRequests)
  const close = async (): Promise<void> => {
    client.kill()
    await held
  }
  await routed.catch(async (error) => {
    await close()
    throw new VolumeError('failed', error.message)
  })
  return { close, isUsable: async () => client.isRunning() && !(await hasPathFailed(device)) }
}

function startClient(socket: Socket, device: string, bytes: number) {
  let child: ReturnType<typeof spawn>
  try {
    child = spawn('perl', ['-e', HAND_OVER, `/dev/${device}`, `${bytes / BLOCK_BYTES}`], {
      stdio: ['ignore', 'ignore', 'pipe', socket],
    })
  } finally {
    socket.destroy()
  }
  let [isRunning, output] = [true, '']
  child.stderr?.on('data', (chunk) => {
    output += chunk
  })
  const ended = new Promise((resolve) => child.on('close', resolve).on('error', resolve)).then(
    () => {
      isRunning = false
    },
  )
  async function waitForDevice(): Promise<void> {
    while (readAttribute(device, 'pid') !== `${child.pid}` || sectorsOf(device) === 0) {
      if (!isRunning) throw new Error(`${device} did not start: ${summarize(output)}`)
      await sleep(20)
    }
    writeFileSync(`/sys/block/${device}/queue/max_sectors_kb`, `${MAX_DATA_BYTES / 1024}`)
  }
  const kill = (): boolean => child.kill('SIGKILL')
  return { started: waitForDevice(), ended, isRunning: () => isRunning, kill }
}

const sectorsOf = (device: string): number => Number(readAttribute(device, 'size'))

/** @param disk - The existing device, which never shrinks, whatever the server says now. */
async function route(device: string, disk: string | undefined): Promise<void> {
  // NBD sleeps while it sends, which the default, request-based mode does not allow.
  const target = `multipath 3 queue_if_no_path queue_mode bio 0 1 1 round-robin 0 1 1 /dev/${device} 1`
  const sectors = Math.max(sectorsOf(device), sectorsOf(disk ?? device))
  const table = ['--table', `0 ${sectors} ${target}`]
  if (disk === undefined) return void (await dmsetup('create', DISK_NAME, ...table))
  await dmsetup('reload', DISK_NAME, ...table)
  await dmsetup('resume', ...KEEP_REQUESTS, DISK_NAME)
}

/** A reply with an error fails the only path, although the connection lives. */
async function hasPathFailed(device: string): Promise<boolean> {
  const hasRequests = (name = ''): boolean => /[1-9]/.test(readAttribute(name, 'inflight'))
  if (!hasRequests(findMapping(DISK_NAME)) || hasRequests(device)) return false
  return / \d+:\d+ F /.test(await dmsetup('status', DISK_NAME).catch(() => ''))
}

/** Fails all held and later requests. To the keeper, the disk has vanished. */
export async function unplugDisk(): Promise<void> {
  if (findMapping(DISK_NAME) === undefined) return
  const name = `${DISK_NAME}-${randomBytes(4).toString('hex')}`
  await dmsetup('wipe_table', ...KEEP_REQUESTS, DISK_NAME)
  await dmsetup('rename', DISK_NAME, name)
  await dmsetup('remove', '--deferred', name)
}
