/** Reads messages of a known length from a stream. @module */
import type { Readable } from 'node:stream'

/** Fills `target`, and leaves what follows in the stream. @throws if the stream ends before */
export async function receive(stream: Readable, target: Buffer): Promise<Buffer> {
  for (let at = 0; at < target.length; ) {
    if (stream.destroyed || stream.readableEnded) throw new Error('the connection ended')
    const chunk: Buffer | null = stream.read(Math.min(target.length - at, stream.readableLength))
    if (chunk === null) await nextChange(stream)
    else at += chunk.copy(target, at)
  }
  return target
}

function nextChange(stream: Readable): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      stream.off('readable', wake).off('end', wake).off('close', wake)
      resolve()
    }
    stream.on('readable', wake).on('end', wake).on('close', wake)
  })
}
