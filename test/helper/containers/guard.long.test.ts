/** The guard's script, `helper guard` and `helper logs` as real processes with real pipes. */
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { describeSpec } from '../../boot/container-agent.ts'
import { copyGuestBundle } from '../../kit/shared-builds.ts'
import { prepare } from '../../policy/prepare/kit.ts'
import { createGuest, decrypt } from './kit.ts'

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'guard-')))
const program = join(folder, 'helper.mjs')
const identity = await generateIdentity()
const ENCRYPTED = { logsTo: [await identityToRecipient(identity)] }
const SEALED = 'sealed.eyJhbGciOiJFUzI1NiJ9.eyJuYW1lIjoiYSJ9.c2lnbmF0dXJl'
const ONLY_CIPHERTEXT = /^(?:eigenx-log-v1:[A-Za-z0-9+/=]+\n)*$/
const flood = (mib: number): string => `yes 'marker of the app' | head -c ${mib << 20}`
const waitFor = (file: string): string => `until [ -e ${file} ]; do sleep 0.02; done`
const appears = (file: string) => vi.waitUntil(() => existsSync(file), { timeout: 60_000 })

beforeAll(() => copyGuestBundle(program))
afterAll(() => rmSync(folder, { recursive: true }))

const guestFor = (release: Partial<PrepareInput> = {}) =>
  createGuest(mkdtempSync(join(folder, 'guest-')), program, prepare(release).initdataToml)

async function encryptingGuest() {
  const guest = guestFor(ENCRYPTED)
  const unit = await guest.startLogUnit()
  onTestFinished(unit.kill)
  return { ...guest, unit }
}

describe('sealed values', () => {
  it('a container with a sealed variable does not start, and the host learns only its name', async () => {
    const guest = guestFor()
    const env = ['OPENED=an opened secret', `PASSWORD=${SEALED}`]
    await expect(guest.create({ env, command: `: > ${guest.path('ran')}` })).rejects.toThrow(
      /^eigenx-tee: the container does not start, because the CDH did not unseal "PASSWORD"$/,
    )
    expect(existsSync(guest.path('ran'))).toBe(false)
  })

  it.each([
    ['is cut off', { toJSON: () => 'PASSWORD=an opened secret' }],
    ['is that of the image', describeSpec('.', ['PASSWORD=an opened secret'])],
  ])('no container starts if config.json %s', async (_, spec) => {
    await expect(guestFor().create({ spec, command: 'true' })).rejects.toThrow(
      /^eigenx-tee: the container guard could not check this container$/,
    )
  })

  it('no container starts if the helper cannot run', async () => {
    const guest = createGuest(join(folder, 'broken'), '/missing.mjs', prepare().initdataToml)
    await expect(guest.create({ command: 'true' })).rejects.toThrow('failed to receive')
  })

  it('the CDI device of --require-guard appears with the first container', async () => {
    const guest = guestFor({ requireGuard: true })
    await (await guest.create({ command: 'true' })).wait()
    expect(JSON.parse(readFileSync(guest.path('cdi/eigenx-guard.json'), 'utf8'))).toMatchObject({
      kind: 'eigenx.dev/guard',
      devices: [{ name: '1' }],
    })
  })
})

describe('plain output', () => {
  it('a container and its probe write 100 MiB although the host stops reading', async () => {
    const guest = guestFor()
    const command = `${flood(100)} && ${flood(1)} >&2 && ${flood(1)} > /dev/stdout && exit 7`
    expect(await (await guest.create({ command })).wait()).toEqual({ status: 7, output: '' })
    expect(await (await guest.probe(command)).wait()).toEqual({ status: 7, output: '' })
  })

  it('with --allow-logs no byte is missing', async () => {
    const guest = guestFor({ allowLogs: true })
    const { output } = await (await guest.create({ command: `${flood(10)}; echo e >&2` })).wait()
    expect(output.length).toBe((10 << 20) + 2)
    expect((await (await guest.probe('echo ready')).wait()).output).toBe('ready\n')
  })
})

describe('--logs-to', () => {
  it('the team reads both streams of a container that crashes at once, and the host neither', async () => {
    const guest = await encryptingGuest()
    const command = 'echo first; echo second > /dev/stdout; printf last >&2; kill -SEGV $$'
    const { status, output } = await (await guest.create({ command })).wait()
    expect(status).toBe('SIGSEGV')
    expect(output).toMatch(ONLY_CIPHERTEXT)
    expect(await decrypt(output, identity)).toMatchObject({
      lines: ['first', 'second', 'last'],
      notices: [],
    })
  })

  it('a host that does not read blocks nothing, and later gets the last line and the gap', async () => {
    const guest = await encryptingGuest()
    const command = `echo first; ${flood(100)}; echo; echo last; : > ${guest.path('done')}`
    const container = await guest.create({ command, readAfter: appears(guest.path('done')) })
    const { lines, notices } = await decrypt((await container.wait()).output, identity)
    expect([lines[0], lines.at(-1)]).toEqual(['first', 'last'])
    expect(notices).toContainEqual(expect.stringMatching(/^\d{9} bytes are missing here$/))
  })

  it('a probe’s output is discarded, and what it writes to the app’s stream is encrypted', async () => {
    const guest = await encryptingGuest()
    const container = await guest.create({ command: waitFor(guest.path('done')) })
    const probe = await guest.probe(`echo a; echo b >&2; echo c > /proc/${container.pid}/fd/1`)
    expect(await probe.wait()).toEqual({ status: 0, output: '' })
    writeFileSync(guest.path('done'), '')
    const { output } = await container.wait()
    expect(output).toMatch(ONLY_CIPHERTEXT)
    expect((await decrypt(output, identity)).lines).toEqual(['c'])
  })

  it('the pause container’s output is discarded', async () => {
    const guest = await encryptingGuest()
    const annotations = { 'io.katacontainers.pkg.oci.container_type': 'pod_sandbox' }
    const spec = describeSpec(guest.path('container-0'), [], { annotations })
    expect((await (await guest.create({ spec, command: 'echo a' })).wait()).output).toBe('')
  })

  it('if the log unit is killed, the app runs on and the host gets no plaintext', async () => {
    const guest = await encryptingGuest()
    const command = `${waitFor(guest.path('killed'))}; echo a; : > ${guest.path('wrote')}; ${flood(10)}`
    const container = await guest.create({ command })
    await guest.unit.kill()
    writeFileSync(guest.path('killed'), '')
    await appears(guest.path('wrote'))
    onTestFinished((await guest.startLogUnit()).kill)
    expect(await container.wait()).toEqual({ status: 0, output: '' })
    const { output } = await (await guest.create({ command: 'echo next' })).wait()
    expect((await decrypt(output, identity)).lines).toEqual(['next'])
  })

  it('without the log unit the container runs, and the host reads only a notice', async () => {
    expect(await (await guestFor(ENCRYPTED).create({ command: flood(1) })).wait()).toEqual({
      status: 0,
      output: expect.stringMatching(/^eigenx-tee: the log unit did not respond[^\n]*\n$/),
    })
  })
})
