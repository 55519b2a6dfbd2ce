import { execFileSync } from 'node:child_process'
import { closeSync, constants, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { expect, it, onTestFinished } from 'vitest'
import { readRecipient } from '../../../helper/logs/age.ts'
import { startRelay } from '../../../helper/logs/relay.ts'
import { createVolumeNotes, QUIET_MS, REPEAT_MS } from '../../../helper/logs/volume.ts'
import { createLogReader } from '../../../toolkit/logs/reader.ts'

const GIB = 2 ** 30
const open = { state: 'open', usedBytes: GIB, totalBytes: 10 * GIB } as const
const full = { ...open, usedBytes: 9 * GIB, warning: 'Grow it.' }

it('a log gets the volume’s figures at first and hourly, and a new warning at once', () => {
  const noteOf = createVolumeNotes()
  expect(noteOf({ state: 'waiting' }, 0)).toBeUndefined()
  expect(noteOf(open, 0)).toBe(
    'eigenx-tee: volume: 1.0 GiB of 10.0 GiB used (10%), 1073741824 of 10737418240 bytes\n',
  )
  expect(noteOf({ ...open, usedBytes: 2 * GIB }, REPEAT_MS - 1)).toBeUndefined()
  expect(noteOf(open, REPEAT_MS)).toContain('(10%)')
  expect(noteOf(full, REPEAT_MS + 1)).toMatch(/^eigenx-tee: warning: .*\(90%\).*\. Grow it\.\n$/)
  expect(noteOf(open, REPEAT_MS + QUIET_MS)).toBeUndefined()
  expect(noteOf(open, REPEAT_MS + QUIET_MS + 1)).toContain('(10%)')
})

it('the note reaches the team encrypted, even from a container that ends at once', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'eigenx-notes-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const pipe = (name: string): [number, number] => {
    execFileSync('mkfifo', [join(folder, name)])
    const end = (flag: number) => openSync(join(folder, name), flag | constants.O_NONBLOCK)
    return [end(constants.O_RDONLY), end(constants.O_WRONLY)]
  }
  const [[input, container], [host, output]] = [pipe('container'), pipe('host')]
  const identity = await generateIdentity()
  const recipients = [readRecipient(await identityToRecipient(identity))]
  const noteOf = createVolumeNotes()
  const takeNote = () => noteOf(full, 0)
  startRelay({ stream: 'a'.repeat(16), recipients, input, output, takeNote, onInputEnd() {} })
  writeSync(container, 'PANIC: no space\n')
  closeSync(container)

  const log = await text(new Socket({ fd: host, writable: false }))
  expect(log).not.toContain('eigenx-tee: warning')
  const lines: string[] = []
  const reader = createLogReader([identity], {
    line: (one) => lines.push(one),
    notice: (one) => lines.push(one),
  })
  for (const line of log.trim().split('\n')) reader.read(line)
  expect(lines.sort()).toEqual(['PANIC: no space', expect.stringContaining('(90%)')])
})
