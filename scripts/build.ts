/**
 * `npm run build`: builds the package into dist/, and the standalone SDK package into
 * dist/eigenx-tee-sdk and its tarball. `build.ts cli` builds only the programs, which is all that
 * the demo needs.
 * `build.ts images` assembles the contents of the container images in dist/images.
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
import { join, relative } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { pack } from 'tar-stream'
import { describeHelperApi } from '../helper/socket/api.ts'
import manifest from '../package.json' with { type: 'json' }
import { bundleCli, bundleGuest, bundleSdk, bundleTesting, PROGRAMS } from './bundle.ts'
import { allPackages, type Contents, withLibsql } from './contents.ts'
import { bundleDeclarations, writeDeclarations } from './declarations.ts'
import { HTTPS_SIDECAR } from './https-sidecar.ts'
import { assembleImage } from './images.ts'
import { GUEST_FILE } from './release-files.ts'
import { SBOM_FILE, sbomOf } from './sbom.ts'
import { measureContents } from './trusted-programs.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
const cli = join(dist, 'helper/cli')

const [, , part] = process.argv
if (part === undefined) await buildPackages()
else if (part === 'cli') await putCli()
else if (part === 'images')
  for (const target of ['operator', 'manager', 'cli'] as const)
    await assembleImage(target, join(dist, 'images', target))
else throw new Error(`cannot build "${part}": give cli, images or no argument`)

function run(program: string, args: readonly string[]): void {
  const { status } = spawnSync(program, args, { cwd: root, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

async function buildPackages(): Promise<void> {
  rmSync(dist, { recursive: true, force: true })
  run(join(root, 'node_modules/.bin/tsc'), ['-p', 'tsconfig.build.json'])
  const entries = Object.values(manifest.exports).flatMap((target) =>
    typeof target === 'object' ? target.types.replace('./dist/', '') : [],
  )
  const declarations = bundleDeclarations(root, entries)
  writeDeclarations(dist, declarations)
  for (const deploy of ['helper/deploy', 'kms/deploy', 'kms/telemetry/console.html'])
    cpSync(join(root, deploy), join(dist, deploy), { recursive: true, verbatimSymlinks: true })
  const guest = await bundleGuest(join(dist, GUEST_FILE))
  const openApi = JSON.stringify(describeHelperApi(manifest.version), null, 2)
  writeFileSync(join(dist, 'openapi.json'), `${openApi}\n`)
  const sdk = await putSdk(join(dist, 'eigenx-tee-sdk'), declarations)
  const tarball = await packFolder(join(dist, 'eigenx-tee-sdk'))
  writeFileSync(join(dist, `eigenx-tee-sdk-${manifest.version}.tgz`), tarball)
  await bundleTesting(join(dist, 'toolkit/sim'))
  const programs = await putCli()
  const operator = await measureContents('kms')
  const manager = await measureContents('toolkit/manager')
  const sidecar = await measureContents(HTTPS_SIDECAR)
  const sbom = sbomOf([
    { name: 'eigenx-tee-helper', type: 'application', packages: allPackages(guest) },
    { name: 'eigenx-tee-operator', type: 'application', packages: operator.packages },
    { name: 'eigenx-tee-manager', type: 'application', packages: manager.packages },
    { name: 'eigenx-tee-https-sidecar', type: 'application', packages: sidecar.packages },
    { name: 'eigenx-tee-cli', type: 'application', packages: withLibsql(programs.packages) },
    { name: 'eigenx-tee-sdk', type: 'library', packages: sdk.packages },
  ])
  writeFileSync(join(dist, SBOM_FILE), sbom)
}

/**
 * Puts each file in place by renaming it, and leaves older chunks where they are: their names come
 * from their content, and a demonstration in another terminal may still load one of them.
 */
async function putCli(): Promise<Contents> {
  mkdirSync(cli, { recursive: true })
  const draft = mkdtempSync(join(dist, '.cli-'))
  const contents = await bundleCli(draft)
  // Unless `--` comes first, Node reads the file of `deploy --env-file`, and obeys its NODE_OPTIONS.
  // BusyBox has no `env -S`, so the second line is both shell and JavaScript.
  const start = `#!/usr/bin/env sh\n':' //; exec node -- "$0" "$@"\n;`
  const main = join(draft, 'main.js')
  writeFileSync(main, start + readFileSync(main, 'utf8').replace(/^#!.*/, ''))
  const programs = Object.keys(PROGRAMS).map((name) => `${name}.js`)
  for (const name of programs) chmodSync(join(draft, name), 0o755)
  const chunks = readdirSync(draft).filter((name) => !programs.includes(name))
  for (const name of [...chunks, ...programs]) renameSync(join(draft, name), join(cli, name))
  rmSync(draft, { recursive: true })
  return contents
}

/**
 * An app installs this package and no other: the libraries that the SDK needs are inside, and those
 * that an app brings itself are optional peers. It has all entries of `eigenx-tee` that lie in sdk/.
 */
async function putSdk(
  folder: string,
  declarations: ReadonlyMap<string, string>,
): Promise<Contents> {
  const { version, license, type, sideEffects, engines } = manifest
  const peers = { ...manifest.peerDependencies, 'acme-client': '^5.4.0', viem: '>=2' }
  const entries = Object.entries(manifest.exports).filter(([, target]) =>
    JSON.stringify(target).includes('"./dist/sdk/'),
  )
  const exports = JSON.stringify(Object.fromEntries(entries))
    .replaceAll('./dist/sdk/', './')
    .replaceAll('./dist/cjs/sdk/', './cjs/')
  const files = entries.flatMap(([, target]) => (typeof target === 'object' ? target.default : []))
  const contents = await bundleSdk(folder, files, Object.keys(peers))
  writeDeclarations(folder, declarations, 'sdk/')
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
    version,
    license,
    type,
    sideEffects,
    engines,
    // npm compares this field with the provenance. Only the workflow that publishes sets it.
    repository: Object(manifest).repository,
    exports: { ...JSON.parse(exports), './package.json': './package.json' },
    peerDependencies: peers,
    peerDependenciesMeta: Object.fromEntries(
      Object.keys(peers).map((name) => [name, { optional: true }]),
    ),
  }
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(content, null, 2)}\n`)
  return contents
}

/** An npm tarball whose bytes depend on the files alone, so that lock files keep their hash. */
async function packFolder(folder: string): Promise<Buffer> {
  const archive = pack()
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
  for (const file of files.sort())
    archive.entry({ name: `package/${file}`, mtime: new Date(0) }, readFileSync(join(folder, file)))
  archive.finalize()
  return gzipSync(await buffer(archive))
}
