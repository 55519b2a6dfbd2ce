/** Records the formats that came with guarded start and podVMs, for `record.ts`. @module */
import { copyFileSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Recording } from './record-network.ts'

/** Imports a file of the release's checkout. */
export type Load = (path: string) => Promise<Record<string, CallableFunction>>

const IMAGE = `registry.example/app@sha256:${'25'.repeat(32)}`
const MANIFEST = `apiVersion: v1
kind: ConfigMap
metadata: { name: settings }
data: { app.conf: "port = 8080", token: sealed.TOKEN }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: app }
spec:
  selector: { matchLabels: { app: app } }
  template:
    metadata: { labels: { app: app } }
    spec:
      runtimeClassName: kata-qemu-snp
      automountServiceAccountToken: false
      enableServiceLinks: false
      containers:
        - name: app
          image: ${IMAGE}
          env:
            - { name: MNEMONIC, value: sealed.MNEMONIC }
            - { name: TOKEN, value: sealed.TOKEN }
          volumeMounts: [{ name: settings, mountPath: /etc/app }]
      volumes: [{ name: settings, configMap: { name: settings } }]
`
/** Larger outputs of `image podvm` are disks, which no tool of ours reads. */
const MAX_KEPT_BYTES = 100_000

/** An app of `init --image`, whose guard table has variables, a pinned file and a sealed file. */
export async function recordGuardedApp({ devnet, write, cli }: Recording): Promise<void> {
  const rpc = `--rpc-url ${devnet.chain.url}`
  // With an existing manifest, `init` does not query the image's registry. 0.5.0 refuses one.
  mkdirSync(join(devnet.folder, 'marked'))
  const isFirst = (await cli('--version')).includes('0.5.0')
  if (!isFirst) write('marked/pod.yaml', MANIFEST)
  await cli(`init marked --image ${IMAGE} --name marked ${rpc} --key-file owner.key`)
  write('marked/pod.yaml', MANIFEST)
  write('marked/image.json', '{"config":{"Cmd":["/app"]}}')
  await cli('secrets set TOKEN ../plaintext', 'marked')
  await cli(`release prepare --image-config ${IMAGE}=image.json`, 'marked')
}

/** A network file and a team's files, each with an exact member list. */
export async function recordMemberLists(
  { devnet, cli }: Recording,
  recipient: string,
): Promise<void> {
  const rpc = `--rpc-url ${devnet.chain.url}`
  copyFileSync(join(devnet.folder, 'network.toml'), join(devnet.folder, 'listed.toml'))
  await cli(`network members --network listed.toml ${rpc}`)
  mkdirSync(join(devnet.folder, 'listed'))
  const team = `--team https://kms-{n}.example --exact-members --fund 0.05 --backup-to ${recipient}`
  const guests = '--measurements ../podvm/aws/measurements.toml'
  await cli(
    `network create ${rpc} --key-file ../owner.key --name listed ${guests} ${team}`,
    'listed',
  )
}

/** The recipe, measurements and Helm values of a podVM for each cloud. */
export async function recordPodVms({ devnet, write, cli }: Recording, load: Load): Promise<void> {
  const at = (...names: string[]): string => join(devnet.folder, 'podvm', ...names)
  const { makeDisk, makeEsp, makeUki } = await load('test/toolkit/image/podvm-kit.ts')
  const { makeElf } = await load('test/toolkit/image/kit.ts')
  mkdirSync(at())
  write('podvm/base.raw', makeDisk?.(makeEsp?.(makeUki?.())))
  write('podvm/program', makeElf?.())
  for (const cloud of ['aws', 'azure', 'gcp']) {
    const tpm = cloud === 'aws' ? ' --nitro-tpm-attest program' : ''
    const programs = `--node program --attestation-agent program${tpm}`
    await cli(`image podvm base.raw --cloud ${cloud} ${programs} --out ${cloud}`, 'podvm')
    for (const name of readdirSync(at(cloud)))
      if (statSync(at(cloud, name)).size > MAX_KEPT_BYTES) rmSync(at(cloud, name))
  }
  rmSync(at('base.raw'))
}
