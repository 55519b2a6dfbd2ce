/**
 * What npm installs: how much it is, that its types hold in strict projects, and that somebody who
 * follows the tutorial word for word gets what it promises. Commands use the Node on PATH, which may be
 * older than the one that runs this file.
 */
import { execFile } from 'node:child_process'
import {
  copyFile,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { formatEther } from 'viem'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { idOf, libsqlPackages } from '../scripts/contents.ts'
import { collectRelease, GUEST_FILE } from '../scripts/release-files.ts'
import { findFreePorts } from '../toolkit/sim/operators.ts'
import { callNode } from './kit/anvil.ts'
import { chromium, openPageAt } from './kit/browser.ts'
import { isRunning, namedProcesses } from './kit/child.ts'
import { addPackages, install, installPacked, pack, snapshotCheckout } from './kit/installed.ts'
import { IS_EXTENDED } from './kit/variants.ts'
import { openTerminal, readSteps, saveFile, type Terminal } from './kit/walkthrough.ts'
import { makeElf, STOCK_KATA, writeFiles } from './toolkit/image/kit.ts'

const run = promisify(execFile)
const ROOT = fileURLToPath(new URL('..', import.meta.url))
const MAX_SDK_BYTES = 2_000_000

let project = ''
let outside = ''
let tarball = ''
beforeAll(async () => {
  project = await mkdtemp(join(tmpdir(), 'eigenx-tee-package-'))
  outside = await mkdtemp(join(tmpdir(), 'eigenx-tee-installs-'))
  tarball = await pack(outside)
  const cli = join(ROOT, 'dist/helper/cli/main.js')
  const { stdout } = await run('node', [cli, 'sdk', 'vendor'], { cwd: project })
  await writeFile(join(project, 'package.json'), '{}')
  const flags = ['--offline', '--no-audit', '--no-fund']
  await run('npm', ['install', ...flags, stdout.trim()], { cwd: project })
}, 600_000)
afterAll(async () => {
  for (const folder of [project, outside]) await rm(folder, { recursive: true, force: true })
}, 600_000)

// An installation from git builds the package again, so only the extended tier has one.
const SOURCES = IS_EXTENDED ? ['tarball', 'git'] : ['tarball']

describe.each(SOURCES)('the package from %s', (source) => {
  let cwd = ''
  const program = (name: string, ...args: string[]) =>
    run(join(cwd, 'node_modules/.bin', name), args, { cwd })
  beforeAll(async () => {
    cwd = join(outside, source)
    const repository = join(outside, 'checkout.git')
    if (source === 'git') {
      await snapshotCheckout(repository)
      await install(cwd, `git+file://${repository}`)
    } else await installPacked(cwd, outside)
    const own = [
      `@solana/web3.js@${manifest.devDependencies['@solana/web3.js']}`,
      `node-forge@${manifest.dependencies['node-forge']}`,
    ]
    await addPackages(cwd, ...own)
  }, 900_000)

  test('has its programs', async () => {
    for (const name of Object.keys(manifest.bin))
      expect((await program(name, '--version')).stdout).toContain(manifest.version)
  })

  test('has the generated reference pages', async () => {
    const read = (name: string) =>
      readFile(join(cwd, 'node_modules/eigenx-tee/docs/reference', name), 'utf8')
    expect(await read('command-line.md')).toContain('## eigenx-tee release prepare')
    expect(await read('sdk.md')).toContain('## eigenx-tee-sdk')
  })

  test('has the helper’s OpenAPI document', async () => {
    const text = await readFile(join(cwd, 'node_modules/eigenx-tee/dist/openapi.json'), 'utf8')
    expect(JSON.parse(text).paths).toHaveProperty(['/GetMnemonic', 'post'])
  })

  test('has the same SDK package as the checkout', async () => {
    const path = (await program('eigenx-tee', 'sdk', 'vendor')).stdout.trim()
    expect(path).toBe(`./vendor/eigenx-tee-sdk-${manifest.version}.tgz`)
    const [own, built] = await Promise.all([cwd, project].map((at) => readFile(join(at, path))))
    expect(built && own?.equals(built)).toBe(true)
  })

  test('gives an app its mnemonic, and every entry works', async () => {
    await copyFile(join(ROOT, 'test/package-app.mjs'), join(cwd, 'app.mjs'))
    const { stdout } = await run('node', ['app.mjs'], { cwd })
    const { addresses, ...results } = JSON.parse(stdout)
    expect([...Object.keys(results), './package.json'].sort()).toEqual(
      Object.keys(manifest.exports).sort(),
    )
    expect(results).toEqual({
      '.': expect.stringMatching(/^([a-z]+ ){23}[a-z]+$/),
      './testing': results['.'],
      './viem': addresses.evm[0].address,
      './solana': addresses.solana[0].address,
      './browser': expect.any(Number),
      './delegation': expect.stringMatching(/^0x[0-9a-f]{40}$/),
      './pkcs12': 2,
      './peers': 'peer',
      './storage': 'stored',
      './tls': 'DNS:localhost',
      './verify': 1184,
      './kms': { error: expect.stringContaining('not valid TOML') },
      './policy': 48,
    })
  }, 300_000)

  test('installs a helper that starts at boot', async () => {
    const base = { '/usr/lib/systemd/systemd': makeElf(), '/usr/bin/node': makeElf() }
    writeFiles(join(cwd, 'rootfs'), { ...base, ...STOCK_KATA })
    await program('eigenx-tee', 'image', 'add-helper', 'rootfs')
    const { stdout } = await program('eigenx-tee', 'image', 'check', 'rootfs')
    expect(stdout).toMatch(/Helper +starts at boot/)
    const helper = join(cwd, 'rootfs/usr/local/lib/eigenx-tee/helper.mjs')
    expect((await run('node', [helper, '--version'])).stdout).toContain(manifest.version)
  })
})

test.runIf(SOURCES.includes('git'))(
  'builds in two folders give the same package, guest bundle included',
  async () => {
    const installed = (source: string) => join(outside, source, 'node_modules/eigenx-tee')
    const compared = run('diff', [
      '-rq',
      '-x',
      'node_modules',
      installed('tarball'),
      installed('git'),
    ])
    expect(await compared.catch((end) => end)).toMatchObject({ stdout: '', stderr: '' })
  },
)

test('a release has both packages, the guest bundle, the SBOM and their sums', async () => {
  const folder = join(outside, 'release')
  collectRelease(tarball, join(outside, `${SOURCES.at(-1)}/node_modules/eigenx-tee/dist`), folder)
  const { stdout } = await run('shasum', ['-a', '256', '-c', 'SHA256SUMS'], { cwd: folder })
  const packages = ['eigenx-tee', 'eigenx-tee-sdk'].map((name) => `${name}-${manifest.version}.tgz`)
  const names = [...packages, 'helper.mjs', 'sbom.cdx.json']
  expect(stdout).toBe(names.map((name) => `${name}: OK\n`).join(''))
})

test.each([
  ['eigenx-tee-sdk', 'THIRD-PARTY-NOTICES.txt'],
  ['eigenx-tee-cli', 'dist/helper/cli/THIRD-PARTY-NOTICES.txt'],
  ['eigenx-tee-helper', `dist/${GUEST_FILE}`],
])('%s has a notice for each package that the SBOM says it bundles', async (product, path) => {
  const whole = join(outside, 'tarball/node_modules/eigenx-tee')
  const folder = product === 'eigenx-tee-sdk' ? join(project, 'node_modules', product) : whole
  const notices = await readFile(join(folder, path), 'utf8')
  const { dependencies } = JSON.parse(await readFile(join(whole, 'dist/sbom.cdx.json'), 'utf8'))
  const { dependsOn } = dependencies.find(({ ref }: { ref: string }) => ref === product)
  const unbundled = libsqlPackages().map(idOf)
  expect(dependsOn).toContain(`@noble/curves@${manifest.dependencies['@noble/curves']}`)
  for (const id of dependsOn) if (!unbundled.includes(id)) expect(notices).toContain(`\n${id}, `)
})

test('the guest bundle has neither TLS nor PKCS#7 of node-forge, and is ASCII', async () => {
  const guest = await readFile(join(ROOT, 'dist', GUEST_FILE), 'utf8')
  expect(guest.match(/TLS_RSA_WITH_AES|createEnvelopedData|[^\0-\x7f]/g)).toBeNull()
})

test('the SDK installs as one package of less than 2 MB', async () => {
  const modules = join(project, 'node_modules')
  const installed = await readdir(modules, { recursive: true, withFileTypes: true })
  const files = installed.filter((entry) => entry.isFile() && !entry.name.startsWith('.package'))
  const packages = (await readdir(modules)).filter((name) => !name.startsWith('.'))
  const sizes = files.map(async (file) => (await stat(join(file.parentPath, file.name))).size)
  const bytes = (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0)
  expect(packages).toEqual(['eigenx-tee-sdk'])
  expect(bytes).toBeLessThan(MAX_SDK_BYTES)
  expect(files.filter(({ name }) => name.endsWith('.node'))).toEqual([])
})

test('the client loads with import and with require', async () => {
  const use = 'console.log(typeof createClient().getMnemonic)'
  const imported = `import { createClient } from 'eigenx-tee-sdk'; ${use}`
  const required = `const { createClient } = require('eigenx-tee-sdk'); ${use}`
  for (const code of [
    ['--input-type=module', '-e', imported],
    ['-e', required],
  ])
    expect((await run('node', code, { cwd: project })).stdout).toBe('function\n')
})

const SDK_ENTRIES = Object.entries(manifest.exports).flatMap(([entry, target]) =>
  JSON.stringify(target).includes('"./dist/sdk/') ? join('eigenx-tee-sdk', entry) : [],
)

test.each(SDK_ENTRIES)('%s bundles and loads without optional libraries', async (entry) => {
  for (const format of ['cjs', 'esm'] as const) {
    const outfile = join(project, format === 'cjs' ? 'bundled.cjs' : 'bundled.mjs')
    const contents = `import * as all from '${entry}'; console.log(Object.keys(all).length)`
    const { warnings } = await build({
      stdin: { contents, resolveDir: project },
      bundle: true,
      platform: 'node',
      format,
      outfile,
      nodePaths: entry.endsWith('/viem') ? [join(ROOT, 'node_modules')] : [],
    })
    expect(warnings).toEqual([])
    expect(Number((await run('node', [outfile])).stdout)).toBeGreaterThan(0)
  }
})

test.each([
  ['toSolanaKeypair', '@solana/web3.js'],
  ['toSolanaSigner', '@solana/kit'],
])('without its library, %s names the package', async (name, library) => {
  const use = `import { ${name} } from 'eigenx-tee-sdk/solana'; await ${name}({})`
  const ended = run('node', ['--input-type=module', '-e', use], { cwd: project })
  await expect(ended).rejects.toThrow(`npm install ${library}`)
})

test('without acme-client, ordering a certificate names the package', async () => {
  const use = `import { getAcmeAccountUrl } from 'eigenx-tee-sdk/tls'
    await getAcmeAccountUrl({ getTlsKey: async () => ({ privateKey: '' }) })`
  const ended = run('node', ['--input-type=module', '-e', use], { cwd: project })
  await expect(ended).rejects.toThrow('needs the package acme-client')
})

test('an uncaught error is printed with its hint, and without pages of code', async () => {
  const use =
    "import('eigenx-tee-sdk').then((sdk) => sdk.createClient({ endpoint: '/no/one' }).info())"
  const { stderr } = await run('node', ['-e', use], { cwd: project }).catch((end) => end)
  expect(stderr).toMatch(/^EigenxError: no helper answers at \/no\/one$[\s\S]* hint: /m)
  expect(stderr.length).toBeLessThan(2500)
})

test('types hold in strict projects: nodenext, bundler and CommonJS of node16', async () => {
  const modules = join(project, 'node_modules')
  // The whole package and the libraries that an app may bring are those of this checkout.
  await symlink(ROOT, join(modules, 'eigenx-tee'))
  await mkdir(join(modules, '@solana'))
  for (const name of ['viem', '@solana/kit', '@solana/web3.js'])
    await symlink(join(ROOT, 'node_modules', name), join(modules, name))
  const declared = await run('grep', ['-rE', 'Array<ArrayBuffer', modules]).catch((end) => end)
  expect(declared.stdout, 'TypeScript before 5.7 does not know these').toBe('')
  const sdk = JSON.parse(await readFile(join(modules, 'eigenx-tee-sdk/package.json'), 'utf8'))
  const names = [manifest, sdk].flatMap(({ name, exports }) =>
    Object.keys(exports)
      .filter((entry) => entry !== './package.json')
      .map((entry) => `${name}${entry.slice(1)}`),
  )
  expect(names).toContain('eigenx-tee-sdk/viem')
  const sourceOf = (used: readonly string[]) =>
    [
      ...used.map((name, i) => `import * as entry${i} from '${name}'`),
      "import { type Client, createClient } from 'eigenx-tee-sdk'",
      "import { createSimulator } from 'eigenx-tee/testing'",
      `export const all = [${used.map((_, i) => `entry${i}`).join(', ')}]`,
      '// As process.env gives it.',
      'export const client: Client = createClient({ endpoint: undefined })',
      "export const key: Promise<Uint8Array> = client.getKey('a').then((key) => key.privateKey)",
      'export const simulated: Promise<Client> = createSimulator().then((pod) => pod.client)',
      '// Each entry has its own copy of the types that it shares with others.',
      "import { EigenxError } from 'eigenx-tee/browser'",
      "export const error: typeof import('eigenx-tee-sdk').EigenxError = EigenxError",
      '// @ts-expect-error: the types are there, and not any.',
      'client.getNothing()',
    ].join('\n')
  const flags = '--ignoreConfig --noEmit --strict --exactOptionalPropertyTypes --target es2023'
  // The types of viem themselves are wrong for CommonJS; and its and Solana's take long to check.
  const ownAlone = names.filter((name) => !/viem|solana/.test(name))
  for (const [file, module, resolution] of [
    ['all.mts', 'nodenext', 'nodenext'],
    ['own.mts', 'esnext', 'bundler'],
    ['own.cts', 'node16', 'node16'],
  ] as const) {
    await writeFile(join(project, file), sourceOf(file === 'all.mts' ? names : ownAlone))
    const kind = ['--module', module, '--moduleResolution', resolution, file]
    const compiler = join(ROOT, 'node_modules/.bin/tsc')
    const compiled = run(compiler, [...flags.split(' '), ...kind], { cwd: project })
    expect(await compiled.catch((error: unknown) => error)).toMatchObject({ stdout: '' })
  }
}, 180_000)

describe('the tutorial', () => {
  const terminals: Terminal[] = []
  const READY = 'Ctrl-C stops everything.'
  const GREETING = /^Good (\w+) from (0x\w{40})$/gm
  let home = ''
  let app = ''
  let env: Record<string, string> = {}
  let visit = ''
  let greeting: readonly string[] = []
  const open = () => {
    const terminal = openTerminal(env)
    terminals.push(terminal)
    return terminal
  }
  let warnings = ''
  const simulator = () => terminals.find((one) => one.output().includes(READY))
  beforeAll(async () => {
    home = await mkdtemp(join(tmpdir(), 'eigenx-tee-tutorial-'))
    app = join(home, 'my-app')
    env = { HOME: home, npm_config_offline: 'true', npm_config_audit: 'false' }
    // The tarball's dependencies are installed beforehand, so that the tutorial's commands need no registry.
    warnings = await installPacked(app, outside)
  }, 600_000)
  afterAll(async () => {
    for (const terminal of terminals) terminal.interrupt()
    await Promise.all(terminals.map(({ ended }) => ended))
    for (const terminal of terminals) terminal.remove()
    await rm(home, { recursive: true, force: true })
  })

  test('the tarball installs without a warning', () => {
    // A registry may add that prom-client is deprecated: docs/maintaining.md says why the package stays.
    expect(warnings.replace(/^npm warn deprecated prom-client@.*\n/m, '')).toBe('')
  })

  test('each block of the tutorial runs and prints the documented output', async () => {
    const [port = 0] = await findFreePorts(1)
    const page = await readFile(join(ROOT, 'docs/tutorial.md'), 'utf8')
    const steps = readSteps(page.replaceAll('8443', String(port)))
    // The first block installs the tool globally. The copy in the app's folder stands in for it.
    expect(steps.shift()?.text).toMatch(/^npm ci\nnpm install --global /)
    expect(page).not.toContain('```yaml')
    const terminal = open()
    await terminal.run(`export PATH=${app}/node_modules/.bin:$PATH`)
    for (const [index, step] of steps.slice(0, -1).entries()) {
      if (step.kind === 'file') saveFile(app, step)
      if (step.kind !== 'type') continue
      const next = steps[index + 1]
      await terminal.run(step.text, next?.kind === 'read' ? next.text : undefined)
      if (step.text.includes('sim -- node')) await terminal.run('true')
    }
    // The last block leaves the simulator's shell.
    await terminal.run(steps.at(-1)?.text ?? '')
    const greetings = [...terminal.output().matchAll(GREETING)]
    expect(greetings.map(([, time]) => time)).toEqual(['morning', 'morning', 'evening', 'morning'])
    expect(greetings[1]?.[2]).toBe(greetings[2]?.[2])
    expect(terminal.output()).not.toMatch(/^warn /m)
    expect(terminal.output()).toMatch(/Verified.*All \d checks passed/s)
    expect(terminal.output()).not.toMatch(/\bCDH\b|app-only|require-guard/)
    expect(terminal.output()).not.toContain('--allow-stale')
    greeting = greetings[0] ?? []
    visit = `https://localhost:${port}`
  }, 600_000)

  test('sim commands kill and start operators, fund an account and read data, and report the result', async () => {
    const terminal = open()
    const sim = `cd ${app}; npx eigenx-tee sim`
    // The changed secret makes release 1 of the simulator's own app.
    await terminal.run(`sed -i.old 's/Good morning/Good evening/' ${app}/.env`)
    await open().run(sim, READY)
    await terminal.run(`${sim} kill-operator`, 'Operator 3 is gone')
    await terminal.run(`${sim} read-data || true`, 'start operator 3 again first')
    await terminal.run(`${sim} start-operator`, 'Operator 3 serves again.')
    await terminal.run(`${sim} fund 0x${'ab'.repeat(20)}`, `0x${'ab'.repeat(20)} has 100 ether.`)
    await terminal.run(`${sim} read-data 2`, 'A wrong part came from operator 2.')
    await terminal.run(`${sim} kill-operator 9 || true`, 'no operator 9 runs')
    expect(await terminal.run(`${sim} || true`)).toMatch(/a simulator runs in .+ already/)
  }, 240_000)

  test.skipIf(chromium === undefined)(
    'the simulator’s page restarts the pod, funds it, kills operators, and says why a pod has no key',
    async () => {
      const url = /http:\S+#\S+/.exec(simulator()?.output() ?? '')?.[0] ?? ''
      const page = await openPageAt(url)
      await page.waitFor(/Your pod has its key .* GREETING_SECRET .* Release 1 /)
      await page.waitFor(/Verification report, as your users see the app/)
      await page.visit(new URL('report', url).href)
      await page.waitFor(/Needs review .* review History .* --accept \w{64} .* Release 1 current/)
      await page.visit(url)
      await page.press('Restart the pod')
      await page.waitFor(/Restart the pod The pod has its key, from operator/)
      await page.press('Fund')
      await page.waitFor(/Fund 0x\S+ 0x\w{40} has 100 ether\. .* 100 ETH/)
      for (const number of [1, 2]) {
        await page.press('Kill')
        await page.waitFor(new RegExp(`Operator ${number} is gone`))
      }
      await page.press('Restart the pod')
      const stopped = /Your pod has no key .* Operator 1 stopped \S+ cannot be reached Start/
      expect(await page.waitFor(stopped)).not.toContain('Your pod has its key')
      await page.close()
    },
    120_000,
  )

  test('the simulator stops on Ctrl-C, and resumes its state at the next start', async () => {
    const before = simulator()
    const chain = /chain +(\S+),/.exec(before?.output() ?? '')?.[1] ?? ''
    const balance = '0x22b1c8c1227a00000'
    await callNode(chain, 'anvil_setBalance', [greeting[2], balance])
    before?.interrupt()
    await before?.ended
    const pids = namedProcesses(before?.output() ?? '')
    expect(pids.length).toBeGreaterThan(3)
    expect(pids.filter(isRunning)).toEqual([])
    // Meanwhile another program took the port of an operator.
    const port = Number(/operator 1 .*:(\d+),/.exec(before?.output() ?? '')?.[1])
    const other = createServer().listen(port, '127.0.0.1')
    const said = await open().run(`cd ${app}; npx eigenx-tee sim`, READY)
    expect(said).toContain(`${greeting[2]} has ${formatEther(BigInt(String(balance)))} ether.`)
    const ran = await open().run(`cd ${app}; npx eigenx-tee sim run -- node app.mjs`)
    expect(ran).toContain(`Good evening from ${greeting[2]}`)
    other.close()
  }, 120_000)

  test('lets a user verify the wallet, and notice a new image', async () => {
    const terminal = open()
    const trust = '--network .eigenx-sim/network.toml --snp-roots .eigenx-sim/snp-roots.json'
    const inspect = `npx eigenx-tee inspect ${visit} ${trust}`
    await open().run(`cd ${app}; . .eigenx-sim/env; node server.mjs`, 'Listening')
    await terminal.run(`cd ${app}; ${inspect} --wallet ${greeting[2]} --json > seen.json`)
    const seen = JSON.parse(await readFile(join(app, 'seen.json'), 'utf8'))
    expect(seen.rows.at(-1)).toMatchObject({ name: 'Wallet', result: 'passed' })
    await terminal.run(
      "sed -i.old 's/my-app:1.0.*/next-app:2.0/' pod.yaml; npx eigenx-tee sim upgrade",
    )
    const since = `npx eigenx-tee inspect ${seen.app} ${trust} --since seen.json || echo "exit $?"`
    const said = await terminal.run(since, 'exit 1')
    expect(said).toMatch(/- image \S+\/my-app@.*\n.*\+ image \S+\/next-app@/)
  }, 120_000)
})
