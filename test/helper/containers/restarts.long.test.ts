/** The relay with real mounts, in a mount namespace of the test's own. Needs root. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { bundleGuest } from '../../../scripts/bundle.ts'
import { readEnvironment } from '../../../sdk/environment.ts'
import { specOf, startMarkedGuest, TOKEN } from './marked-kit.ts'

it.skipIf(process.getuid?.() !== 0 && !readEnvironment('CI'))(
  'fifty restarts of a marked container leave no mount, also after a killed relay',
  async () => {
    const folder = realpathSync(mkdtempSync(join(tmpdir(), 'restarts-')))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const [program, image] = [join(folder, 'helper.mjs'), join(folder, 'image')]
    await bundleGuest(program)
    mkdirSync(image)
    writeFileSync(join(image, 'file'), '')
    const guest = await startMarkedGuest(mkdtempSync(join(folder, 'guest-')), program, {
      allowLogs: true,
    })
    onTestFinished(guest.stop)

    const holder = spawn('unshare', ['--mount', 'sh', '-c', 'echo ready; exec cat'])
    onTestFinished(() => void holder.kill())
    await once(holder.stdout, 'data')
    const namespace = `--mount=/proc/${holder.pid}/ns/mnt`
    const agent = guest.path('agent-in-namespace')
    writeFileSync(
      agent,
      `#!/bin/sh\nexec nsenter ${namespace} env -C "$PWD" ${guest.path('agent')} "$@"`,
      { mode: 0o755 },
    )
    const countMounts = () =>
      readFileSync(`/proc/${holder.pid}/mounts`, 'utf8').split(folder).length - 1

    const start = (isKilled: boolean) =>
      guest.start(specOf(['/usr/bin/env']), {
        agent,
        onSpawn: (pid) => {
          guest.state.onPull = () => {
            const root = `${guest.state.pulls.at(-1)?.bundle}/rootfs`
            execFileSync('nsenter', [namespace, 'mount', '--bind', image, root])
            if (isKilled) process.kill(pid, 'SIGKILL')
            return true
          }
        },
      })

    for (let restart = 0; restart < 50; restart++) {
      if (restart % 10 === 0) {
        await expect(start(true)).rejects.toThrow()
        expect(countMounts()).toBe(1)
      }
      const { output, guardExited } = await start(false)
      await guardExited
      expect(await output).toBe(`API_TOKEN=${TOKEN}\n`)
      expect(countMounts()).toBe(0)
    }
    expect(readdirSync(guest.path('roots'))).toEqual([])
    expect(readdirSync(image)).toEqual(['file'])
  },
  600_000,
)
