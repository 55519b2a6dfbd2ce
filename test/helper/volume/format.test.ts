import { createHmac, hkdfSync } from 'node:crypto'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { describeCdi } from '../../../helper/volume/cdi.ts'
import { chooseDisk, type Disk } from '../../../helper/volume/choose.ts'
import { deriveVolumeKey } from '../../../helper/volume/keys.ts'
import { encodeLabel, HEAD_BYTES, verifyLabels } from '../../../helper/volume/label.ts'
import { summarize } from '../../../helper/volume/programs.ts'
import {
  cryptTable,
  integrityTable,
  mke2fsArguments,
  parseCapacity,
} from '../../../helper/volume/tables.ts'
import { decryptBlocks, FIXTURE, MIB, readFixtureDisk } from './disk-image.ts'
import { flip, REFUSED_DISKS } from './kit.ts'

const image = readFixtureDisk()
const appKey = Buffer.from(FIXTURE.appKey, 'hex')
const volumeKey = Buffer.from(FIXTURE.volumeKey, 'hex')
const otherKey = deriveVolumeKey(appKey, 'other')
const keys = new Map([[0, volumeKey]])
const blank = Buffer.alloc(16 * MIB)

const disk = (bytes: Buffer, changes: Partial<Disk> = {}): Disk => ({
  name: 'sda',
  sectors: bytes.length / 512,
  isReadOnly: false,
  head: bytes.subarray(0, HEAD_BYTES),
  ...changes,
})
const choose = (...disks: Disk[]) => chooseDisk(disks, keys, true)
const refused = (code: string) => ({ type: 'refuse', code })

describe('the committed disk of format 1', () => {
  it('has the key that the app key and the volume’s name derive', () => {
    expect(Buffer.from(deriveVolumeKey(appKey, FIXTURE.name))).toEqual(volumeKey)
  })

  it('opens with the data key under which its file decrypts', () => {
    const dataKey = new Uint8Array(
      hkdfSync('sha256', volumeKey, image.subarray(20, 52), 'data', 96),
    )
    expect(choose(disk(image))).toMatchObject({ type: 'open', dataKey, label: { generation: 0 } })
    expect(decryptBlocks(image, volumeKey)[FIXTURE.block]?.includes(FIXTURE.text)).toBe(true)
    expect(image.includes(FIXTURE.text)).toBe(false)
  })

  it('has the label that the reference describes, twice', () => {
    const key = Buffer.from(hkdfSync('sha256', volumeKey, image.subarray(20, 52), 'label', 32))
    const mac = (...parts: Buffer[]) =>
      createHmac('sha256', key).update(Buffer.concat(parts)).digest()
    const geometry = [image.subarray(MIB, MIB + 16), image.subarray(MIB + 24, MIB + 32)]
    expect(image.toString('latin1', 0, 12)).toBe('EIGENXV1\0\0\0\0')
    expect(image.subarray(52, 84)).toEqual(mac(image.subarray(0, 52)))
    expect(image.readBigUInt64BE(84)).toBe(BigInt(image.length / 512))
    expect(image.subarray(92, 124)).toEqual(mac(image.subarray(0, 92), ...geometry))
    expect(image.subarray(MIB / 2, MIB / 2 + 124)).toEqual(image.subarray(0, 124))
  })

  it('the dm-integrity and dm-crypt tables are stable', () => {
    expect(integrityTable('/dev/sda', 800)).toBe(
      '0 800 integrity /dev/sda 2048 48 J 2 block_size:4096 fix_padding\n',
    )
    expect(cryptTable('/dev/dm-0', 800, Uint8Array.of(0xab))).toBe(
      '0 800 crypt capi:authenc(hmac(sha256),xts(aes))-random ab 0 /dev/dm-0 0 2 integrity:48:aead sector_size:4096\n',
    )
  })
})

describe('the choice of a disk', () => {
  const other = (bytes: Buffer) => disk(bytes, { name: 'sdb' })

  it.each(REFUSED_DISKS)('refuses $name', ({ code, make }) => {
    expect(choose(disk(make(image)))).toMatchObject(refused(code))
  })

  it('refuses the volume of another app or name', () => {
    expect(chooseDisk([disk(image)], new Map([[0, otherKey]]), true)).toMatchObject(
      refused('wrong-key'),
    )
  })

  it('opens with any one byte of a label damaged, and never with that byte damaged in both', () => {
    const head = Buffer.from(image.subarray(0, HEAD_BYTES))
    const toggle = (at: number) => {
      head.writeUInt8(head.readUInt8(at) ^ 0x80, at)
      return verifyLabels(head, keys).type === 'valid'
    }
    for (let at = 0; at < 124; at++)
      expect([at, MIB / 2 + at, at, MIB / 2 + at].map(toggle)).toEqual([true, false, true, true])
  })

  it.each(REFUSED_DISKS.filter(({ code }) => !['not-blank', 'short-disk'].includes(code)))(
    'formats nothing beside $name, if only one of its labels is left',
    ({ code, make }) => {
      const head = make(image.subarray(0, HEAD_BYTES))
      for (const at of [0, MIB / 2]) {
        const wiped = other(Buffer.from(head).fill(0, at, at + 124))
        expect(choose(wiped, disk(blank))).toMatchObject(refused(code))
      }
    },
  )

  it('opens a volume under a generation that is no longer the active one', () => {
    const rotated = new Map([[1, otherKey], ...keys])
    expect(chooseDisk([disk(image)], rotated, true).type).toBe('open')
  })

  it('opens a disk that has grown, after the kernel has updated its capacity', () => {
    expect(choose(disk(flip(image, MIB + 18), { sectors: 2 ** 32 })).type).toBe('open')
  })

  it('formats a disk whose format was interrupted before the label', () => {
    expect(choose(disk(Buffer.from(image).fill(0, 0, MIB))).type).toBe('format')
  })

  it('prefers the volume to a blank disk and to one that does not open', () => {
    for (const bytes of [blank, flip(image, 30, MIB / 2 + 30)])
      expect(choose(other(bytes), disk(image))).toMatchObject({
        type: 'open',
        disk: { name: 'sda' },
      })
  })

  it.each(REFUSED_DISKS.filter(({ code }) => code !== 'not-blank'))(
    'formats no blank disk beside $name',
    ({ code, make }) => {
      const disks = [disk(blank), other(make(image))]
      expect(choose(...disks)).toMatchObject(refused(code))
      expect(choose(...disks.reverse())).toMatchObject(refused(code))
    },
  )

  it('formats the blank disk and not the foreign one beside it', () => {
    expect(choose(other(flip(blank, 510)), disk(blank))).toMatchObject({
      type: 'format',
      disk: { name: 'sda' },
    })
  })

  it.each([
    ['two volumes', 'several-disks', () => choose(disk(image), other(image))],
    ['two blank disks', 'several-disks', () => choose(disk(blank), other(blank))],
    [
      'a blank disk with create = false',
      'create-disabled',
      () => chooseDisk([disk(blank)], keys, false),
    ],
    ['a blank disk below 16 MiB', 'too-small', () => choose(disk(blank.subarray(512)))],
    ['a read-only blank disk', 'read-only', () => choose(disk(blank, { isReadOnly: true }))],
    ['a read-only volume', 'read-only', () => choose(disk(image, { isReadOnly: true }))],
  ])('refuses %s', (_, code, act) => {
    expect(act()).toMatchObject(refused(code))
  })

  it('refuses arbitrary bytes after the magic, and disks that end in a label', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        const head = Buffer.concat([Buffer.from('EIGENXV1\0\0\0\0'), bytes])
        expect(choose(disk(head)).type).toBe('refuse')
      }),
    )
  })

  it('reads back the largest generation and size', () => {
    const salt = new Uint8Array(32).fill(7)
    const label = { generation: 2 ** 32 - 1, sectors: 2 ** 52, salt, diskSectors: 2 ** 53 - 1 }
    const head = Buffer.alloc(HEAD_BYTES)
    head.set(encodeLabel(label, volumeKey, head.subarray(MIB)))
    expect(verifyLabels(head, new Map([[label.generation, volumeKey]]))).toMatchObject({ label })
  })
})

describe('formatting', () => {
  it('reads the capacity in whole blocks, and nothing from another status', () => {
    expect(parseCapacity('0 8 integrity 0 30065 -\n')).toBe(30064)
    expect(parseCapacity('0 8 error\n')).toBeUndefined()
  })

  it.each([
    [14 * MIB, '-N 896 -J size=4'],
    [1024 * MIB, '-N 65536 -J size=32'],
    [2 ** 44, '-N 1000000 -J size=64'],
  ])('bounds inodes and journal for %d bytes', (bytes, options) => {
    expect(mke2fsArguments('/dev/dm-1', bytes / 512).join(' ')).toContain(options)
  })

  it('reports a program’s error on one line, without a key that it quotes', () => {
    const table = cryptTable('/dev/dm-0', 8, new Uint8Array(96).fill(0xab))
    expect(summarize(`Invalid\n\x1b${table}`)).toMatch(/^Invalid 0 8 crypt \S+ … 0 \/dev\/dm-0 /)
  })
})

describe('the CDI file', () => {
  it('gives each container its own mounts, and one hook with a path and time to flush', () => {
    const mounts = [
      { container: 0, path: '/a', readOnly: false },
      { container: 2, path: '/b "c"', readOnly: true },
      { container: 0, path: '/d', readOnly: false },
    ]
    const bind = (containerPath: string, ...more: string[]) => ({
      hostPath: `/run/eigenx-volume/bound/${mounts.findIndex(({ path }) => path === containerPath)}`,
      containerPath,
      type: 'bind',
      options: ['rbind', 'nosuid', 'nodev', ...more],
    })
    const env = [expect.stringMatching(/^PATH=/)]
    const script = /^rm -f \/run\/cdi\/eigenx.json; sync; mount -n -o remount,ro \/run\/\S+ /
    const args = ['sh', '-c', expect.stringMatching(script)]
    const hooks = [{ hookName: 'poststop', path: '/bin/sh', args, env, timeout: 300 }]
    expect(JSON.parse(describeCdi({ mounts }))).toEqual({
      cdiVersion: '0.6.0',
      kind: 'eigenx.dev/volume',
      devices: [
        { name: '0', containerEdits: { mounts: [bind('/a'), bind('/d')], hooks } },
        { name: '2', containerEdits: { mounts: [bind('/b "c"', 'ro')], hooks } },
      ],
    })
  })
})
