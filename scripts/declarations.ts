/**
 * Bundles the compiler's declarations into one file for each entry of the package.
 * @module
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  CompilerState,
  Extractor,
  ExtractorConfig,
  ExtractorLogLevel,
} from '@microsoft/api-extractor'

const IGNORE = { logLevel: ExtractorLogLevel.None }
const FAIL = { logLevel: ExtractorLogLevel.Error }

/**
 * Consumes dist/.types, the `declarationDir` of tsconfig.build.json.
 * @param entries - Paths below it, such as `sdk/index.d.ts`.
 * @returns The bundled text by entry.
 */
export function bundleDeclarations(root: string, entries: readonly string[]): Map<string, string> {
  const emitted = join(root, 'dist/.types')
  const output = join(emitted, 'bundle.d.ts')
  declareJsonModules(join(root, 'dist'), emitted)
  const additionalEntryPoints = entries.map((entry) => join(emitted, entry))
  const bundles = new Map<string, string>()
  // One program for all entries: reading the libraries' types takes most of the time.
  let compilerState: CompilerState | undefined
  for (const entry of entries) {
    const config = configure(root, join(emitted, entry), output)
    compilerState ??= CompilerState.create(config, { additionalEntryPoints })
    const { succeeded } = Extractor.invoke(config, {
      compilerState,
      messageCallback: (message) => {
        if (message.logLevel === ExtractorLogLevel.Info) message.handled = true
      },
    })
    if (!succeeded) throw new Error(`API Extractor cannot bundle ${entry}`)
    bundles.set(entry, readFileSync(output, 'utf8'))
  }
  rmSync(emitted, { recursive: true })
  return bundles
}

/**
 * Also writes a copy below cjs/. Node's `require` loads ES modules, but TypeScript before
 * `module: node20` accepts only CommonJS declarations for it.
 * @param prefix - Selects entries, and is removed from their paths.
 */
export function writeDeclarations(
  folder: string,
  bundles: ReadonlyMap<string, string>,
  prefix = '',
): void {
  for (const [entry, text] of bundles)
    for (const format of entry.startsWith(prefix) ? ['.', 'cjs'] : []) {
      const file = join(folder, format, entry.slice(prefix.length))
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, text)
    }
  writeFileSync(join(folder, 'cjs/package.json'), '{ "type": "commonjs" }\n')
}

/** API Extractor reads only declarations. A JSON text is also a valid type. */
function declareJsonModules(compiled: string, emitted: string): void {
  for (const name of readdirSync(compiled, { encoding: 'utf8', recursive: true })) {
    if (!name.endsWith('.json') || !existsSync(dirname(join(emitted, name)))) continue
    const type = readFileSync(join(compiled, name), 'utf8')
    const file = join(emitted, `${name.slice(0, -'.json'.length)}.d.json.ts`)
    writeFileSync(file, `declare const json: ${type}\nexport default json\n`)
  }
}

function configure(root: string, entry: string, output: string): ExtractorConfig {
  const compilerOptions = {
    target: 'es2023',
    lib: ['es2023', 'esnext.disposable', 'dom'],
    module: 'preserve',
    strict: true,
    allowArbitraryExtensions: true,
    skipLibCheck: true,
    types: ['node'],
  }
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: join(root, 'package.json'),
    configObject: {
      projectFolder: root,
      mainEntryPointFilePath: entry,
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions, files: [entry] } },
      dtsRollup: { enabled: true, untrimmedFilePath: output },
      messages: {
        compilerMessageReporting: { default: FAIL },
        // Most of its messages concern release tags and doc links, which this package does not use.
        extractorMessageReporting: {
          default: IGNORE,
          'ae-wrong-input-file-type': FAIL,
          'ae-unresolved-import-path': FAIL,
        },
        tsdocMessageReporting: { default: IGNORE },
      },
    },
  })
}
