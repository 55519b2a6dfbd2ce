/** Contents of files, variables and commands that cannot work in a pod. Pure. @module */
import { posix } from 'node:path'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import type { Program } from '../../policy/prepare/host-scripts.ts'
import type { PodContainer } from '../../policy/prepare/pod-spec.ts'
import type { Reader } from './reader.ts'

const DOCKER_DNS = /(?<![\d.])127\.0\.0\.11(?!\d)/

export function checkResolver(reader: Reader, place: string, text: string): void {
  if (DOCKER_DNS.test(text)) reader.reportDifference('docker-dns', place)
}

/** Linux needs `#!` as the first two bytes, and takes a CR for part of the interpreter's name. */
function findScriptFault(text: string): string | undefined {
  if (text.startsWith('\ufeff#!'))
    return 'begins with a byte order mark (BOM), so Linux cannot start it as a script. Save it as UTF-8 without a BOM.'
  return /^#![^\r\n]*\r/.test(text)
    ? 'has Windows line ends (CRLF), so Linux cannot start it as a script. Save it with LF. To keep git from converting it, write "* text=auto eol=lf" in .gitattributes.'
    : undefined
}

/** Other interpreters read CRLF, so `python /app.py` works. */
export const isBrokenShellScript = (text: string): boolean =>
  /^#![^\r\n]{0,256}\b(?:ba|da|a|k|z)?sh\b[^\r\n]{0,256}\r/.test(text)

export function checkScripts(reader: Reader, { commands, cwd }: Program): void {
  const started = commands.map(([first = '']) => posix.resolve('/', cwd, first))
  for (const { service, node, written, target, text } of reader.findings.mounted) {
    const fault = service === reader.service && findScriptFault(text)
    if (!fault) continue
    if (isBrokenShellScript(text) || started.includes(target))
      reader.refuseIfStrict('script-line-ends', node, `${written} ${fault}`)
    else reader.reportDifference('script', `${written} ${fault}`)
  }
}

/** What a container runs. */
export function programOf(
  { command, args, workingDir, startupProbe, lifecycle }: PodContainer,
  image: ImageConfig | undefined,
): Program {
  const main = [
    ...(command ?? image?.entrypoint ?? []),
    ...(args ?? (command ? [] : (image?.cmd ?? []))),
  ]
  const others = [startupProbe, lifecycle?.postStart, lifecycle?.preStop]
  return {
    commands: [main, ...others.map((one) => one?.exec?.command ?? [])],
    cwd: workingDir ?? image?.workingDir ?? '/',
    path: undefined,
  }
}
