/** What a test needs to lose a team's operators: a bucket outside the cluster, and a pod that prints its mnemonic. @module */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { build } from 'esbuild'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { ROOT } from '../kit/child.ts'
import { startSeaweed } from '../kit/seaweedfs.ts'
import { type Cluster, waitFor } from './cluster.ts'
import { NODE_ADDRESS } from './components.ts'
import { nodeImage, PATH, readLibraries, shellImage } from './images.ts'
import { splice } from './network.ts'

const S3_PORT = 9000

export type Bucket = {
  /** For `offsite.to` and `offsite.image`. */
  to: string
  image: string
  list: () => Promise<string[]>
}

/** Leaves `rclone.conf` in `cluster.folder`. rclone is that of `.ci/install-rclone`. */
export async function serveBucket(cluster: Cluster, cleanup: Cleanup): Promise<Bucket> {
  const { s3, config, bucket, stop } = await startSeaweed()
  cleanup.add(stop)
  await cluster.network.listen(NODE_ADDRESS, S3_PORT, (socket) =>
    splice(socket, connect(Number(new URL(config.endpoint).port), '127.0.0.1')),
  )
  const settings = `[backups]
type = s3
provider = SeaweedFS
endpoint = http://${NODE_ADDRESS}:${S3_PORT}
region = ${config.region}
access_key_id = ${config.credentials.accessKeyId}
secret_access_key = ${config.credentials.secretAccessKey}
no_check_bucket = true
`
  writeFileSync(join(cluster.folder, 'rclone.conf'), settings)
  const rclone = execFileSync('sh', ['-c', 'command -v rclone'], { encoding: 'utf8' }).trim()
  const files = {
    // rclone needs the dynamic loader, which ldd lists only for a program with libraries.
    ...readLibraries([rclone, '/bin/sh']),
    '/bin/rclone': readFileSync(rclone),
    '/bin/touch': { link: 'busybox' },
  }
  return {
    to: `backups:${bucket}/kms`,
    image: cluster.push('rclone', await shellImage({ Entrypoint: ['rclone'] }, files)),
    list: async () =>
      ((await s3.listObjectsV2({ Bucket: bucket })).Contents ?? []).map(({ Key = '' }) => Key),
  }
}

/** `version` is that of the key shares. */
export type PrintedMnemonic = { mnemonic: string; version: number }

/** @returns A function that runs `print-mnemonic.ts` in a new pod, with the eigenx.toml of `cluster.folder`. */
export async function prepareMnemonicPod(
  cluster: Cluster,
): Promise<() => Promise<PrintedMnemonic>> {
  const read = (name: string): string => readFileSync(join(cluster.folder, name), 'utf8')
  await build({
    entryPoints: [join(ROOT, 'test/cluster/print-mnemonic.ts')],
    outfile: join(cluster.folder, 'print.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    banner: { js: "const require = process.getBuiltinModule('module').createRequire('/')" },
  })
  const config = {
    Entrypoint: ['node', '/print.mjs', read('eigenx.toml')],
    Env: [PATH, 'NODE_EXTRA_CA_CERTS=/ca.crt'],
  }
  const files = { '/print.mjs': read('print.mjs'), '/ca.crt': read('tls.crt') }
  const image = cluster.push('mnemonic', await nodeImage(config, files))
  let runs = 0
  return async () => {
    const name = `mnemonic-${runs++}`
    await cluster.kubectl('run', name, '--image', image, '--restart', 'OnFailure')
    return waitFor('the mnemonic', async () => JSON.parse(await cluster.kubectl('logs', name)))
  }
}
