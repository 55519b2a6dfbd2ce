/** A developer's checkout in memory, whose secrets tests can open as the pod would. @module */
import { openEnvironment } from '../../../helper/identity/environment.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { partialSign, publicShareOf } from '../../../sdk/crypto/bls.ts'
import type { Io } from '../../../toolkit/io.ts'
import type { Devnet } from '../../../toolkit/sim/contracts/deploy.ts'
import { type CliResult, runCli } from '../../kit/cli.ts'

const MASTER_SECRET = 42n
export const MASTER_PUBLIC_KEY = bytesToHex(publicShareOf(MASTER_SECRET))
export const APP = `0x${'ab'.repeat(20)}`
export const WORDS = [`${'test '.repeat(11)}junk`, `${'abandon '.repeat(11)}about`] as const

export type Files = Record<string, string | Uint8Array>
export type Result = CliResult & { text: string; said: string }
export type Checkout = {
  files: Files
  /** @param line - Arguments, separated by spaces. */
  run(line: string, stdin?: string | Uint8Array): Promise<Result>
  prepare(options?: string): Promise<Result>
  secrets(appId?: string, generation?: number): Record<string, string>
}

export const capitals = (appId: string): string => `0x${appId.slice(2).toUpperCase()}`

/** Names no RPC provider. */
export const configOf = (appId: string, devnet?: Devnet): string => `app_id = "${appId}"
[chain]
chain_id = 31337
[operators]
avs_address = "${APP}"
app_controller = "${devnet?.appController ?? APP}"
master_public_key = "${MASTER_PUBLIC_KEY}"
bootstrap_urls = ["http://127.0.0.1:1"]
`

export const podOf = (version: number, env = ''): string => `apiVersion: v1
kind: Pod
metadata: { name: app }
spec:
  runtimeClassName: kata-qemu-snp
  containers:
    - name: app
      image: registry.example.com/app@sha256:${String(version).padStart(64, '0')}
      command: [/app]
      env: [${env}]
`

/** Entries by name, base64 decoded, without the verification key. */
export function decrypt(
  appId: string,
  encryptedEnv: string,
  generation = 0,
): Record<string, string> {
  const appKey = partialSign(MASTER_SECRET, appId, generation)
  const entries = [...openEnvironment({ appId, appKey, generation, encryptedEnv, publicEnv: '' })]
  return Object.fromEntries(
    entries
      .filter(([name]) => !name.startsWith('eigenx/keys/release'))
      .map(([name, { value }]) => [
        name,
        name.includes('/') ? Buffer.from(value, 'base64').toString() : value,
      ]),
  )
}

let clock = Date.UTC(2027, 0)

export function checkout(given: Files = {}): Checkout {
  const files: Files = { 'eigenx.toml': configOf(APP), 'pod.yaml': podOf(0), ...given }
  const run: Checkout['run'] = async (line, stdin = '') => {
    clock += 1000
    const world = { stdin: Buffer.from(stdin), now: new Date(clock) }
    const result = await runCli(line.trim().split(/ +/), files, world)
    for (const [path, content] of result.files) files[path] = content
    return { ...result, text: result.out.join('\n'), said: result.err.join('\n') }
  }
  return {
    files,
    run,
    prepare: (options = '') =>
      run(`release prepare pod.yaml --config eigenx.toml --out release ${options}`),
    secrets: (appId = APP, generation = 0) =>
      decrypt(appId, String(files['release/encryptedEnv.hex'] ?? '').trim(), generation),
  }
}

/** What version control carries: everything but the key in the home folder. */
export const committed = ({ files }: Checkout): Files =>
  Object.fromEntries(Object.entries(files).filter(([path]) => !path.startsWith('/')))

/** For code that only reads these files. */
export const readerOf = (files: Files): Io =>
  ({
    readFile: async (path: string) => {
      const content = files[path]
      if (content === undefined) throw Object.assign(new Error('no such file'), { code: 'ENOENT' })
      return Buffer.from(content)
    },
    listFolder: async (path: string) => {
      const prefix = path === '.' ? '' : `${path}/`
      const below = Object.keys(files).filter((name) => name.startsWith(prefix))
      return [...new Set(below.map((name) => name.slice(prefix.length).replace(/\/.*/, '')))]
    },
  }) as Partial<Io> as Io
