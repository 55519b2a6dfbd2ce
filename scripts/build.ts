/**
 * `npm run build`: the package's files into dist/, and in dist/eigenx-tee-sdk a package of the SDK
 * alone. `build.ts cli` builds the program alone, which is all that the demo needs.
 * @module
 */
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { extname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundleCli, bundleGuest, bundleSdk } from '../helper/sim/bundle.ts'
import manifest from '../package.json' with { type: 'json' }

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
const cli = join(dist, 'helper/cli')
const GUEST_FILE = 'helper/deploy/rootfs/usr/local/lib/eigenx-tee/helper.mjs'

if (process.argv[2] !== 'cli') {
  rmSync(dist, { recursive: true, force: true })
  const tsc = spawnSync(join(root, 'node_modules/.bin/tsc'), ['-p', 'tsconfig.build.json'], {
    cwd: root,
    stdio: 'inherit',
  })
  if (tsc.status !== 0) process.exit(tsc.status ?? 1)
  for (const name of readdirSync(dist, { encoding: 'utf8', recursive: true }))
    if (name.endsWith('.d.ts')) closeTypes(join(dist, name))
  putCommonJsTypes(dist)
  for (const deploy of ['helper/deploy', 'kms/deploy', 'kms/telemetry/console.html'])
    cpSync(join(root, deploy), join(dist, deploy), { recursive: true, verbatimSymlinks: true })
  await bundleGuest(join(dist, GUEST_FILE))
  await putSdk(join(dist, 'eigenx-tee-sdk'))
}
await putCli()

/**
 * Puts each file in place by renaming it, and leaves older chunks where they are: their names come
 * from their content, and a demonstration in another terminal may still load one of them.
 */
async function putCli(): Promise<void> {
  mkdirSync(cli, { recursive: true })
  const draft = mkdtempSync(join(dist, '.cli-'))
  await bundleCli(draft)
  chmodSync(join(draft, 'main.js'), 0o755)
  const files = readdirSync(draft).filter((name) => name !== 'main.js')
  for (const name of [...files, 'main.js']) renameSync(join(draft, name), join(cli, name))
  rmSync(draft, { recursive: true })
}

/**
 * An app installs this package and no other: the libraries that the SDK needs are inside, and those
 * that an app brings itself are optional peers. It has all entries of `eigenx-tee` that lie in sdk/.
 */
async function putSdk(folder: string): Promise<void> {
  const { version, license, type, sideEffects, engines } = manifest
  const peers = { ...manifest.peerDependencies, 'acme-client': '^5.4.0', viem: '>=2' }
  const entries = Object.entries(manifest.exports).filter(([, target]) =>
    JSON.stringify(target).includes('"./dist/sdk/'),
  )
  const exports = JSON.stringify(Object.fromEntries(entries))
    .replaceAll('./dist/sdk/', './')
    .replaceAll('./dist/cjs/sdk/', './cjs/')
  const files = entries.flatMap(([, target]) => (typeof target === 'object' ? target.default : []))
  await bundleSdk(folder, files, Object.keys(peers))
  const compiled = join(dist, 'sdk')
  for (const file of typesOf(files.map((entry) => join(root, entry.replace(/js$/, 'd.ts')))))
    cpSync(file, join(folder, relative(compiled, file)))
  putCommonJsTypes(folder)
  cpSync(join(root, 'LICENSE'), join(folder, 'LICENSE'))
  const description = 'Keys and secrets for an app in an attested pod, and encryption to it'
  // The README of the repository leads to pages that are not in this package.
  const [example] = /```ts\n.+?\n```/s.exec(readFileSync(join(root, 'README.md'), 'utf8')) ?? []
  const pages = 'The package `eigenx-tee` has the simulator and, in its folder `docs`, a tutorial.'
  const readme = ['# eigenx-tee-sdk', `${description}.`, example, pages].join('\n\n')
  writeFileSync(join(folder, 'README.md'), `${readme}\n`)
  const content = {
    name: 'eigenx-tee-sdk',
    description,
    ...{ version, license, type, sideEffects, engines },
    exports: { ...JSON.parse(exports), './package.json': './package.json' },
    peerDependencies: peers,
    peerDependenciesMeta: Object.fromEntries(
      Object.keys(peers).map((name) => [name, { optional: true }]),
    ),
  }
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(content, null, 2)}\n`)
}

/**
 * What a declaration imports of a JSON file becomes a part of it: an import would need an attribute
 * that the compiler leaves out, and that CommonJS does not have. JSON is a type, too. An import for
 * its effect alone has no types, and an app may not have what it names.
 */
function closeTypes(file: string): void {
  const text = readFileSync(file, 'utf8')
  const inlined = text
    .replace(/^import '.+';$/gm, '')
    .replace(
      /^import (\w+) from '(.+\.json)';$/gm,
      (_, name, path) => `declare const ${name}: ${readFileSync(join(file, '..', path), 'utf8')};`,
    )
  if (inlined !== text) writeFileSync(file, inlined)
}

/**
 * Node's `require` loads ES modules, but TypeScript before `module: node20` takes only types of
 * CommonJS modules for it: the same ones, below a manifest that says so.
 */
function putCommonJsTypes(folder: string): void {
  const cjs = join(folder, 'cjs')
  for (const name of readdirSync(folder)) copyTypes(join(folder, name), join(cjs, name))
  writeFileSync(join(cjs, 'package.json'), '{ "type": "commonjs" }\n')
}

/** These declarations, and those that they import. */
function typesOf(files: readonly string[]): ReadonlySet<string> {
  const found = new Set(files)
  // What is added on the way is visited, too.
  for (const file of found)
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/'(\..+)\.[jt]s'/g))
      found.add(join(file, '..', `${path}.d.ts`))
  return found
}

function copyTypes(from: string, to: string): void {
  const filter = (path: string) => ['', '.ts'].includes(extname(path))
  cpSync(from, to, { recursive: true, filter })
}
