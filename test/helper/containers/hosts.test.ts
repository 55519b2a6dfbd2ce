import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { pinHosts } from '../../../helper/containers/files.ts'
import { formatHosts } from '../../../policy/hosts.ts'

const ALIASES = ['127.0.0.1 db']
const RELEASED =
  '127.0.0.1 localhost localhost.localdomain\n::1 localhost ip6-localhost ip6-loopback localhost.localdomain\n127.0.0.1 db\n::ffff:127.0.0.1 db\n'

it('the pod’s own name keeps the addresses that kubelet gave it', () => {
  const ofKubelet =
    '# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n10.1.2.3\tweb-0.web.default.svc\tweb-0\nfd00::3\tweb-0\n\n127.0.0.1\tdb\n'
  expect(formatHosts(ALIASES, ofKubelet)).toBe(
    `${RELEASED}10.1.2.3 web-0.web.default.svc web-0\nfd00::3 web-0\n`,
  )
})

it.each([
  '192.0.2.1 localhost db',
  '2001:db8::1\tdb',
  '192.0.2.1 LocalHost',
  '192.0.2.1 localhost.',
  '192.0.2.1 db#',
  '192.0.2.1 db\0',
  '192.0.2.1\vdb\r',
  'db pod',
  `192.0.2.1 ${'a'.repeat(498)} dbx`,
])('the host cannot give a name of the release another address, case %#', (line) => {
  expect(formatHosts(ALIASES, line)).toBe(RELEASED)
})

it('the guard’s /etc/hosts replaces each of the host’s, comes last, and is as writable as the root', () => {
  const folder = mkdtempSync(join(tmpdir(), 'hosts-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [source, copy] = [join(folder, 'of-host'), join(folder, 'hosts')]
  writeFileSync(source, '192.0.2.1 localhost pod\n')
  const mounts = ['/etc/hosts', '/etc', '/etc/hosts'].map((destination) => ({
    destination,
    source,
    options: [],
  }))
  const pin = (readonly: boolean, hostFiles: string) =>
    pinHosts({ mounts, root: { path: '/', readonly } }, ALIASES, { folder, hostFiles })
  expect(pin(false, folder)).toEqual([
    mounts[1],
    { destination: '/etc/hosts', type: 'bind', source: copy, options: ['rbind', 'rprivate', 'rw'] },
  ])
  expect(readFileSync(copy, 'utf8')).toBe(`${RELEASED}192.0.2.1 pod\n`)
  expect(statSync(copy).mode & 0o777).toBe(0o644)
  expect(pin(true, '/elsewhere')[1]?.options).toContain('ro')
  expect(readFileSync(copy, 'utf8')).toBe(RELEASED)
})

it.each(['127.0.0.1', '::1', '0:0::0001', '::ffff:7f00:1', 'FD00::A'])(
  'the host cannot add a name to %s, by which c-ares would merge the next line',
  (address) => {
    const aliases = [...ALIASES, 'fd00:0::a cache']
    expect(formatHosts(aliases, `${address} pod\n192.0.2.1 pod\n`)).toBe(
      `${formatHosts(aliases, '')}192.0.2.1 pod\n`,
    )
  },
)

it('a loopback alias has an IPv6 line, so a pod without an IPv4 address does not ask DNS', () => {
  const lines = formatHosts(['127.0.0.2 db', '192.0.2.1 far'], '').split('\n')
  expect(lines.slice(2)).toEqual(['127.0.0.2 db', '192.0.2.1 far', '::ffff:127.0.0.2 db', ''])
})
