/**
 * A container's root file system in a pod with several images. kata-agent reuses the root that an
 * earlier, failed request left under the same container id. So the guard has the CDH mount the image
 * again, in a folder that no request of the host can name. The CDH downloads no layer twice.
 * @module
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { callTtrpc } from '../../certs/agent/ttrpc.ts'
import { Refusal } from './refusal.ts'

const PULL_MS = 50_000
const UNMOUNT_MS = 10_000

/** @returns The path of the mounted root. @throws Refusal */
export async function pullRoot(roots: string, image: string, cdhSocket: string): Promise<string> {
  mkdirSync(roots, { recursive: true })
  const bundle = mkdtempSync(join(roots, `${process.pid}-`))
  // ImagePullRequest {1 image_url, 2 bundle_path}, in Kata's confidential_data_hub.proto.
  const payload = new BinaryWriter()
    .tag(1, WireType.LengthDelimited)
    .string(image)
    .tag(2, WireType.LengthDelimited)
    .string(bundle)
    .finish()
  await callTtrpc({
    socketPath: cdhSocket,
    service: 'api.ImagePullService',
    method: 'PullImage',
    payload,
    timeoutMs: PULL_MS,
    maxBytes: 64 * 1024,
  }).catch(() => {
    throw new Refusal('the CDH did not pull', [image])
  })
  return join(bundle, 'rootfs')
}

/** Removes the roots of this relay and of killed relays. A container keeps its own mount of its root. */
export function removeRoots(roots: string): void {
  for (const name of existsSync(roots) ? readdirSync(roots) : []) {
    const owner = Number.parseInt(name, 10)
    if (owner !== process.pid && existsSync(`/proc/${owner}`)) continue
    const rootfs = join(roots, name, 'rootfs')
    spawnSync('umount', ['-n', '-l', rootfs], { stdio: 'ignore', timeout: UNMOUNT_MS })
    try {
      // Never recursive: a root that is still mounted holds the files of a running container.
      if (existsSync(rootfs)) rmdirSync(rootfs)
      rmSync(join(roots, name, 'config.json'), { force: true })
      rmdirSync(join(roots, name))
    } catch {
      // The next relay tries again.
    }
  }
}
