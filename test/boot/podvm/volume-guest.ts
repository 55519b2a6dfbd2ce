/** A podVM with PostgreSQL's files, whose pod reaches a disk server through a tunnel. @module */
import { mkdir } from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { build } from 'esbuild'
import { stringify } from 'smol-toml'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { encodeInitdata } from '../../../policy/initdata/parse.ts'
import { DISK_SERVER_PORT } from '../../../policy/volume-device.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import type { Cleanup } from '../../../sdk/node/cleanup.ts'
import { runImagePodVm } from '../../../toolkit/image/podvm/run.ts'
import { makeCluster, makeInitdata, singleOperatorToml } from '../../helper/kit.ts'
import { ROOT } from '../../kit/child.ts'
import { readerOf } from '../../toolkit/release/kit.ts'
import { IMAGE } from '../container.ts'
import { INIT_COMMAND } from '../container-agent.ts'
import { copyHostFiles, DISK_SERVER, DNS_SERVER } from '../disk-server.ts'
import { serveVolumeKeys, untilOn } from '../live-guest.ts'
import { assembleBase, copyRootfs, LIBRARIES, PARTS, shell } from './base.ts'
import { bootPodVm } from './machine.ts'
import { STAND_INS } from './stand-ins.ts'

export const PGDATA = '/var/lib/postgresql/data'
export const IN_POD = 'nsenter --net=/run/netns/podns'

/** @returns The disk of `image podvm`. */
export async function buildVolumeGuest(folder: string): Promise<string> {
  await copyRootfs(folder, STAND_INS)
  await shell(
    `cp -a ${PARTS}/postgres rootfs${IMAGE}; cd rootfs${IMAGE}
for name in bin lib lib64; do [ -e $name ] || ln -s usr/$name; done
mkdir -p dev tmp all .${PGDATA}
echo postgres:x:999:999::/tmp:/bin/sh > etc/passwd`,
    folder,
  )
  const out = join(folder, 'guest')
  const io = { ...readerOf({}), out: () => undefined, err: () => undefined }
  const options = { cloud: 'gcp', node: process.execPath, library: LIBRARIES, out } as const
  await runImagePodVm(io, await assembleBase(folder), options)
  return join(out, 'podvm.raw')
}

/** The namespace `node` stands in for the worker node, and reaches GATEWAY through the VM's own interface. */
export const TUNNEL = `ip netns add node
ip link add uplink type veth peer name uplink netns node
ip address add 203.0.113.2/24 dev uplink; ip link set uplink up
ip link add tunnel type vxlan id 1 remote 203.0.113.1 dstport 4789; ip link set tunnel netns podns
${IN_POD} sh -ec 'ip address add 10.0.2.201/30 dev tunnel; ip link set tunnel up; ip route add default via 10.0.2.202'
nsenter --net=/run/netns/node sh -ec 'ip address add 203.0.113.1/24 dev uplink; ip link set uplink up
ip link add tunnel type vxlan id 1 remote 203.0.113.2 dstport 4789
ip address add 10.0.2.202/30 dev tunnel; ip link set tunnel up
ip route add default via 203.0.113.2; echo 1 > /proc/sys/net/ipv4/ip_forward'
ip route add 10.0.2.200/30 via 203.0.113.1
echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv4/conf/all/proxy_arp
nsenter --net=/run/netns/node ${DNS_SERVER}`

export type VolumeGuest = Awaited<ReturnType<typeof bootVolumeGuest>>

/**
 * Container 0 has the folder `pg` as PGDATA, and container 1 the whole volume as `/all`.
 * @returns Once the host has begun to create container 0. The helper reaches no operator.
 */
export async function bootVolumeGuest(
  launch: { folder: string; disk: string; serverSocket: string; create: boolean },
  cleanup: Cleanup,
) {
  const { folder, create } = launch
  await mkdir(folder)
  await shell(`cp --sparse=always ${launch.disk} podvm.raw`, folder)
  const mounts = [
    { container: 0, path: PGDATA, sub_path: 'pg', uid: 999 },
    { container: 1, path: '/all' },
  ]
  const urls = { kmsUrl: 'http://127.0.0.1:1', aaUrl: 'unix:///run/absent' }
  const toml = `${singleOperatorToml({ ...urls, cluster: makeCluster(1) })}${stringify({
    container_guard: { open_ports: [], containers: { app: {} } },
    volume: { name: 'data', create, server: DISK_SERVER.name, per_replica: true, mounts },
  })}\n`
  const initdata = makeInitdata(toml)
  const entryPoints = [join(ROOT, 'test/boot/podvm/volume-pod.ts')]
  const pod = await build({
    entryPoints,
    bundle: true,
    format: 'esm',
    platform: 'node',
    write: false,
  })
  const userData = {
    ...Object.fromEntries(['aa.toml', 'cdh.toml'].map((name) => [`/peerpod/${name}`, '\n'])),
    '/peerpod/initdata': encodeInitdata(initdata.toml),
    '/peerpod/initdata.digest': bytesToHex(initdata.digest),
    '/test/init': INIT_COMMAND,
    '/test/pod.mjs': pod.outputFiles[0]?.text,
  }
  const wire = startWire(join(folder, 'wire'), launch.serverSocket, cleanup)
  const forwards = new Map([[DISK_SERVER_PORT, `UNIX-CONNECT:${join(folder, 'wire')}`]])
  const disk = join(folder, 'podvm.raw')
  const vm = await bootPodVm({ folder, disk, bank: 'sha256', userData, forwards }, cleanup)
  const sh = vm.agent
  const throughGuard = (source = ''): Promise<string> =>
    sh(`cd /run/eigenx-podvm; LD_LIBRARY_PATH=lib ./node /run/test/pod.mjs "$AGENT" ${source}`)
  await sh(TUNNEL)
  await throughGuard()
  await sh(copyHostFiles('10.0.2.202'))
  const config = parseEigenxToml(toml).volume
  if (config === undefined) throw new Error('no [volume]')
  return {
    sh,
    until: untilOn(sh),
    console: vm.console,
    wire,
    throughGuard,
    /** In place of the helper. The key of a generation is the same in every guest. */
    serveKeys: (generations: readonly number[]): Promise<string> =>
      serveVolumeKeys(
        { sh },
        config,
        generations.map((one) => [one, `${one}a`.repeat(32)]),
      ),
  }
}

/** The cluster's network between one guest and the server. */
function startWire(path: string, serverSocket: string, cleanup: Cleanup) {
  const sockets = new Set<Socket>()
  const wire = {
    isCut: false,
    /** Changes what the server sends. */
    tamper: (_chunk: Buffer): void => undefined,
    cut(): void {
      wire.isCut = true
      for (const socket of sockets) socket.destroy()
    },
  }
  const listener = createServer((guest) => {
    if (wire.isCut) return void guest.destroy()
    const server = connect(serverSocket).on('data', (chunk) => wire.tamper(chunk))
    for (const [from, to] of [
      [guest, server],
      [server, guest],
    ] as const) {
      sockets.add(from)
      from.on('error', () => to.destroy()).on('close', () => sockets.delete(from))
      from.pipe(to)
    }
  }).listen(path)
  cleanup.add(async () => {
    wire.cut()
    listener.close()
  })
  return wire
}
