/** Contents of files, variables and commands that cannot work in a pod. Pure. @module */
import type { Reader } from './reader.ts'
import type { Node } from './yaml.ts'

const DOCKER_DNS = /(?<![\d.])127\.0\.0\.11(?!\d)/

export function checkResolver(reader: Reader, place: string, text: string): void {
  if (DOCKER_DNS.test(text)) reader.differ('docker-dns', place)
}

/** Linux needs `#!` as the first two bytes, and takes a CR for part of the interpreter's name. */
export function findScriptFault(text: string): string | undefined {
  if (text.startsWith('\ufeff#!'))
    return 'begins with a byte order mark (BOM), so Linux cannot run it. Save it as UTF-8 without a BOM.'
  return /^#![^\r\n]*\r/.test(text)
    ? 'has Windows line ends (CRLF), so Linux cannot run it. Save it with LF. To keep git from converting it, write "* text=auto eol=lf" in .gitattributes.'
    : undefined
}

export function checkScript(reader: Reader, node: Node, file: string, text: string): void {
  const fault = findScriptFault(text)
  if (fault) reader.refuseIfStrict('script-line-ends', node, `The script ${file} ${fault}`)
}
