/** The filter's rules, and which network namespace counts as the pod's. Nothing here installs a filter. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { installFilter, requirePodNetwork } from '../../../helper/containers/filter.ts'
import { formatRules, IP_VERSIONS } from '../../../helper/containers/filter-rules.ts'
import { OciSpec } from '../../../helper/containers/messages.ts'
import { NETWORK_FILE, RELAY_FILE } from '../../../helper/containers/paths.ts'
import { waitForGuard } from '../../../helper/containers/required.ts'
import { IS_LINUX } from '../../kit/linux.ts'

const OWN = '/proc/self/ns/net'
/** Any other file stands for another namespace. */
const PODNS = process.execPath
const onLinux = it.runIf(IS_LINUX)

function guardFolder(network?: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'network-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  if (network !== undefined) symlinkSync(network, join(folder, NETWORK_FILE))
  return folder
}

it('the rules are those that filter.long.test.ts tries in the kernel', () => {
  const [v4, v6] = IP_VERSIONS.map((version) => formatRules(['3000/tcp', '4000/udp'], version))
  expect(v4).toBe(`*raw
-A PREROUTING -i lo -j CT --notrack
-A PREROUTING -p tcp --dport 3000 -j CT --notrack
-A PREROUTING -p udp --dport 4000 -j CT --notrack
-A OUTPUT -o lo -j CT --notrack
-A OUTPUT -p tcp --sport 3000 -j CT --notrack
-A OUTPUT -p udp --sport 4000 -j CT --notrack
COMMIT
*filter
:INPUT DROP
:FORWARD DROP
-A INPUT -i lo -j ACCEPT
-A INPUT -s 127.0.0.0/8 -j DROP
-A INPUT -d 127.0.0.0/8 -j DROP
-A INPUT -p 1 -j ACCEPT
-A INPUT -p tcp --dport 3000 -j ACCEPT
-A INPUT -p udp --dport 4000 -j ACCEPT
-A INPUT -p tcp --tcp-flags SYN,ACK SYN -j DROP
-A INPUT -m conntrack --ctstate ESTABLISHED --ctdir REPLY -j ACCEPT
-A OUTPUT ! -o lo -d 127.0.0.0/8 -j DROP
-A OUTPUT -p tcp ! --syn -m conntrack --ctstate NEW,INVALID -j DROP
COMMIT
`)
  expect(v6).toBe(v4?.replaceAll('127.0.0.0/8', '::1,::ffff:0:0/96').replace('-p 1 ', '-p 58 '))
})

it('a program that fails to install the filter refuses the container', () => {
  // The folder has no namespace, so nsenter exits 1 before it runs anything.
  expect(() => installFilter(guardFolder(), [])).toThrow('cannot install its packet filter')
})

onLinux('a container must have the pod’s network namespace', () => {
  const start =
    (network: string | undefined, ...paths: (string | null)[]) =>
    () => {
      const namespaces = [{ type: 'ipc' }, ...paths.map((path) => ({ type: 'network', path }))]
      const spec = OciSpec.parse({ root: { path: '' }, process: {}, linux: { namespaces } })
      requirePodNetwork(guardFolder(network), spec)
    }
  for (const admitted of [start(OWN), start(PODNS, PODNS)]) expect(admitted).not.toThrow()
  for (const refused of [
    start(PODNS),
    start(OWN, PODNS),
    start(OWN, null),
    start(PODNS, PODNS, OWN),
    start(undefined, ''),
  ])
    expect(refused).toThrow('has no packet filter')
})

onLinux('only a helper in the pod’s network namespace waits for the filter', async () => {
  const wait = (folder: string, filter: object = { openPorts: [] }): Promise<void> =>
    waitForGuard({ containerGuard: { logsTo: [], isMarked: true, ...filter } }, '', 0, folder)
  const kata = guardFolder(OWN)
  await expect(wait(kata)).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
  await Promise.all([wait(kata, {}), wait(guardFolder(PODNS)), wait(guardFolder())])
  writeFileSync(join(kata, RELAY_FILE), '')
  await wait(kata)
})
