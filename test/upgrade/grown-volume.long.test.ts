/** The claim that 0.8.0's guest formatted and grew. test/boot/volume.kills.long.test.ts mounts it with a real kernel. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { BLOCK_BYTES, GROUP_BLOCKS, parseExt4, planGrowthStep } from '../../helper/volume/ext4.ts'
import { HEAD_BYTES, LABEL_OFFSETS, verifyLabels } from '../../helper/volume/label.ts'
import { deriveSigners } from '../../helper/volume/network/dial.ts'
import { startDiskServer } from '../boot/disk-server.ts'
import { decryptBlocks, FIXTURE, MIB, readGrownVolume } from '../helper/volume/disk-image.ts'
import { flip } from '../helper/volume/kit.ts'
import { dial } from '../helper/volume/network/kit.ts'

const { disk, holder, files } = readGrownVolume('b286ed7d')
const volumeKey = Buffer.from(FIXTURE.volumeKey, 'hex')
const keys = new Map([[0, volumeKey]])
const head = disk.subarray(0, HEAD_BYTES)

test.each(LABEL_OFFSETS)('without the label at %d, the other has the grown size', (at) => {
  expect(verifyLabels(flip(head, at + 30), keys)).toMatchObject({
    type: 'valid',
    label: { diskSectors: (160 * MIB) / 512 },
  })
})

test('ext4 fills the disk, can grow again, and has its files and an added block group', () => {
  const blocks = decryptBlocks(disk, volumeKey)
  const ext4 = parseExt4(blocks[0] ?? Buffer.alloc(BLOCK_BYTES))
  expect([ext4.canGrow, planGrowthStep(ext4.blocks, blocks.length)]).toEqual([true, undefined])
  expect(ext4.blocks).toBeGreaterThan(GROUP_BLOCKS)
  // The second group begins with a backup of the superblock, which has ext4's magic number.
  expect(blocks[GROUP_BLOCKS]?.readUInt16LE(0x38)).toBe(0xef53)
  // Despite its text, the kernel put the later file into the first blocks too.
  for (const text of Object.values(files))
    expect(blocks.some((block) => block?.indexOf(text) === 0)).toBe(true)
})

test('the disk server opens the claim at its grown size, and only for its owner', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'grown-volume-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, 'claim'))
  writeFileSync(join(folder, 'claim/eigenx-disk'), disk)
  writeFileSync(join(folder, 'claim/eigenx-holder'), Buffer.from(holder, 'hex'))
  const server = await startDiskServer(folder, 16 * MIB)
  onTestFinished(async () => void (await server.kill()))
  expect((await dial(connect(server.socket), 2)).verdict).toBe('wrong-key')
  const lease = Buffer.from(holder, 'hex')
  const resume = { purpose: 'resume', session: lease.subarray(24, 40), counter: 1 } as const
  const guest = await dial(connect(server.socket), 1, resume, deriveSigners(keys))
  expect(guest).toMatchObject({ verdict: 'ok', bytes: 160 * MIB })
  expect(await guest.read(0, BLOCK_BYTES)).toEqual(disk.subarray(0, BLOCK_BYTES))
  guest.socket.destroy()
})
