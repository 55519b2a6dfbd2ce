/**
 * Boots the podVM of `followGuide` with the release that was deployed last, and runs that release's pod.
 * The helper gets its key from the devnet's operators, and the volume is on the test's disk server.
 * @module
 */
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { build } from 'esbuild'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { shortenInitdata } from '../../../policy/initdata/short-form.ts'
import { readConfigMap } from '../../../policy/prepare/pinned-files.ts'
import { type Manifest, parsePod } from '../../../policy/prepare/pod.ts'
import type { PodContainer as Written } from '../../../policy/prepare/pod-spec.ts'
import { asRecord } from '../../../policy/prepare/resources.ts'
import { splitPolicy } from '../../../policy/read/rego.ts'
import { DISK_SERVER_PORT } from '../../../policy/volume-device.ts'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import { CLOUDS } from '../../../toolkit/image/podvm/clouds.ts'
import { ROOT } from '../../kit/child.ts'
import { provisionedFiles } from '../../kit/provisioned.ts'
import { INIT_COMMAND, quote } from '../container-agent.ts'
import { copyHostFiles } from '../disk-server.ts'
import { untilOn } from '../live-guest.ts'
import { GATEWAY } from '../qemu.ts'
import type { AppPod, PodContainer } from './app-pod.ts'
import { shell } from './base.ts'
import { bootPodVm } from './machine.ts'
import type { followGuide } from './release.ts'
import { startSigner } from './signer.ts'
import { IN_POD, TUNNEL } from './volume-guest.ts'

/** The pod's address, as the node reaches it. */
export const POD_ADDRESS = '10.0.2.201'
export const ON_NODE = 'nsenter --net=/run/netns/node'

type Launch = {
  /** Of `followGuide('aws', …)`. The workload must be named `db`, like that of `startDiskServer`. */
  team: Awaited<ReturnType<typeof followGuide>>
  folder: string
  roots: AppPod['roots']
  serverSocket: string
  /** Further ports of GATEWAY. */
  forwards?: ReadonlyMap<number, string>
}

export type AppGuest = Awaited<ReturnType<typeof bootAppGuest>>

export async function bootAppGuest(launch: Launch, cleanup: Cleanup) {
  const { team, folder, roots } = launch
  const { chain, operators, vendor } = team.devnet
  await mkdir(folder)
  await shell(`cp --sparse=always ${team.project}/guest/podvm.raw podvm.raw`, folder)
  const released = (name: string) => readFile(join(team.project, 'release', name))
  const initdata = parseInitdata(await released('initdata.toml'))
  const { workload } = JSON.parse(String(await released('release.json')))
  const manifest = parsePod(String(await released('pod.yaml')), workload)
  const pod: AppPod = {
    containers: listContainers(manifest, initdata.data['policy.rego'] ?? ''),
    roots,
  }
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, 'test/boot/podvm/app-pod.ts')],
    bundle: true,
    format: 'esm',
    platform: 'node',
    write: false,
  })
  const userData = {
    // The other boot tests send the full form.
    ...provisionedFiles(shortenInitdata(initdata), '/peerpod/'),
    '/test/init': INIT_COMMAND,
    '/test/pod.mjs': outputFiles[0]?.text,
    '/test/pod.json': JSON.stringify(pod),
    '/test/copy-host-files': copyHostFiles('10.0.2.202'),
  }
  const ports = [chain, ...operators].map(({ url }) => Number(new URL(url).port))
  const forwards = new Map([
    ...ports.map((port) => [port, `TCP:127.0.0.1:${port}`] as const),
    ...(await startSigner(vendor, folder, cleanup)),
    [DISK_SERVER_PORT, `UNIX-CONNECT:${launch.serverSocket}`],
    ...(launch.forwards ?? []),
  ])
  const disk = join(folder, 'podvm.raw')
  const vm = await bootPodVm({ folder, disk, bank: CLOUDS.aws.bank, userData, forwards }, cleanup)
  const sh = vm.agent
  for (const port of ports)
    await sh(
      `socat TCP-LISTEN:${port},bind=127.0.0.1,fork TCP:${GATEWAY}:${port} >/dev/null 2>&1 &`,
    )
  await sh(`${TUNNEL}\n${IN_POD} ip link set lo up`)
  return {
    sh,
    until: untilOn(sh),
    console: vm.console,
    /** @returns Once the last container has started. */
    startPod: (): Promise<string> =>
      sh(
        'cd /run/eigenx-podvm; LD_LIBRARY_PATH=lib ./node /run/test/pod.mjs "$AGENT" || { tail /run/test/*.log; false; }',
      ),
    /** Runs a script as root in a container that has a shell. */
    inside: (container: string, script: string): Promise<string> =>
      sh(`nsenter -t $(cat /run/test/${container}.pid) -m -n chroot /mnt sh -ec ${quote(script)}`),
  }
}

function listContainers(manifest: Manifest, policy: string): PodContainer[] {
  const parsed = splitPolicy(policy)?.data
  const admitted = Object(parsed?.ok === true && parsed.value).containers as PodContainer[]
  const { initContainers = [], containers } = manifest.pod
  return [...initContainers, ...containers].flatMap((written) =>
    admitted
      .filter(({ name }) => name === written.name)
      .map((container) => ({
        ...container,
        startupProbe: written.startupProbe?.exec?.command?.map((word) =>
          word.replaceAll('$$', '$'),
        ),
        files: listFiles(manifest, written),
      })),
  )
}

function listFiles(manifest: Manifest, { volumeMounts = [] }: Written): PodContainer['files'] {
  return Object.fromEntries(
    volumeMounts.flatMap(({ name, mountPath, subPath }) => {
      const source = manifest.pod.volumes?.find((volume) => volume.name === name)?.configMap
      if (source === undefined) return []
      const contents = readConfigMap(manifest, String(asRecord(source).name))
      const { items = [...contents.keys()].map((key) => ({ key, path: key })) } = Object(source)
      const files = (items as { key: string; path: string }[])
        .filter(({ path }) => subPath === undefined || path === subPath)
        .map(({ key, path }) => [subPath ? '' : path, contents.get(key)?.toString('base64')])
      return [[mountPath, Object.fromEntries(files)]]
    }),
  )
}
