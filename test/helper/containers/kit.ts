/** A guest's container guard and log unit in a temporary folder, below a stand-in agent. @module */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LOG_SOCKET } from '../../../helper/logs/paths.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { guardScript } from '../../../toolkit/image/container-guard.ts'
import { MALLOC_SETTINGS, nodeFlags } from '../../../toolkit/image/node-settings.ts'
import { createLogReader } from '../../../toolkit/logs/reader.ts'
import {
  describeSpec,
  INIT_COMMAND,
  type ProcessRequest,
  startProcess,
} from '../../boot/container-agent.ts'

type Container = Pick<ProcessRequest, 'command' | 'readAfter' | 'spec'> & { env?: string[] }

/** @param program - The helper's bundle. @param sockets - Options of `helper relay`. */
export function createGuest(folder: string, program: string, initdataToml: string, sockets = '') {
  const path = (name: string): string => join(folder, name)
  const node = [process.execPath, ...nodeFlags(process.versions.node), program]
  const options = `--folder ${folder} --cdi-folder ${path('cdi')} --initdata ${path('initdata')}`
  const relayOptions = `--folder ${folder} --initdata ${path('initdata')} ${sockets}`
  const setting = { helper: node.join(' '), libraries: [] }
  mkdirSync(folder, { recursive: true })
  writeFileSync(path('initdata'), initdataToml)
  writeFileSync(path('genuine'), `#!/bin/sh\n${INIT_COMMAND}\n`, { mode: 0o755 })
  writeFileSync(
    path('agent'),
    guardScript(setting, path('genuine'), folder, options, relayOptions),
    {
      mode: 0o755,
    },
  )
  const { data } = parseInitdata(Buffer.from(initdataToml))
  const common = {
    agent: path('agent'),
    mayRead: data['policy.rego']?.includes('"ReadStreamRequest": true') === true,
  }
  let count = 0
  return {
    path,
    create({ env = [], ...container }: Container) {
      const bundle = path(`container-${count++}`)
      return startProcess({ ...common, bundle, spec: describeSpec(bundle, env), ...container })
    },
    probe: (command: string) => startProcess({ ...common, bundle: folder, command }),
    async startLogUnit() {
      rmSync(path(LOG_SOCKET), { force: true })
      const args = [...MALLOC_SETTINGS, ...node, 'logs', '--folder', folder]
      const unit = spawn('env', args, { stdio: 'inherit' })
      const exited = once(unit, 'exit')
      while (!existsSync(path(LOG_SOCKET)) && unit.exitCode === null) await sleep(10)
      return {
        pid: unit.pid ?? 0,
        async kill(): Promise<void> {
          unit.kill('SIGKILL')
          await exited
        },
      }
    },
  }
}

export async function decrypt(logs: string, identity: string) {
  const [lines, notices]: [string[], string[]] = [[], []]
  const reader = createLogReader([identity], {
    line: (text) => lines.push(text),
    notice: (text) => notices.push(text),
  })
  for (const line of logs.split('\n').filter(Boolean)) await reader.read(line)
  return { ...reader.end(), lines, notices }
}
