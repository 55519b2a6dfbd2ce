/**
 * Records a volume that a release's guest has formatted and grown on that release's disk server:
 * `npx tsx --import CHECKOUT/scripts/checkout/register.ts test/tools/releases/record-volume.ts CHECKOUT NAME`.
 * Needs `.ci/install-qemu`. Recorded fixtures never change.
 * @module
 */
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { FIXTURE, type GrownVolume, MIB, packDisk } from '../../helper/volume/disk-image.ts'

const [checkout = '', name = ''] = process.argv.slice(2)
const target = fileURLToPath(new URL(`../../fixtures/releases/${name}`, import.meta.url))
if (name === '' || existsSync(join(target, 'volume.json')))
  throw new Error('usage: record-volume.ts CHECKOUT NAME, with a NAME that has no volume')
const load = (path: string) => import(resolve(checkout, path))
const { DATA_FOLDER, MOUNT_POINT } = await load('helper/volume/cdi.ts')
const { DISK_SERVER_PORT } = await load('policy/volume-device.ts')
const { readProgram } = await load('toolkit/image/input.ts')
const { buildLiveRootfs, serveVolumeKey, startLiveGuest } = await load('test/boot/live-guest.ts')
const servers = await load('test/boot/disk-server.ts')
const unit = await load('test/boot/volume-unit.ts')

/** The larger size gives ext4 a second block group. */
const [FIRST_BYTES, GROWN_BYTES] = [16 * MIB, 160 * MIB]
const FILES = { before: 'written before the growth', after: 'written after the growth' }

const cleanup = createCleanup()
const folder = mkdtempSync(join(tmpdir(), 'record-volume-'))
cleanup.add(async () => rmSync(folder, { recursive: true, force: true }))
try {
  const rootfs = join(folder, 'rootfs')
  await buildLiveRootfs(rootfs, await readProgram(), readFileSync(process.execPath))
  const forwards = new Map([[DISK_SERVER_PORT, `UNIX-CONNECT:${join(folder, 'disk')}`]])
  const guest = await startLiveGuest({ rootfs, folder, forwards, signal: cleanup.signal })
  cleanup.add(guest.kill)
  let server = await servers.startDiskServer(folder, FIRST_BYTES)
  cleanup.add(() => server.kill())
  await guest.sh(unit.STOP_UNIT)
  await serveVolumeKey(guest, FIXTURE.name, FIXTURE.volumeKey, { server: servers.DISK_SERVER })
  await guest.sh(`${servers.DNS_SERVER}\n${servers.copyHostFiles('10.0.2.15')}\n${unit.START_UNIT}`)
  await unit.readOpenStatus(guest)
  await guest.sh(`printf '${FILES.before}' > ${DATA_FOLDER}/before; sync`)

  await server.kill()
  server = await servers.startDiskServer(folder, GROWN_BYTES)
  await unit.untilGrown(guest, GROWN_BYTES)
  // The filler makes the kernel use the added blocks.
  await guest.sh(`cd ${DATA_FOLDER}; fallocate -l 125M filler; printf '${FILES.after}' > after; sync
rm filler; cd /; sync; mount -o remount,ro ${MOUNT_POINT}`)
  await guest.kill()
  await server.kill()

  const disk = readFileSync(join(server.claim, 'eigenx-disk'))
  const holder = readFileSync(join(server.claim, 'eigenx-holder')).toString('hex')
  const volume: GrownVolume = { sha256: hash('sha256', disk), holder, files: FILES }
  mkdirSync(target, { recursive: true })
  writeFileSync(join(target, 'volume.img.br'), packDisk(disk))
  writeFileSync(join(target, 'volume.json'), `${JSON.stringify(volume, null, 2)}\n`)
} finally {
  await cleanup.run()
}
