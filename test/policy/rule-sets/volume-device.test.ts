/** The device of a persistent volume. */
import { beforeAll, describe, expect, it } from 'vitest'
import { added, asFromKata43, changed, type Fields, type Json } from './agent-requests.ts'
import { loadAgent } from './rules-engine.ts'
import { device, NODE, released, VARIABLE } from './volume-device.ts'

let boot: Awaited<ReturnType<typeof loadAgent>>
beforeAll(async () => {
  boot = await loadAgent()
})

describe.each([
  ['the Go runtime with virtio-scsi', 'go', device('scsi', '0:0', '')],
  ['the Go runtime with virtio-blk', 'go', device('blk', '02/01', '/dev/vdb')],
  ['the Rust runtime with virtio-scsi', 'rs', device('scsi', '0:1', '/dev/vdb')],
  ['the Rust runtime with virtio-blk', 'rs', device('blk', '03/00', '/dev/vdaa')],
])('%s', (_, runtime, disk) => {
  const { data, request, attach, sandbox, without, ofOther } = released(runtime, disk)
  const failed = (policy: typeof data, input: Fields) =>
    boot(policy)
      .reason(input)
      .replace(/.*released: /, '')
  const withDevice = (field: string, value: Json) => changed(request, ['devices', 0, field], value)
  const withNode = (field: string, value: Json) =>
    changed(request, ['OCI', 'Linux', 'Devices', 0, field], value)

  it('may attach the disk to the container that mounts the claim', () => {
    expect(failed(data, request)).toBe('')
    expect(boot(data).ask('CreateContainerRequest', request)).toBe(true)
    expect(boot(data, '4.3').ask('CreateContainerRequest', asFromKata43(request))).toBe(true)
  })

  it.each<[string, Fields]>([
    ['a second device', added(request, ['devices'], { ...disk, id: '0:2', type_: 'scsi' })],
    ['a second node', added(request, ['OCI', 'Linux', 'Devices'], NODE)],
    ['a node with the host’s numbers', changed(request, ['devices'], [])],
    ['a device without its node', changed(request, ['OCI', 'Linux', 'Devices'], [])],
    ['a path as id', withDevice('id', '/dev/dm-1')],
    ['an id with a second line', withDevice('id', `${disk.id}\n/dev/dm-1`)],
    ['no id', withDevice('id', '')],
    ['a device of the guest as its name', withDevice('vm_path', '/dev/dm-1')],
    ['options', withDevice('options', ['ro'])],
    ['a type that takes a path', withDevice('type_', 'mmioblk')],
    ['another path for the device', withDevice('container_path', '/dev/urandom')],
    ['another path for the node', withNode('Path', '/dev/trusted_store')],
    ['a character device', withNode('Type', 'c')],
    [
      'a rule for the device cgroup',
      changed(request, ['OCI', 'Linux', 'Resources', 'Devices'], [{}]),
    ],
  ])('is denied %s', (_, input) => {
    expect(failed(data, input)).toBe('devices')
  })

  it('is denied the disk for another container, and for the sandbox', () => {
    expect([failed(ofOther, without), failed(ofOther, attach(without))]).toEqual(['', 'devices'])
    expect([failed(data, sandbox), failed(data, attach(sandbox))]).toEqual(['', 'devices'])
  })

  it('is denied a writable placeholder, and a start without the variable', () => {
    const text = JSON.stringify(request)
    const writable = text.replace(/("destination":"\/mem"[^}]*)"ro"/, '$1"rw"')
    expect(failed(data, JSON.parse(writable))).toMatch(/mount \/mem/)
    expect(failed(data, JSON.parse(text.replace(`,"${VARIABLE}"`, '')))).toMatch(/missing variable/)
  })
})
