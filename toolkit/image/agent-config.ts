/**
 * kata-agent's configuration, and the policy that it enforces until initdata replaces it.
 * Sources: kata-agent 3.19 to 4.1 `src/agent/src/{config,policy}.rs`; tmpfiles.d(5).
 * @module
 */
import { parse, TomlError } from 'smol-toml'
import { quote } from '../../policy/findings.ts'
import { AGENT_UNIT } from './layout.ts'
import { invalidImage, type Rootfs } from './rootfs.ts'
import { readUnit } from './systemd.ts'

export const DEFAULT_POLICY = '/etc/kata-opa/default-policy.rego'
export const DENY_ALL = 'package agent_policy'

type Settings = Readonly<Record<string, unknown>>

export function readAgentConfig(root: Rootfs): { path: string; settings: Settings } {
  const [command = ''] = readUnit(root, AGENT_UNIT).values('Service.ExecStart')
  const named = /kata-agent\s+(?:--config|-c)[\s=]+["']?([^\s"']+)/.exec(command)?.[1]
  const path = named ?? '/etc/agent-config.toml'
  return { path, settings: readToml(root, path) }
}

/** A missing file has no settings. */
export function readToml(root: Pick<Rootfs, 'text'>, path: string): Settings {
  const text = root.text(path) ?? ''
  try {
    return parse(text)
  } catch (error) {
    throw invalidImage(`${quote(path)} is not valid TOML${tomlLineOf(error)}`)
  }
}

export const tomlLineOf = (error: unknown): string =>
  error instanceof TomlError ? ` (line ${error.line})` : ''

/** @returns The file that holds the text; a podVM copies it below /run at boot. */
export function readDefaultPolicy(root: Rootfs): { path: string; text: string | undefined } {
  const named = String(readAgentConfig(root).settings.policy_file || DEFAULT_POLICY)
  const target = root.resolve(named)
  const source = target.startsWith('/run/') ? findCopySource(root, target) : target
  if (source === undefined) return { path: named, text: undefined }
  return { path: root.resolve(source), text: root.text(source) }
}

function findCopySource(root: Rootfs, target: string): string | undefined {
  const folders = ['/etc/tmpfiles.d', '/usr/lib/tmpfiles.d']
  const names = folders.flatMap((folder) => root.list(folder)).sort()
  for (const name of names.filter((one) => one.endsWith('.conf'))) {
    const folder = folders.find((one) => root.list(one).includes(name))
    for (const line of (root.text(`${folder}/${name}`) ?? '').split('\n')) {
      const [type = '', path, , , , , source] = line.trim().split(/\s+/)
      if (type.startsWith('C') && path === target) return source
    }
  }
  return undefined
}

export function deniesEverything(rego: string): boolean {
  const lines = rego.split('\n').map((line) => line.replace(/#.*/, '').trim())
  const [first, ...rest] = lines.filter((line) => line !== '')
  return first === DENY_ALL && rest.every((line) => /^default \w+ := false$/.test(line))
}
