/** Copies one container's output to kata-agent as encrypted lines, and never makes it wait. @module */
import { randomBytes } from 'node:crypto'
import { Socket } from 'node:net'
import type { Recipient } from './age.ts'
import { createBacklog } from './backlog.ts'
import { collectAfterLine } from './garbage.ts'
import { encryptLine, MAX_PIECE_BYTES, type Piece } from './line.ts'

export const BACKLOG_BYTES = 1024 * 1024
/** Output is collected for this long, so that a few short lines share one age header. */
const COLLECT_MS = 100
const NOTE_MS = 1000

/** Every read is consumed before the next, so all containers share this. */
const readBuffer = Buffer.allocUnsafeSlow(64 * 1024)

/** Reads a pipe until its last writer closes it. */
export function readPipe(fd: number, onBytes: (bytes: Buffer) => void, onEnd: () => void): void {
  const callback = (length: number): boolean => {
    onBytes(readBuffer.subarray(0, length))
    return true
  }
  const options = { fd, writable: false, onread: { buffer: readBuffer, callback } }
  new Socket(options)
    .on('error', () => undefined)
    .on('close', onEnd)
    .resume()
}

export type Relay = {
  stream: string
  recipients: readonly Recipient[]
  /** The container's FIFO. */
  input: number
  /** kata-agent's pipe, whose content the host reads. */
  output: number
  onInputEnd: () => void
  /** @returns A line of the guest's own, if one is due. */
  takeNote: () => string | undefined
}

export function startRelay(relay: Relay): void {
  const { stream, recipients, input, output, onInputEnd, takeNote } = relay
  const backlog = createBacklog(BACKLOG_BYTES)
  const host = new Socket({ fd: output, readable: false }).on('error', () => undefined)
  let hasEnded = false
  let isDue = false
  let isCollecting = false
  let isSending = false
  let isNoteDue = false

  /** One line at a time, so that reading comes first: a flood loses output, and is not slowed. */
  function send(): void {
    if (isSending || !host.writable) return
    const piece = nextNote() ?? nextOutput()
    if (piece !== undefined) {
      isSending = true
      host.write(encryptLine(piece, recipients), 'latin1', () => setImmediate(sendNext))
    } else if (hasEnded) {
      // The runtime reports a container's exit only after the end of its output.
      host.destroy()
    } else isDue = false
  }

  /** A stream of its own, so that it splits no line of the container. */
  function nextNote(): Piece | undefined {
    const note = isNoteDue ? takeNote() : undefined
    isNoteDue = false
    if (note === undefined) return undefined
    return { stream: randomBytes(8).toString('hex'), offset: 0, bytes: Buffer.from(note) }
  }

  function nextOutput(): Piece | undefined {
    const isReady = backlog.size() >= (isDue || hasEnded ? 1 : MAX_PIECE_BYTES)
    return isReady ? { stream, ...backlog.take() } : undefined
  }

  function sendNext(): void {
    isSending = false
    collectAfterLine()
    send()
  }

  function flush(): void {
    isCollecting = false
    isDue = true
    send()
  }

  function sendNote(): void {
    isNoteDue = true
    send()
  }

  const notes = setInterval(sendNote, NOTE_MS).unref()
  readPipe(
    input,
    (bytes) => {
      backlog.push(bytes)
      if (!isCollecting) setTimeout(flush, COLLECT_MS)
      isCollecting = true
      send()
    },
    () => {
      hasEnded = true
      clearInterval(notes)
      sendNote()
      onInputEnd()
    },
  )
}
