/** The guard's script and `helper relay` as real processes with real pipes. */
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { PrepareInput } from '../../../policy/prepare/prepare.ts'
import { verifyKeyProof } from '../../../sdk/crypto/key-proof.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { createLogReader } from '../../../toolkit/logs/reader.ts'
import { encode, type MarkedRequest } from '../../boot/marked-agent.ts'
import { copyGuestBundle } from '../../kit/shared-builds.ts'
import { podYaml } from '../../policy/prepare/kit.ts'
import { decrypt } from './kit.ts'
import { IMAGE, SIGNER, specOf, startMarkedGuest, TOKEN } from './marked-kit.ts'

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'relay-')))
const program = join(folder, 'helper.mjs')
const ENV = specOf(['/usr/bin/env'])
const FILLED = `API_TOKEN=${TOKEN}\n`

beforeAll(() => copyGuestBundle(program))
afterAll(() => rmSync(folder, { recursive: true }))

async function guestFor(release: Partial<PrepareInput> = { allowLogs: true }) {
  const guest = await startMarkedGuest(mkdtempSync(join(folder, 'guest-')), program, release)
  onTestFinished(guest.stop)
  const run = async (spec = ENV, more: Partial<MarkedRequest> = {}) =>
    await (await guest.start(spec, more)).output
  return { ...guest, run, roots: () => readdirSync(guest.path('roots')) }
}

describe('a marked container', () => {
  it('a marked container and its probe get the secret, which reaches no other container, and only a file of root', async () => {
    const guest = await guestFor()
    const app = await guest.start(ENV)
    expect(await app.output).toBe(FILLED)
    expect(app.specText).not.toContain(TOKEN)
    expect(await guest.run(ENV, { exec: ENV.process })).toBe(FILLED)
    expect(guest.state.pulls).toHaveLength(1)
    expect(await guest.run(specOf(['/usr/bin/env'], 'proxy'))).toBe('')
    const saved = guest.path('app.secrets')
    expect(String(spawnSync('grep', ['-rlF', TOKEN, guest.path('')]).stdout)).toBe(`${saved}\n`)
    expect(statSync(saved).mode & 0o777).toBe(0o600)
  })

  it('has its own arguments, no descriptor of the guard, and the agent’s limit of open files', async () => {
    const guest = await guestFor()
    const agent = guest.path('limited')
    writeFileSync(agent, `#!/bin/sh\nulimit -Sn 777; exec ${guest.path('agent')} "$@"`, {
      mode: 0o755,
    })
    // 0 to 2, and any descriptor that the test runner itself inherited.
    const open = spawnSync('/bin/sh', ['-c', 'ls /proc/$$/fd; :']).stdout
    const script = 'echo "$0"; ls /proc/$$/fd; ulimit -Sn'
    expect(await guest.run(specOf(['/bin/sh', '-c', script, 'a "b"']), { agent })).toBe(
      `a "b"\n${open}777\n`,
    )
  })

  it('keeps the mount and the hook of a persistent volume, and its user', async () => {
    const spec = {
      ...ENV,
      process: { ...ENV.process, user: { uid: 1000, gid: 1000 } },
      mounts: [{ destination: '/data', source: '/run/volume', type: 'bind', options: ['rbind'] }],
      hooks: { poststop: [{ path: '/bin/sh' }] },
    }
    const app = await (await guestFor()).start(spec)
    expect(app).toMatchObject({ spec, process: { user: spec.process.user } })
    await app.guardExited
  })

  it('has encrypted logs that begin with the wallet’s proof, and its probe has none', async () => {
    const identity = await generateIdentity()
    const guest = await guestFor({ logsTo: [await identityToRecipient(identity)] })
    onTestFinished((await guest.startLogUnit()).kill)
    const output = await guest.run()
    expect(output).toMatch(/^(?:eigenx-log-v1:\S+\n)+$/)
    expect((await decrypt(output, identity)).lines).toEqual([FILLED.trimEnd()])
    let proof = Buffer.alloc(0)
    const sink = {
      line() {},
      notice() {},
      proof(hex: string) {
        proof = Buffer.from(hex, 'hex')
      },
    }
    output.split('\n').forEach(createLogReader([identity], sink).read)
    const [key, signature] = [proof.subarray(0, 52), proof.subarray(52)]
    expect(verifyKeyProof({ ...SIGNER, kind: 'first-addresses', key, signature })).toBe(true)
    expect(await guest.run(ENV, { exec: ENV.process })).toBe('')
  })

  it('a pod with one image and no secret starts without the CDH or the key', async () => {
    const guest = await guestFor({ podYaml: podYaml() })
    guest.state.beforeKey = () => Promise.reject(new Error('no key'))
    expect(await guest.run()).toBe('')
    expect(guest.state.pulls).toEqual([])
  })
})

describe('nothing starts', () => {
  it('no container starts with an unknown message, an unknown marker, or a value that the CDH left sealed', async () => {
    const guest = await guestFor()
    const withProcess = (changes: object) => ({ ...ENV, process: { ...ENV.process, ...changes } })
    await expect(guest.run(ENV, { encodeSpec: (json) => encode(json, 4) })).rejects.toThrow(
      'does not know',
    )
    const args = ['/proc/eigenx-guard/3/app', '/usr/bin/env']
    await expect(guest.run(withProcess({ args }))).rejects.toThrow('no marker')
    const env = ['API_TOKEN=', 'OTHER=sealed.eyJhIjoxfQ.eyJhIjoxfQ.c']
    await expect(guest.run(withProcess({ env }))).rejects.toThrow('did not unseal "OTHER"')
  })

  it('a container does not start until the helper has the key', async () => {
    const guest = await guestFor()
    guest.state.beforeKey = () => Promise.reject(new EigenxError('KEY_NOT_READY', 'no quorum', {}))
    await expect(guest.run()).rejects.toThrow('the helper reports KEY_NOT_READY: no quorum')
    guest.state.beforeKey = async () => undefined
    expect(await guest.run()).toBe(FILLED)
  })

  it('a NUL byte in a secret prevents the start, and the host learns only the variable’s name', async () => {
    const guest = await guestFor()
    guest.state.environment.set('TOKEN', { value: `${TOKEN}\0`, sealed: true })
    await expect(guest.run()).rejects.toMatchObject({
      message:
        'eigenx-tee: the container does not start, because there is a NUL byte in "API_TOKEN"',
      output: '',
    })
  })

  it.each(['a timeout', 'the relay’s death'])(
    'the container does not start after %s, and a retry works and cleans up',
    async (cause) => {
      const guest = await guestFor()
      const onSpawn: MarkedRequest['onSpawn'] = (pid, abandon) => {
        guest.state.onPull = () => {
          if (cause === 'a timeout') abandon()
          else process.kill(pid, 'SIGKILL')
          return true
        }
      }
      const touch = specOf(['/usr/bin/touch', guest.path('ran')])
      await expect(guest.run(touch, { onSpawn })).rejects.toThrow()
      expect(existsSync(guest.path('ran'))).toBe(false)
      guest.state.onPull = () => true
      expect(await guest.run()).toBe(FILLED)
      expect(guest.roots()).toEqual([])
    },
  )

  it('the start fails without hanging if the agent’s child exits early', async () => {
    const guest = await guestFor()
    writeFileSync(guest.path('genuine'), '#!/bin/sh\nexit 1\n')
    await expect(guest.run()).rejects.toThrow('eigenx-tee: ')
  })
})

it('a container of a pod with several images runs on a root that the guard pulled, or not at all', async () => {
  const guest = await guestFor()
  const { spec, guardExited } = await guest.start(ENV)
  await guardExited
  expect(guest.state.pulls).toEqual([
    { image: IMAGE, bundle: expect.stringContaining(guest.path('roots')) },
  ])
  expect(spec.root.path).toBe(`${guest.state.pulls[0]?.bundle}/rootfs`)
  guest.state.onPull = () => false
  await expect(guest.run()).rejects.toThrow('the CDH did not pull')
  expect(guest.roots()).toEqual([])
})
