/** The `--accept` hashes of a version, and the histories for which that version printed them. @module */
import { readFileSync, writeFileSync } from 'node:fs'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import { encodeInitdata, parseInitdata } from '../../../policy/initdata/parse.ts'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { DISCLOSURE } from '../../../toolkit/chain/release-info.ts'
import { inspect } from './apps.ts'
import type { Env } from './kit.ts'

/** Without `image`, the registry does not return the images' configuration. */
export type Input = { history: Env[]; pending?: Env; encryptedEnv?: string; image?: ImageConfig }
export type Hashes = Record<'strict' | 'default', string[]>

const pathOf = (name: string): URL => new URL(`../../fixtures/reviews/${name}`, import.meta.url)

export const inspectInput = (
  { history, image, ...options }: Input,
  strict: boolean,
  accepted: string[] = [],
): ReturnType<typeof inspect> =>
  inspect(history, { ...options, strict, accepted, readImageConfig: async () => image })

export function readAnswers(version: string): [name: string, Input, Hashes][] {
  const hashes = JSON.parse(readFileSync(pathOf(`${version}.json`), 'utf8'))
  const inputs: Record<string, Input> = JSON.parse(
    String(brotliDecompressSync(readFileSync(pathOf(`${version}.inputs.json.br`)))),
    (key, value) => (key === DISCLOSURE ? encodeInitdata(Buffer.from(value)) : value),
  )
  return Object.entries(inputs).map(([name, input]) => [name, input, hashes[name]])
}

/** Never overwrites a file. Initdata is stored as text, in which the repeated rules compress well. */
export async function writeAnswers(version: string, inputs: Record<string, Input>): Promise<void> {
  const hashes: Record<string, Hashes> = {}
  for (const [name, input] of Object.entries(inputs))
    hashes[name] = {
      strict: (await inspectInput(input, true)).hashes,
      default: (await inspectInput(input, false)).hashes,
    }
  const text = JSON.stringify(inputs, (key, value) =>
    key === DISCLOSURE ? String(Buffer.from(parseInitdata(Buffer.from(value)).toml)) : value,
  )
  writeFileSync(pathOf(`${version}.json`), `${JSON.stringify(hashes, null, 2)}\n`, { flag: 'wx' })
  writeFileSync(pathOf(`${version}.inputs.json.br`), brotliCompressSync(text), { flag: 'wx' })
}
