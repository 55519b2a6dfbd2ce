/**
 * Runs a page's code samples as its reader would: in a new project, after the page's own
 * `npm install` commands and no others, with the packed package.
 * @module
 */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { transform } from 'esbuild'
import { readEnvironment } from '../../sdk/environment.ts'
import { ROOT } from '../kit/child.ts'
import { pack, run } from '../kit/installed.ts'

export type SampleRun = {
  /** Code that declares what the page leaves to its reader, such as another app's id. */
  given?: string
  /** Replaces what only fits the reader's systems, such as a server's address. Each must match. */
  replace?: readonly (readonly [from: string | RegExp, to: string])[]
  /** The indexes of the samples, if a later one must run first. */
  order?: readonly number[]
  /** An expression over the samples' names, whose value the run returns. */
  result: string
  /** The program that starts Node. */
  via?: readonly string[]
  env?: Readonly<Record<string, string>>
}

export const readPage = (page: string): string => readFileSync(join(ROOT, page), 'utf8')

export const samplesIn = (markdown: string): string[] =>
  [...markdown.matchAll(/^ *```[jt]s\n([^`]*(?:`(?!``)[^`]*)*)```/gm)].map(([, code = '']) => code)

/** The global installation is the tool itself, which every page assumes. */
const installationsIn = (markdown: string): string[] => [
  ...new Set(markdown.match(/npm install (?!--global)[^`\n#]+/g)?.map((line) => line.trim())),
]

/** A later sample of a page continues the earlier ones, so their top-level names become globals. */
async function toModule(sample: string): Promise<string> {
  const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } }
  const { code } = await transform(sample, { loader: 'ts', tsconfigRaw })
  const declared = code.matchAll(/^(?:import|(?:export )?const|let) ([^"=;]+?) (?:from|=)/gm)
  const names = [...declared].flatMap(([, pattern = '']) => pattern.match(/\w+/g) ?? [])
  return `${code}\nObject.assign(globalThis, { ${names.join(', ')} })\n`
}

export async function openReader() {
  const home = await mkdtemp(join(tmpdir(), 'eigenx-tee-samples-'))
  const tarball = await pack(home)
  await run('tar', ['-xzf', tarball], home)
  await mkdir(join(home, 'bin'))
  const program = `#!/bin/sh\nexec node ${home}/package/dist/helper/cli/main.js "$@"\n`
  await writeFile(join(home, 'bin/eigenx-tee'), program, { mode: 0o755 })

  const shell = (command: string, cwd: string, env: SampleRun['env'] = {}) => {
    const settings = Object.entries({
      PATH: `${home}/bin:${readEnvironment('PATH')}`,
      XDG_CONFIG_HOME: home,
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
      ...env,
    }).map(([name, value]) => `${name}=${value}`)
    return promisify(execFile)('env', [...settings, 'sh', '-ec', command], { cwd })
  }

  /** Pages with the same installation share a project. */
  const projects = new Map<string, string>()
  async function installFor(markdown: string): Promise<string> {
    const commands = installationsIn(markdown).join('\n')
    const known = projects.get(commands)
    if (known !== undefined) return known
    const project = await mkdtemp(join(home, 'app-'))
    await writeFile(join(project, 'package.json'), '{ "private": true }\n')
    await copyFile(tarball, join(project, basename(tarball)))
    await shell(commands, project)
    projects.set(commands, project)
    return project
  }

  async function follow(markdown: string, plan: SampleRun): Promise<unknown> {
    const { given = '', replace = [], order, result, via = [], env } = plan
    let samples = samplesIn(markdown)
    for (const [from, to] of replace) {
      const replaced = samples.map((sample) => sample.replaceAll(from, to))
      if (replaced.join() === samples.join()) throw new Error(`no sample has ${from}`)
      samples = replaced
    }
    if (order !== undefined && order.length !== samples.length)
      throw new Error(`the page has ${samples.length} samples`)
    const project = await installFor(markdown)
    const modules = [given, ...(order?.map((index) => samples[index] ?? '') ?? samples)]
    for (const [index, sample] of modules.entries())
      await writeFile(join(project, `sample-${index}.mjs`), await toModule(sample))
    const main = [
      ...modules.map((_, index) => `await import('./sample-${index}.mjs')`),
      `(await import('node:fs')).writeFileSync('result.json', JSON.stringify(${result}))`,
      // Some samples start a server.
      'process.exit()',
    ]
    await writeFile(join(project, 'main.mjs'), main.join(';\n'))
    await shell([...via, 'node main.mjs'].join(' '), project, env)
    return JSON.parse(await readFile(join(project, 'result.json'), 'utf8'))
  }

  return { follow, close: () => rm(home, { recursive: true, force: true }) }
}

export type Reader = Awaited<ReturnType<typeof openReader>>
