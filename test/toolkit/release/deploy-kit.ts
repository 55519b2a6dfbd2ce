/** `deploy` on files in memory, with a target that only counts its starts. @module */
import type { Io } from '../../../toolkit/io.ts'
import {
  type Deployment,
  type DeployOptions,
  deploy,
  readAppConfig,
} from '../../../toolkit/release/deploy/deploy.ts'
import type { Target } from '../../../toolkit/release/rollout/target.ts'
import { type Files, readerOf } from './kit.ts'

export const imageOf = (version: number): string =>
  `registry.example.com/app@sha256:${String(version).padStart(64, '0')}`

export const manifestOf = (variables: Record<string, string> = {}): string => `apiVersion: apps/v1
kind: Deployment
metadata: { name: app }
spec:
  template:
    spec:
      runtimeClassName: kata-qemu-snp
      containers:
        - name: app
          image: ${imageOf(0)}
          command: [/app]
          env:
${Object.entries({ FIXED: 'x', ...variables })
  .map(([name, value]) => `            - { name: ${name}, value: "${value}" }\n`)
  .join('')}`

let clock = Date.UTC(2027, 0)

export async function deployFiles(
  files: Files,
  options: DeployOptions = {},
  more: Partial<Io> = {},
  steps: Partial<Target> = {},
): Promise<Deployment & { flags: readonly string[]; said: string; starts: number }> {
  const said: string[] = []
  const write: Io['writeFile'] = async (path, content) => {
    files[path] = content
  }
  clock += 1000
  const io: Io = {
    ...readerOf(files),
    err: (line) => void said.push(line),
    writeFile: write,
    rewriteFile: write,
    makeFolder: async () => {},
    withLock: (_, work) => work(),
    now: () => new Date(clock),
    interrupted: () => new Promise(() => {}),
    readImage: async ({ digest = '' }) => ({ digest, config: { env: [`BUILD=${digest}`] } }),
    ...more,
  }
  let starts = 0
  const start: Target['start'] = async () => {
    starts++
    return { status: 'applied', reasons: [] }
  }
  const target = { check: async () => [], start, ...steps } as Partial<Target> as Target
  const all = { probe: false, timeout: 0, ...options }
  const result = await deploy(io, await readAppConfig(io), target, all)
  return { ...result, flags: result.publication?.missingFlags ?? [], said: said.join('\n'), starts }
}
