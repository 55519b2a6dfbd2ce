/** A pod with guarded start for the boot test: two images without a shell, a persistent volume, and their release. @module */
import { execFileSync } from 'node:child_process'
import { cpSync, linkSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type BuildOptions, build } from 'esbuild'
import { stringify } from 'yaml'
import { splitPolicy } from '../../policy/read/rego.ts'
import type { Initdata } from '../../policy/types.ts'
import { ROOT } from '../kit/child.ts'
import type { Files } from '../toolkit/image/kit.ts'
import { APP_PORT } from './services.ts'

export const SITE = 'upstream 127.0.0.1:3000'
/** What the wallet writes to its volume. */
export const STATE = 'written by the wallet'
const FILES = { 'site.conf': `${SITE}\n`, password: 'sealed.DB_PASSWORD' }
const imageOf = (name: string, byte: string): string =>
  `registry.example.com/${name}@sha256:${byte.repeat(32)}`
const [WALLET, PROXY] = [imageOf('wallet', 'ab'), imageOf('proxy', 'cd')]

const POD = {
  runtimeClassName: 'kata-qemu-snp',
  automountServiceAccountToken: false,
  securityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 },
  containers: [
    {
      name: 'wallet',
      image: WALLET,
      env: [{ name: 'MNEMONIC', value: 'sealed.MNEMONIC' }],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    },
    {
      name: 'proxy',
      image: PROXY,
      ports: [{ containerPort: APP_PORT }],
      volumeMounts: [{ name: 'site', mountPath: '/etc/proxy' }],
    },
  ],
  volumes: [
    { name: 'site', configMap: { name: 'site', defaultMode: 0o400 } },
    { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
  ],
}
const CLAIM = {
  accessModes: ['ReadWriteOncePod'],
  volumeMode: 'Block',
  resources: { requests: { storage: '256Mi' } },
}
const imageConfig = (...args: string[]): string =>
  JSON.stringify({ config: { Entrypoint: ['/program', ...args] } })

/** The project's files, in place of those of `releasePod`. */
export const MARKED_SOURCES = {
  'pod.yaml': [
    stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'wallet' }, spec: POD }),
    stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'site' }, data: FILES }),
    stringify({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'data' },
      spec: CLAIM,
    }),
  ].join('---\n'),
  'image.json': imageConfig('/app.mjs'),
  'proxy.json': imageConfig('/etc/proxy/site.conf', '/etc/proxy/password'),
  'eigenx.release.toml': `disclose = true
[pins]
methods = ["eigenx-snp"]
min_binding = "launch"
[prepare]
guarded_start = true
declared_ports_only = true
helper_access = ["wallet"]
allow_logs = true
image_config = "${PROXY}=proxy.json"
`,
}

/** It knows nothing of the helper. */
const APP = `
import { writeFileSync } from 'node:fs'
import { mnemonicToAccount } from 'viem/accounts'
writeFileSync('/data/state', '${STATE}')
console.log(mnemonicToAccount(process.env.MNEMONIC).address, 'uid', process.getuid(), 'pid', process.pid)`

async function bundle(input: Pick<BuildOptions, 'entryPoints' | 'stdin'>): Promise<string> {
  const options = { bundle: true, format: 'esm', platform: 'node', write: false } as const
  const { outputFiles } = await build({ ...input, ...options })
  return outputFiles[0]?.text ?? ''
}

export async function markedPodFiles({ data }: Initdata): Promise<Files> {
  const policy = splitPolicy(data['policy.rego'] ?? '')?.data
  const containers = policy?.ok === true && policy.value.containers
  return {
    '/launch/marked.json': JSON.stringify({ containers, files: FILES }),
    '/launch/marked.mjs': await bundle({ entryPoints: [join(ROOT, 'test/boot/marked-pod.ts')] }),
  }
}

/** Both images have `/program`, so each container's command would also run on the other image. */
export async function writeImages(rootfs: string): Promise<void> {
  const at = (image: string, path: string): string => join(rootfs, 'launch/images', image, path)
  for (const [image, program] of Object.entries({ wallet: process.execPath, proxy: '/bin/cat' }))
    for (const library of execFileSync('ldd', [program], { encoding: 'utf8' }).match(/\/\S+/g) ??
      [])
      cpSync(library, at(image, library), { dereference: true })
  linkSync(join(rootfs, 'usr/local/bin/node'), at('wallet', 'program'))
  writeFileSync(
    at('wallet', 'app.mjs'),
    await bundle({ stdin: { contents: APP, resolveDir: ROOT } }),
  )
  for (const point of ['data', 'run/eigenx']) mkdirSync(at('wallet', point), { recursive: true })
  cpSync('/bin/cat', at('proxy', 'program'))
  mkdirSync(at('proxy', 'etc/proxy'), { recursive: true })
}
