import { stringify } from 'smol-toml'
import { describe, expect, it } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'

const BASE = `app_id = "0x${'11'.repeat(20)}"
[chain]
chain_id = 1
[operators]
avs_address = "0x${'22'.repeat(20)}"
master_public_key = "${'ab'.repeat(96)}"
bootstrap_urls = ["https://kms.example"]
`
const mount = { container: 0, path: '/data' }
const parse = (changes: object) =>
  parseEigenxToml(BASE + stringify({ volume: { name: 'data', mounts: [mount], ...changes } }))

describe('the [volume] table', () => {
  it('the [volume] table is optional', () => {
    expect(parseEigenxToml(BASE).volume).toBeUndefined()
  })

  it('defaults to a writable volume of root that may be formatted', () => {
    expect(parse({}).volume).toEqual({
      name: 'data',
      uid: 0,
      gid: 0,
      create: true,
      mounts: [{ container: 0, path: '/data', readOnly: false }],
    })
  })

  it('keeps the owner, the ban on formatting and read-only mounts', () => {
    const mounts = [mount, { container: 1, path: '/my data', read_only: true }]
    expect(parse({ uid: 999, gid: 70, create: false, mounts }).volume).toMatchObject({
      uid: 999,
      gid: 70,
      create: false,
      mounts: [{ readOnly: false }, { container: 1, path: '/my data', readOnly: true }],
    })
  })

  it('keeps a peer pod’s disk server, and a mount’s folder with its owner', () => {
    const mounts = [{ ...mount, sub_path: 'a/b', uid: 70 }]
    expect(parse({ server: 'db-disk', mounts }).volume).toMatchObject({
      server: { name: 'db-disk', perReplica: false },
      mounts: [{ subPath: 'a/b', uid: 70 }],
    })
    expect(parse({ server: 'a', per_replica: true }).volume?.server?.perReplica).toBe(true)
  })

  it.each<[string, object]>([
    ['volume.server', { server: 'disk.example' }],
    ['volume.server', { server: 'a'.repeat(53) }],
    ...['', '/a', '..', 'a/../..', 'a/', 'é'.repeat(128)].map((sub_path): [string, object] => [
      'volume.mounts.0.sub_path',
      { mounts: [{ ...mount, sub_path }] },
    ]),
    ['volume.name', { name: 'Data' }],
    ['volume.name', { name: 'a'.repeat(64) }],
    ['volume.uid', { uid: 2 ** 32 - 1 }],
    ['volume.gid', { gid: -1 }],
    ['volume', { size: 1 }],
    ['volume.mounts', { mounts: [] }],
    ['volume.mounts', { mounts: [mount, mount] }],
    ...['', '/', 'data', '/a/../b', '/a//b', '/a/', '/a\n'].map((path): [string, object] => [
      'volume.mounts.0.path',
      { mounts: [{ container: 0, path }] },
    ]),
  ])('refuses %s in %j', (path, changes) => {
    expect(() => parse(changes)).toThrow(
      expect.objectContaining({ code: 'CONFIG_INVALID', details: { path } }),
    )
  })
})
