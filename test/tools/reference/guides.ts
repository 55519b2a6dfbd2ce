/** The guides' commands, which the command-line reference does not repeat as examples. @module */
import { readdirSync, readFileSync } from 'node:fs'

/** Two spaces set off a remark, which a guide may lack. */
const REMARK = /\S {2}/

/** Each pipeline of the guides' shell blocks, with its continuation lines. */
export function readGuideCommands(root: URL): string[] {
  const folder = new URL('docs/how-to/', root)
  return readdirSync(folder)
    .filter((file) => file.endsWith('.md'))
    .map((file) => readFileSync(new URL(file, folder), 'utf8'))
    .flatMap((text) => [...text.matchAll(/```(?:sh|bash)\n([\s\S]*?)```/g)])
    .flatMap(([, block = '']) => block.split(/(?<![\\|])\n/))
}

/** Whether a guide runs the command `path` with all options and programs of the example. */
export function isShown(guideCommands: readonly string[], path: string, example: string): boolean {
  if (REMARK.test(example)) return false
  const wanted = featuresOf(example.replace('$ ', ''))
  return guideCommands
    .filter((command) => `${command} `.includes(`${path} `))
    .map(featuresOf)
    .some((features) => wanted.every((feature) => features.includes(feature)))
}

/** The options and redirections of a pipeline, and the program of each stage. */
function featuresOf(command: string): string[] {
  return command.split('|').flatMap((stage) => {
    const [program = '', ...words] = stage.trim().split(/\s+/)
    return [program, ...words.filter((word) => /^[-<>]/.test(word))]
  })
}
