/** Random keys, and the ways in which a key gets into a `.env` file with its padding on another line. */
import { createHash } from 'node:crypto'
import { base32 } from '@scure/base'

const bytesOf = (seed: string, length: number) =>
  createHash('shake256', { outputLength: length }).update(seed).digest()
const base64 = (seed: string, length: number) => bytesOf(seed, length).toString('base64')

const KEYS: Record<string, (seed: string) => string> = {
  '16 bytes in base64': (seed) => base64(seed, 16),
  '20 bytes in base64': (seed) => base64(seed, 20),
  '32 bytes in base64': (seed) => base64(seed, 32),
  '64 bytes in base64': (seed) => base64(seed, 64),
  '128 bytes in base64': (seed) => base64(seed, 128),
  base64url: (seed) => base64(seed, 32).replaceAll('+', '-').replaceAll('/', '_'),
  'whsec_ and base64': (seed) => `whsec_${base64(seed, 32)}`,
  base32: (seed) => base32.encode(bytesOf(seed, 24)),
  'base32 in lower case': (seed) => base32.encode(bytesOf(seed, 64)).toLowerCase(),
}

/** Breaks the text before one of its last 40 characters. */
function breakNearEnd(text: string, number: number, separator: string) {
  const at = Math.max(1, text.length - 1 - (number % 40))
  return text.slice(0, at) + separator + text.slice(at)
}
const fold = (text: string, width: number) => text.match(new RegExp(`.{1,${width}}`, 'g')) ?? []
const nameOf = (number: number) => `APP_${'X'.repeat(number % 60)}_SECRET`

const PASTES: Record<string, (key: string, number: number) => string> = {
  'below its name': (key) => `SECRET=\n${key}`,
  'without a name': (key) => `PORT=80\n\n${key}\n`,
  'wrapped by openssl': (key) => `SECRET=${fold(key, 64).join('\n')}`,
  'wrapped by base64': (key) => `SECRET=${fold(key, 76).join('\n')}`,
  'wrapped by a terminal': (key, number) => fold(`${nameOf(number)}=${key}`, 80).join('\n'),
  'broken anywhere': (key, number) => `SECRET=${breakNearEnd(key, number, '\n')}`,
  'broken, with CRLF and an indent': (key, number) => `KEY=${breakNearEnd(key, number, ' \r\n  ')}`,
  'broken by a blank line': (key, number) => `SECRET=${breakNearEnd(key, number, '\n\n')}`,
  'broken after a backslash': (key, number) => `SECRET=${breakNearEnd(key, number, '\\\n')}`,
  'broken in a comment': (key, number) => `# SECRET=${breakNearEnd(key, number, '\n')} # old`,
  'broken in a list': (key, number) => `KEYS=${breakNearEnd(key, number, '\n')},${key}`,
  'broken in a URL': (key, number) => `URL=redis://:${breakNearEnd(key, number, '\n')}@cache:6379`,
}

/** For each kind of key and each way to paste it, the files in which the key is not on its name's line. */
export function* listPastedKeys(count: number, seed: string): Generator<[string, string[]]> {
  for (const [kind, createKey] of Object.entries(KEYS)) {
    const keys = Array.from({ length: count }, (_, number) => createKey(`${seed} ${number}`))
    for (const [way, paste] of Object.entries(PASTES))
      yield [`${kind}, ${way}`, keys.map(paste).filter((text) => text.includes('\n'))]
  }
}
