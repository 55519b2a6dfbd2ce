/**
 * What kata-agent does for a container with a CDI device: it waits for the CDI file, applies its
 * mounts in a new mount namespace, and holds that namespace until after the poststop hooks.
 * Source: kata-agent 4.1, `src/agent/src/device/mod.rs` and `rustjail/src/container.rs`.
 * @module
 */
import type { LiveGuest } from './live-guest.ts'

export const CDI_FILE = '/run/cdi/eigenx.json'
/** The container's root file system in the guest. */
export const IMAGE = '/databases'

type Edits = {
  mounts: { hostPath: string; containerPath: string; options: string[] }[]
  hooks: { hookName: string; path: string; args: string[]; env: string[] }[]
}

const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`

export function readEdits(cdiText: string, device: string): Edits {
  const cdi: { kind: string; devices: { name: string; containerEdits: Edits }[] } =
    JSON.parse(cdiText)
  const edits = cdi.devices.find(({ name }) => `${cdi.kind}=${name}` === device)?.containerEdits
  if (edits === undefined) throw new Error(`the CDI file has no device ${device}`)
  return edits
}

/** @param device - The value of the container's VISIBLE_CDI_DEVICES. */
export async function createContainer(
  guest: Pick<LiveGuest, 'sh' | 'until'>,
  device: string,
  user = '0:0',
) {
  await guest.until(`[ -f ${CDI_FILE} ]`)
  const edits = readEdits(await guest.sh(`cat ${CDI_FILE}`), device)
  const mounts = [
    `mount --rbind /dev ${IMAGE}/dev`,
    `mount -t tmpfs tmpfs ${IMAGE}/tmp`,
    ...edits.mounts.map(
      ({ hostPath, containerPath, options }) =>
        `mount -o ${options.join(',')} ${hostPath} ${IMAGE}${containerPath}`,
    ),
  ]
  const holder = await guest.sh(`unshare --mount sleep infinity >/dev/null 2>&1 &
until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.05; done
nsenter -t $! --mount sh -ec ${quote(mounts.join('\n'))}
mkdir /sys/fs/cgroup/container-$!
echo $!`)
  const group = `/sys/fs/cgroup/container-${holder}`
  const inside = (commands: string): string =>
    `(echo 0 > ${group}/cgroup.procs; exec nsenter -t ${holder} --mount chroot --userspec=${user} ${IMAGE} /bin/sh -ec ${quote(commands)})`
  const runHooks = (): Promise<string> =>
    guest.sh(
      edits.hooks
        .filter(({ hookName }) => hookName === 'poststop')
        .map(
          ({ env, path, args }) =>
            `env -i ${[...env, path, ...args.slice(1)].map(quote).join(' ')}`,
        )
        .join('\n'),
    )
  return {
    sh: (commands: string): Promise<string> => guest.sh(inside(commands)),
    /** Starts a process that runs until the container is removed. */
    start: (commands: string, output = '/dev/console'): Promise<string> =>
      guest.sh(`${inside(commands)} > ${output} 2>&1 &`),
    runHooks,
    /** @param afterHooks - Runs while the mount namespace is still held. */
    async remove(afterHooks: () => Promise<unknown> = async () => undefined): Promise<void> {
      await guest.sh(`echo 1 > ${group}/cgroup.kill`)
      await guest.until(`! read _ < ${group}/cgroup.procs`)
      await runHooks()
      await afterHooks()
      await guest.sh(`kill ${holder}`)
    },
  }
}
