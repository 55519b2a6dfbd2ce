/** The layers of a podVM's disk image. @module */
import { type Disk, diskInMemory } from '../../../toolkit/image/podvm/disk.ts'
import { readBootFile } from '../../../toolkit/image/podvm/fat.ts'
import { readPartitions } from '../../../toolkit/image/podvm/gpt.ts'
import { openDisk } from '../../../toolkit/image/podvm/qcow2.ts'
import { encodeUki, extendUki, parseUki, textOf } from '../../../toolkit/image/podvm/uki.ts'
import { verifyRoot } from '../../../toolkit/image/podvm/verity.ts'
import {
  HASHES,
  makeDisk,
  makeEsp,
  makeQcow2,
  makeUki,
  ROOT,
  ROOT_HASH,
} from '../../toolkit/image/podvm-kit.ts'
import { type Target, total } from './kit.ts'

const asDisk = (bytes: Uint8Array): Disk => diskInMemory('the input', Buffer.from(bytes))
const COMMON = {
  dictionary: [Uint8Array.of(0xff, 0xff, 0xff, 0x0f), Uint8Array.of(0, 2, 0, 0)],
  cost: 2,
}

/** The same volume with one reserved sector and one table of one sector. */
function compactEsp(): Buffer {
  const esp = makeEsp(Buffer.alloc(600, 'file'))
  const data = 512 * (32 + 2 * esp.readUInt32LE(36))
  esp.write('010001', 14, 'hex')
  esp.writeUInt32LE(1, 36)
  return Buffer.concat([
    esp.subarray(0, 512),
    esp.subarray(32 * 512, 33 * 512),
    esp.subarray(data, data + 5 * 512),
  ])
}

export const PODVM_TARGETS: readonly Target[] = [
  {
    ...COMMON,
    name: 'podvm-qcow2',
    seeds: () => [makeQcow2()],
    prepare: () =>
      total(
        (bytes) => openDisk(asDisk(bytes)).read(100, 900),
        ({ length }) => length === 900,
      ),
  },
  {
    ...COMMON,
    name: 'podvm-gpt',
    seeds: () => [makeDisk(Buffer.alloc(512))],
    prepare: () =>
      total(
        (bytes) =>
          Object.values(readPartitions(asDisk(bytes))).map(({ offset, size }) => offset + size),
        (ends, { length }) => ends.every((end) => end <= length),
      ),
  },
  {
    ...COMMON,
    name: 'podvm-fat',
    seeds: () => [compactEsp()],
    prepare: () =>
      total(
        (bytes) => readBootFile(asDisk(bytes)),
        (file, { length }) => file.length < length,
      ),
  },
  {
    ...COMMON,
    name: 'podvm-verity',
    seeds: () => [HASHES],
    prepare: () =>
      total(
        (bytes) => verifyRoot(asDisk(ROOT), asDisk(bytes), ROOT_HASH),
        (table) => table.startsWith('512 512 2 '),
      ),
  },
  {
    ...COMMON,
    name: 'podvm-uki',
    seeds: () => [makeUki()],
    prepare: () =>
      total(
        (bytes) => Buffer.concat(encodeUki(extendUki(parseUki(Buffer.from(bytes)), 'new', [ROOT]))),
        (file) => textOf(parseUki(file), '.cmdline') === 'new',
      ),
  },
]
