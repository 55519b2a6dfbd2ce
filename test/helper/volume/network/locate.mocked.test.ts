/** `locateServer`, with stand-ins for the host's files and its DNS. Nothing is queried or contacted. */
import { expect, test, vi } from 'vitest'
import { locateServer } from '../../../../helper/volume/network/locate.ts'

const dns = vi.hoisted(() => ({ address: '' }))

vi.mock('node:dns/promises', () => ({
  Resolver: class {
    setServers() {}
    resolve4 = async () => (dns.address.includes(':') ? Promise.reject(new Error()) : [dns.address])
    resolve6 = async () => [dns.address]
  },
}))
vi.mock('node:fs', async (original) => ({
  ...(await original()),
  readdirSync: () =>
    ['hostname', 'resolv.conf'].map((name) => ({ name: `app-1f-${name}`, isFile: () => true })),
}))
vi.mock('../../../../sdk/node/files.ts', async (original) => ({
  ...(await original()),
  readFileBounded: async (path: string) =>
    Buffer.from(
      path.endsWith('hostname') ? 'app-0' : 'search apps.svc.cluster.local\nnameserver 10.96.0.10',
    ),
}))

function locateAt(address: string) {
  dns.address = address
  return locateServer({ name: 'disk', perReplica: true })
}

test('the guest takes a pod’s address from the cluster’s DNS', async () => {
  expect(await locateAt('10.244.0.7')).toEqual({ disk: 'disk-0.apps', address: '10.244.0.7' })
})

test.each(['127.0.0.1', '169.254.169.254', '168.63.129.16', '::1', 'fd00:ec2::254'])(
  'the host’s DNS cannot point the guest at %s',
  async (address) => {
    await expect(locateAt(address)).rejects.toThrow(`has the local address ${address}`)
  },
)
