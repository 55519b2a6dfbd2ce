/** The packet filter in the real kernel, in network namespaces of the test's own. Needs root and iptables. */
import { mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { NETWORK_FILE } from '../../../helper/containers/paths.ts'
import { readEnvironment } from '../../../sdk/environment.ts'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { canFilter, createPodNetwork, type Namespace, NODE, POD } from '../../kit/namespaces.ts'
import { copyGuestBundle } from '../../kit/shared-builds.ts'
import { container, podYaml } from '../../policy/prepare/kit.ts'
import { ECHO_SERVERS, EVERY_PORT, filterNamespace, listReached } from './filter-kit.ts'
import { specOf, startMarkedGuest } from './marked-kit.ts'

const OPEN = '3000/tcp 4000/udp'
const ports = [{ containerPort: 3000 }, { containerPort: 4000, protocol: 'UDP' }]

/** A counter of /proc/net/snmp. The link delivers a packet before its sender's system call returns. */
async function count(side: Namespace, group: string, name: string): Promise<number> {
  const lines = await side.run('grep', `^${group}:`, '/proc/net/snmp')
  const [names = [], values = []] = lines.split('\n').map((line) => line.split(' '))
  return Number(values[names.indexOf(name)])
}
const sendUdp = (side: Namespace, from: string, to: string): Promise<string> =>
  side.sh(`echo | socat -u - UDP4-SENDTO:${to},bind=${from},transparent`)

describe.skipIf(!canFilter && !readEnvironment('CI'))(
  'the packet filter',
  { timeout: 120_000 },
  () => {
    const cleanup = createCleanup()
    let folder: string
    beforeAll(async () => {
      folder = realpathSync(mkdtempSync(join(tmpdir(), 'filter-')))
      cleanup.add(async () => rmSync(folder, { recursive: true }))
      await copyGuestBundle(join(folder, 'helper.mjs'))
    }, 120_000)
    afterAll(() => cleanup.run())

    /** @returns A function that starts a container in a network namespace. */
    async function bootGuest(pod: Namespace | undefined, declaredPortsOnly: boolean) {
      const release = {
        podYaml: podYaml({}, [container({ ports })]),
        allowLogs: true,
        declaredPortsOnly,
      }
      const guest = await startMarkedGuest(
        mkdtempSync(join(folder, 'guest-')),
        join(folder, 'helper.mjs'),
        release,
      )
      cleanup.add(guest.stop)
      if (pod) symlinkSync(pod.path, guest.path(NETWORK_FILE))
      return async (path: string): Promise<string> => {
        const linux = { namespaces: [{ type: 'network', path }] }
        return await (await guest.start({ ...specOf(['/bin/echo', 'started']), linux })).output
      }
    }

    it('leaves only the declared ports open, and the pod’s own connections alone', async () => {
      const { pod, node } = await createPodNetwork(cleanup)
      await Promise.all([pod.serve(ECHO_SERVERS), node.serve(ECHO_SERVERS)])
      await (await bootGuest(pod, false))(pod.path)
      expect(await listReached(node, POD)).toEqual([EVERY_PORT, EVERY_PORT])

      const start = await bootGuest(pod, true)
      expect(await start(pod.path)).toBe('started\n')
      expect(await listReached(node, POD)).toEqual([OPEN, OPEN])
      const own = ['127.0.0.1', '::1', ...POD, ...NODE]
      expect(await listReached(pod, own)).toEqual(own.map(() => EVERY_PORT))
      await expect(start(node.path)).rejects.toThrow('network namespace has no packet filter')

      // A later interface, with a name like the loopback device's.
      await node.sh(`ip link add lo0 type veth peer name lo0 netns ${pod.pid}`)
      for (const [index, side] of [node, pod].entries())
        await side.sh(`ip link set lo0 up; ip address add 198.51.100.${index + 1}/24 dev lo0`)
      expect(await listReached(node, ['198.51.100.2'])).toEqual([OPEN])
    })

    it('a guest that cannot install the filter starts no container, also at the second attempt', async () => {
      const start = await bootGuest(undefined, true)
      for (const _ of [1, 2])
        await expect(start('')).rejects.toThrow('cannot install its packet filter')
    })

    it('a half-closed connection outlives the kernel’s own timeout', async () => {
      const { pod, node } = await createPodNetwork(cleanup)
      // One second stands for the kernel's minute.
      await pod.sh(`iptables -A INPUT -m conntrack --ctstate NEW
echo 1 | tee /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_fin_wait /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait`)
      filterNamespace(pod, [])
      // On port 80 the pod closes first, and waits. On port 81 the node closes first, and the pod writes later.
      await node.serve(`const later = (socket) => socket.resume().on('end', () => setTimeout(() => socket.end('reply'), 2500))
net.createServer({ allowHalfOpen: true }, later).listen(80)
let written
net.createServer({ allowHalfOpen: true }, (socket) => (written = events.once(socket.end(), 'data'))).listen(81)
net.createServer(async (socket) => socket.end((await written)[0])).listen(82, console.log)`)
      const client = `const connect = (port) => net.connect({ port, host: '${NODE[0]}', allowHalfOpen: true })
const reply = events.once(connect(80).end('job'), 'data')
const logger = connect(81).resume().on('end', () => setTimeout(async () => {
  logger.write('line')
  console.log(String(await Promise.all([reply, events.once(connect(82), 'data')])))
  process.exit()
}, 2500))`
      expect(await pod.run('timeout', '60', process.execPath, '-e', client)).toBe('reply,line')
    })

    /** The host takes the client's address away, and then the server sends. */
    const loseAddress = (method: 'write' | 'end') => async (pod: Namespace, node: Namespace) => {
      await pod.sh('ip address add 192.0.2.3/32 dev eth0')
      await node.sh('ip address add 192.0.2.3/32 dev lo')
      await pod.serve(`net.createServer((socket) => {
  child_process.execSync('ip address del 192.0.2.3/32 dev eth0')
  socket.on('error', () => {}).${method}('a row', () => console.log())
}).listen(5432, () => net.connect({ port: 5432, host: '${POD[0]}', localAddress: '192.0.2.3' }))`)
      return await count(node, 'Tcp', 'InSegs')
    }

    /** Each returns how many packets arrived where none may. No server runs. */
    const CHANGES: Record<string, (pod: Namespace, node: Namespace) => Promise<number>> = {
      async 'another IP protocol'(pod, node) {
        await node.sh(`echo | socat -u - IP4-SENDTO:${POD[0]}:253`)
        return await count(pod, 'Ip', 'InUnknownProtos')
      },
      async 'a loopback address on the link'(pod, node) {
        for (const side of [pod, node])
          await side.sh('echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet')
        await node.sh(`ip address flush dev lo; ip route add 127.0.0.1 via ${POD[0]}`)
        await sendUdp(node, NODE[0], '127.0.0.1:4000')
        await pod.sh(`ip route add 127.0.0.2 via ${NODE[0]}`)
        await sendUdp(node, '127.0.0.2', `${POD[0]}:4000`)
        return await count(pod, 'Udp', 'NoPorts')
      },
      async 'an IPv4 loopback address in an IPv6 packet'(pod, node) {
        // An IPv6 header and an empty datagram for port 4000, with its checksum.
        const source = '00000000000000000000ffff7f000001'
        const target = '20010db8000000000000000000000002'
        const packet = `6000000000081140${source}${target}0fa00fa0000833e2`
        await node.sh(`${process.execPath} -e 'fs.writeSync(1, Buffer.from("${packet}", "hex"))' |
socat -u - 'IP6-SENDTO:[${POD[1]}]:255'`)
        // A later packet on the same path, so that neighbour discovery has ended.
        await node.sh(`socat -u /dev/null 'TCP6:[${POD[1]}]:3000' 2> /dev/null || true`)
        return Number(await pod.sh("sed -n 's/^Udp6NoPorts//p' /proc/net/snmp6"))
      },
      async 'a route to a loopback address'(pod, node) {
        await node.sh('echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet')
        await pod.sh(`ip route add 127.0.0.2 via ${NODE[0]}`)
        await sendUdp(pod, POD[0], '127.0.0.2:5432').catch(() => '')
        return await count(node, 'Udp', 'NoPorts')
      },
      async forwarding(pod, node) {
        await pod.sh(`echo 1 > /proc/sys/net/ipv4/ip_forward; ip route add default via ${NODE[0]}`)
        await node.sh(`ip route add default via ${POD[0]}`)
        await sendUdp(node, NODE[0], '198.51.100.1:5432')
        return await count(node, 'Ip', 'InAddrErrors')
      },
      async 'a client’s address that becomes the pod’s'(pod, node) {
        await sendUdp(node, '192.0.2.3:5432', `${POD[0]}:4000`)
        await pod.sh('ip -4 address flush dev eth0; ip address add 192.0.2.3/24 dev eth0')
        await sendUdp(node, `${POD[0]}:4000`, '192.0.2.3:5432')
        return (await count(pod, 'Udp', 'NoPorts')) - 1
      },
      async 'a reply to a datagram between containers'(pod, node) {
        await pod.sh('ip address add 192.0.2.3/32 dev eth0')
        await sendUdp(pod, `${POD[0]}:5432`, '192.0.2.3:6000')
        await pod.sh('ip address del 192.0.2.3/32 dev eth0')
        await sendUdp(node, '192.0.2.3:6000', `${POD[0]}:5432`)
        return (await count(pod, 'Udp', 'NoPorts')) - 1
      },
      async 'a SYN in reply to a SYN'(pod, node) {
        const connect = (from: string, to: string): string =>
          `socat -u /dev/null TCP4:${to},bind=${from},transparent,connect-timeout=0.05 || true`
        await pod.sh(
          `ip route add 198.51.100.1 via ${NODE[0]}\n${connect(`${POD[0]}:5432`, '198.51.100.1:80')}`,
        )
        await node.sh(connect('198.51.100.1:80', `${POD[0]}:5432`))
        return await count(pod, 'Tcp', 'InSegs')
      },
      'a connection between containers that loses its address': loseAddress('write'),
      'the last segment of such a connection': loseAddress('end'),
    }

    it.each(Object.entries(CHANGES))('holds with %s', async (_, change) => {
      const [control, filtered] = [await createPodNetwork(cleanup), await createPodNetwork(cleanup)]
      filterNamespace(filtered.pod, OPEN.split(' '))
      expect(await change(control.pod, control.node)).toBeGreaterThan(0)
      expect(await change(filtered.pod, filtered.node)).toBe(0)
    })
  },
)
