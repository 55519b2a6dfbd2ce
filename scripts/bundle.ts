/**
 * Bundles the programs, the helper for guest images and the SDK package with esbuild. A bundle starts
 * in a fraction of the time that Node.js needs to load several hundred modules.
 * @module
 */
import { copyFile, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type BuildOptions,
  type BuildResult,
  build,
  type Plugin,
  type ResolveResult,
} from 'esbuild'
import { allPackages, type Contents, readContents } from './contents.ts'
import { SIDECAR_OPTIONS, withoutUnusedModules } from './https-sidecar.ts'
import { asComment, NOTICES_FILE, noticesOf } from './notices.ts'

const at = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url))

/** The entry point of each program, by the name of its file in dist/helper/cli. */
export const PROGRAMS = {
  main: 'toolkit/cli/main.ts',
  'kms-client': 'toolkit/cli/kms-client.ts',
  'kms-server': 'kms/compat/kms-server.ts',
}

/** The programs of the operator's image, which has them at the same paths. */
const OPERATOR_PROGRAMS = { main: 'kms/main.ts', 'kms-server': PROGRAMS['kms-server'] }

/** Threads are started from a file of this name beside the chunks. */
const KMS_WORKER = { worker: 'kms/threads/worker.ts' }
const CONSOLE_PAGE = 'kms/telemetry/console.html'

/** Packages with native parts: they must stay where npm put them. */
const EXTERNAL = ['libsql', '@foundry-rs/*']

/**
 * Comments are a third of what a program would read at its start and keep in memory. Names and
 * lines stay, for who reads a stack trace.
 */
const SMALLER = { minifySyntax: true, minifyWhitespace: true, lineLimit: 120 }

/** Marks what a plugin asks the bundler itself to resolve. */
const ASKED = {}

/** An ASN.1 package, or a relative path without an extension, which is how those packages import their files. */
const ASN1_IMPORT = /@peculiar\/asn1-|^\.[./]*[^.]*$/
/** esbuild reads the folders and manifests again for each call of `resolve`, so all builds share the results. */
const resolutions = new Map<string, Promise<ResolveResult>>()

const OTHER_WORDLISTS = /bip39\/src\/wordlists\/[^e]/

/** What libraries do at their start and nobody needs. */
const quickStart: Plugin = {
  name: 'quick start',
  setup: ({ initialOptions, onLoad, onResolve, resolve }) => {
    // The packages of ASN.1 compute a hundred structures when they are loaded, and few are read here.
    // None of their modules does anything for others but export, which their manifests do not say.
    onResolve({ filter: ASN1_IMPORT }, async ({ path, pluginData, ...from }) => {
      if (pluginData === ASKED || !/@peculiar.asn1-/.test(path + from.importer)) return undefined
      const key = JSON.stringify([initialOptions.platform, from.kind, from.resolveDir, path])
      const resolution = resolutions.get(key) ?? resolve(path, { ...from, pluginData: ASKED })
      resolutions.set(key, resolution)
      return { ...(await resolution), sideEffects: false }
    })
    // viem loads this for WebSocket providers. Ours are all HTTP, but the import would still leave
    // a chunk with `ws` in every program that is split into files.
    onResolve({ filter: /^isows$/ }, ({ path }) => ({ path, external: true }))
    // Mnemonics are English. bip39 does without the other lists.
    onLoad({ filter: OTHER_WORDLISTS }, () => ({
      contents: 'null',
      loader: 'json',
    }))
    for (const { file, from, to } of REWRITES)
      onLoad({ filter: file }, async ({ path }) => ({
        contents: rewrite(await readFile(path, 'utf8'), from, to),
      }))
  },
}

/**
 * Loads each of Node's modules when the code that needs it first runs. An `import` would load all
 * of them at the start and read every export, and those of node:http include Node's web stack.
 */
const lazyBuiltins: Plugin = {
  name: 'lazy built-ins',
  setup: ({ onLoad, onResolve }) => {
    const namespace = 'builtin'
    onResolve({ filter: /^node:/ }, ({ kind, path }) =>
      kind === 'import-statement' ? { path, namespace } : undefined,
    )
    onLoad({ filter: /./, namespace }, ({ path }) => ({
      contents: `module.exports = require('${path}')`,
    }))
  },
}

/** Changes to the source of libraries. */
const REWRITES = [
  // mcl decodes its WebAssembly character by character, which takes four fifths of its start.
  {
    file: /mcl_c\.js$/,
    from: /Uint8Array\.from\(atob\((\w+)\), .+?\}\)/s,
    to: "Buffer.from($1, 'base64')",
  },
  // commander can run a subcommand as a separate program, which none of ours is.
  { file: /commander\/lib\/command\.js$/, from: /require\('node:child_process'\)/, to: '{}' },
]

/** @throws If a new version of the library no longer has the pattern. */
export function rewrite(source: string, from: RegExp, to: string): string {
  if (!from.test(source)) throw new Error(`${from} no longer matches: update scripts/bundle.ts`)
  return source.replace(from, to)
}

/** A rewrite also stops working when the library renames its file. */
function requireRewrites({ metafile }: BuildResult): void {
  const inputs = Object.keys(metafile?.inputs ?? {})
  for (const { file } of [...REWRITES, { file: OTHER_WORDLISTS }])
    if (!inputs.some((input) => file.test(input)))
      throw new Error(`${file} no longer matches a file: update scripts/bundle.ts`)
}

/**
 * The program has modules of its own, even where a command has the same: as parts of what all share
 * they are dozens of files, and opening those takes an eighth of a start.
 * @param commands - Gets the module of each command by the name of its file.
 */
const commandsApart = (commands: Map<string, string>): Plugin => ({
  name: 'commands apart',
  setup: ({ onResolve }) =>
    onResolve({ filter: /\.ts$/ }, ({ kind, path, resolveDir }) => {
      if (kind !== 'dynamic-import') return undefined
      const module = join(resolveDir, path)
      const name = [basename(dirname(module)), basename(module, '.ts')].join('-')
      commands.set(name, module)
      return { path: `./${name}.js`, external: true }
    }),
})

type Layout = {
  programs: Record<string, string>
  /** Groups of commands and workers whose start-up time matters. They share no files with others. */
  alone: readonly (readonly string[])[]
  /** Lie beside the chunks that read them. */
  pages: readonly string[]
}

const SERVE = ['commands-serve', ...Object.keys(KMS_WORKER)]

/** Writes the full command line into `folder`. */
export async function bundleCli(folder: string): Promise<Contents> {
  const contents = await bundlePrograms(folder, {
    programs: PROGRAMS,
    alone: [SERVE, ['cli-sealing'], ['unseal-run']],
    pages: [
      CONSOLE_PAGE,
      'toolkit/sim/simulator.html',
      'toolkit/image/firmware/VerifiedBoot.c',
      'toolkit/image/firmware/VerifiedBoot.inf',
    ],
  })
  await joinWrappedHashes(folder)
  await writeFile(join(folder, 'disk-server.cjs'), await bundleDiskServer())
  await writeFile(join(folder, 'https-sidecar.cjs'), (await bundleHttpsSidecar()).program)
  return contents
}

/** `lineLimit` also breaks strings. A search of the program for a hash that it trusts must find that hash. */
async function joinWrappedHashes(folder: string): Promise<void> {
  for (const name of (await readdir(folder)).filter((one) => one.endsWith('.js'))) {
    const text = await readFile(join(folder, name), 'utf8')
    const joined = text.replace(/(sha256:"[0-9a-f]*)\\\n/g, '$1')
    if (joined !== text) await writeFile(join(folder, name), joined)
  }
}

/** The HTTPS sidecar for a ConfigMap. `inspect` knows this text by its hash. */
export async function bundleHttpsSidecar(): Promise<{ program: string; contents: Contents }> {
  const result = await bundle({ ...SIDECAR_OPTIONS, plugins: [withoutUnusedModules, quickStart] })
  const contents = readContents([result])
  return { program: textOf(result) + asComment(noticesOf(contents.packages)), contents }
}

/** A peer pod's disk server. Users find this text in their manifests, so its names stay. */
export async function bundleDiskServer(): Promise<string> {
  const entryPoints = ['helper/volume/server/main.ts']
  return textOf(await bundle({ entryPoints, format: 'cjs', banner: {}, write: false, ...SMALLER }))
}

/** Writes the operator's program into `folder`. */
export function bundleOperator(folder: string): Promise<Contents> {
  return bundlePrograms(folder, {
    programs: OPERATOR_PROGRAMS,
    alone: [SERVE],
    pages: [CONSOLE_PAGE],
  })
}

/** Writes the delegation manager's program into `folder`. */
export async function bundleManager(folder: string): Promise<Contents> {
  const entryPoints = { main: 'toolkit/manager/main.ts' }
  const contents = readContents([await bundle({ outdir: folder, entryPoints, ...SMALLER })])
  await writeFile(join(folder, NOTICES_FILE), noticesOf(contents.packages))
  return contents
}

/**
 * Writes the two modules that `eigenx-tee/testing` loads on demand. As compiled, each would load
 * hundreds of files before an app's first test.
 */
export async function bundleTesting(folder: string): Promise<void> {
  const entryPoints = ['toolkit/sim/devnet.ts', 'toolkit/sim/test-helper.ts']
  const result = await bundle({ outdir: folder, entryPoints, external: EXTERNAL, ...SMALLER })
  await writeFile(join(folder, NOTICES_FILE), noticesOf(readContents([result]).packages))
}

/** What these modules and their imports contain. Nothing is written. */
export async function contentsOfModules(entryPoints: string[]): Promise<Contents> {
  const options = { entryPoints, external: EXTERNAL, outdir: 'dist', splitting: true, write: false }
  return readContents([await bundle(options)])
}

async function bundlePrograms(folder: string, layout: Layout): Promise<Contents> {
  const { programs, alone, pages } = layout
  const options = { outdir: folder, external: EXTERNAL, ...SMALLER }
  const modules = new Map(Object.entries(KMS_WORKER))
  const plugins = [quickStart, commandsApart(modules)]
  const results = [await bundle({ ...options, entryPoints: programs, plugins })]
  const others = [...modules.keys()].filter((name) => !alone.flat().includes(name)).sort()
  const entryOf = (name: string): [string, string] => {
    const module = modules.get(name)
    if (module === undefined) throw new Error(`no command loads ${name}: update scripts/bundle.ts`)
    return [name, module]
  }
  for (const names of [...alone, others]) {
    const entryPoints = Object.fromEntries(names.map(entryOf))
    results.push(await bundle({ ...options, splitting: true, entryPoints }))
  }
  for (const page of pages) await copyFile(at(page), join(folder, basename(page)))
  const contents = readContents(results, pages)
  await writeFile(join(folder, NOTICES_FILE), noticesOf(contents.packages))
  return contents
}

/**
 * Writes the helper for guest images: one file, which needs Node and nothing else. It ends with its
 * licence notices, so that they reach every image that has the file.
 */
export async function bundleGuest(file: string): Promise<Contents> {
  const verifier = await bundleVerifier()
  const result = await bundle({
    ...FOR_GUEST,
    entryPoints: ['helper/main.ts'],
    plugins: [verifierApart(verifier.program), quickStart, lazyBuiltins],
  })
  requireRewrites(result)
  const contents = { ...readContents([result]), child: verifier.contents }
  await mkdir(dirname(file), { recursive: true })
  await writeFile(file, textOf(result) + asComment(noticesOf(allPackages(contents))))
  return contents
}

/** The program of the doctor's child process. */
export async function bundleVerifier(): Promise<{ program: string; contents: Contents }> {
  const result = await bundle({
    ...FOR_GUEST,
    entryPoints: ['helper/doctor/child-main.ts'],
    plugins: [quickStart, lazyBuiltins],
  })
  return { program: textOf(result), contents: readContents([result]) }
}

/** Replaces the doctor's verifier with a call of `program`: see helper/doctor/child.ts. */
const verifierApart = (program: string): Plugin => ({
  name: 'verifier apart',
  setup: ({ onLoad, onResolve }) => {
    const namespace = 'verifier'
    const resolveDir = at('helper/doctor')
    onResolve({ filter: /^\.\/evidence\.ts$/ }, (from) =>
      from.resolveDir === resolveDir ? { path: 'child', namespace } : undefined,
    )
    onLoad({ filter: /./, namespace }, () => ({
      resolveDir,
      contents: `import { inChildProcess } from './child.ts'
        export const diagnoseEvidence = inChildProcess(${JSON.stringify(program)})`,
    }))
  },
})

const textOf = ({ outputFiles = [] }: BuildResult): string =>
  outputFiles.map(({ text }) => text).join('')

/** A `require` that works without `import.meta`. */
const BUILTINS_ONLY = { js: 'const require=(name)=>process.getBuiltinModule(name);' }
const FOR_GUEST = { minify: true, write: false, banner: BUILTINS_ONLY }

/** Compiled entries with their libraries; what they share lies beside them. */
export async function bundleSdk(
  outdir: string,
  entries: readonly string[],
  external: string[],
): Promise<Contents> {
  const needsRequire = (entry: string) => /\/(pkcs12|peers|tls)\.js$/.test(entry)
  const options = { outdir, external, splitting: true, minifySyntax: true }
  const forNode = await bundle({
    ...options,
    ...SMALLER,
    entryPoints: entries.filter(needsRequire),
    // Apps bundle it again, many of them as CommonJS, which has no `import.meta`.
    banner: BUILTINS_ONLY,
  })
  // Most of the others run in browsers, too, which have no `require`. Apps meet this code when they
  // debug, so its lines stay as they are.
  const neutral = await bundle({
    ...options,
    entryPoints: entries.filter((entry) => !needsRequire(entry)),
    external: [...external, 'node:*'],
    platform: 'neutral',
    banner: {},
  })
  const contents = readContents([forNode, neutral])
  await writeFile(join(outdir, NOTICES_FILE), noticesOf(contents.packages))
  return contents
}

function bundle(options: BuildOptions): Promise<BuildResult> {
  return build({
    // Paths appear in the output and in the names of chunks, which must not depend on the folder.
    absWorkingDir: at(''),
    preserveSymlinks: true,
    metafile: true,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    logLevel: 'error',
    plugins: [quickStart],
    // What is not used can be left out of ES modules alone.
    mainFields: ['module', 'main'],
    // CommonJS dependencies call require() for Node's own modules; ES modules have none.
    banner: {
      js: "import{createRequire as eigenxCreateRequire}from'node:module';const require=eigenxCreateRequire(import.meta.url);",
    },
    ...options,
  })
}
