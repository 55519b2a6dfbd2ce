/**
 * Commands that run a file of a ConfigMap or Secret volume, as many charts do. The policy pins the
 * command but not the file. A heuristic: it cannot see what a program loads by itself.
 * @module
 */

import { finding, quote } from '../findings.ts'
import { isWithin, POD_FILES, resolveSteps, SERVICE_ACCOUNT } from '../mount-path.ts'
import type { Finding } from '../types.ts'
import type { PreparedContainer } from './container.ts'
import type { PolicyMount } from './volumes.ts'

/** The host writes these in a container whose manifest mounts nothing. */
export const ALWAYS_OF_HOST: readonly string[] = [SERVICE_ACCOUNT, ...POD_FILES]

const SCRIPT = /\.(?:sh|bash|py|rb|pl|lua|php|jar|[cm]?js)$/
/** Tokens after which a shell expects a program. */
const RUNS_NEXT = /^(?:-[a-z]{0,4}c|exec)$/
/** Tokens that are followed by a script. */
const INTERPRETER =
  /^(?:source|\.)$|(?:^|\/)(?:(?:ba|da|a|z)?sh|node|python[\d.]{0,5}|ruby|perl|php)$/
/** A `cd` to a longer path is not followed. */
const MAX_DIRECTORY = 512

export type Program = {
  commands: readonly (readonly string[])[]
  cwd: string
  /** The value of PATH. */
  path: string | undefined
}

export function findHostScripts(
  { name, commands, env, data }: PreparedContainer,
  mounts: readonly PolicyMount[],
): Finding[] {
  const mounted = mounts.flatMap(({ kind, destination }) =>
    kind === 'files' || kind === 'file' ? destination : [],
  )
  const program = { commands, cwd: String(data.cwd), path: env.PATH }
  const found = findHostCode(program, [...ALWAYS_OF_HOST, ...mounted])
  if (found === undefined) return []
  const kind = found.isOnPath ? 'HOST_SCRIPT:path' : 'HOST_SCRIPT'
  return [finding(kind, `pod.yaml#${name}`, quote(found.path))]
}

/** @param ofHost - Files and folders that the host writes. */
export function findHostCode(
  { commands, cwd, path }: Program,
  ofHost: readonly string[],
): { path: string; isOnPath: boolean } | undefined {
  const isOfHost = isWithin(ofHost)
  const script = commands.flatMap((command) => listPrograms(command, cwd)).find(isOfHost)
  if (script !== undefined) return { path: script, isOnPath: false }
  const parents = new Set(ofHost.map((one) => resolveSteps(one).slice(0, -1).join('/')))
  const folder = path
    ?.split(':')
    .map((entry) => absolute(entry, cwd))
    .find((one) => isOfHost(one) || parents.has(resolveSteps(one).join('/')))
  return folder === undefined ? undefined : { path: folder, isOnPath: true }
}

export const splitWords = (text: string): string[] =>
  text.split(/[\s;&|()"'`<>=,]+/).filter(Boolean)

/** Every word of a command or value that has a slash, as an absolute path. */
export const pathsIn = (text: string, cwd: string): string[] =>
  splitWords(text.replaceAll(':', ' '))
    .filter((word) => word.includes('/'))
    .map((word) => absolute(word, cwd))

const absolute = (path: string, cwd: string): string =>
  path.startsWith('/') ? path : `/${resolveSteps(`${cwd}/${path}`).join('/')}`

/** The files that a command runs, as absolute paths. */
export function listPrograms(command: readonly string[], cwd: string): string[] {
  // After a separator the shell expects a program, as after `exec`.
  const words = command.flatMap((word) => splitWords(word.replace(/[;&|\n(`]/g, ' exec ')))
  let directory = cwd
  return words.flatMap((word, at) => {
    const before = words[at - 1] ?? ''
    const target = before === 'cd' ? absolute(word, directory) : directory
    if (target.length <= MAX_DIRECTORY) directory = target
    const isFile = SCRIPT.test(word) || (INTERPRETER.test(before) && !word.startsWith('-'))
    // A program without a slash is looked up on PATH, not in the working directory.
    const isProgram = word.includes('/') && (at === 0 || isRun(words, at))
    return isFile || isProgram ? [cwd, directory].map((one) => absolute(word, one)) : []
  })
}

/** `-c` also names the configuration of many programs, so it counts only after a shell. */
function isRun(words: readonly string[], at: number): boolean {
  const before = words[at - 1] ?? ''
  return RUNS_NEXT.test(before) && (!before.startsWith('-') || /sh$/.test(words[at - 2] ?? ''))
}
