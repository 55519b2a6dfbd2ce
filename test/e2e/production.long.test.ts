/**
 * Follows docs/how-to/production.md on an empty chain. Its placeholders are filled in, and what the
 * untested blocks would leave behind is made up: Kata's configuration and kernel.
 * The firmware is made up too, unless `.ci/install-firmware` has run.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { bundleCli, bundleGuest } from '../../scripts/bundle.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { HELPER_PROGRAM } from '../../toolkit/image/helper-units.ts'
import { createCleanup } from '../../toolkit/sim/cleanup.ts'
import { findFreePorts, isFree } from '../../toolkit/sim/operators.ts'
import { FIRMWARE, hasFirmware } from '../boot/measured-boot.ts'
import { makeFirmware, makeKernel } from '../certs/launch/kit.ts'
import { callNode, startAnvil } from '../kit/anvil.ts'
import { isRunning, ROOT } from '../kit/child.ts'
import { openTerminal, readSteps, saveFile, type Terminal } from '../kit/walkthrough.ts'
import { COCO, cmdlineOf, KATA_CONFIG } from '../toolkit/image/extension-kit.ts'
import { makeElf, writeFiles } from '../toolkit/image/kit.ts'

const PAGE = readFileSync(join(ROOT, 'docs/how-to/production.md'), 'utf8')
const CHAIN_ID = 4242
const METRICS_OFFSET = 1464

const cleanup = createCleanup()
afterAll(() => cleanup.run())

test('the page has at most 14 distinct commands and one file, and marks what is not run', () => {
  const [steps = ''] = PAGE.split('## Rehearse')
  const blocks = [...steps.matchAll(/([\s\S]*?)```(\w*)\n([\s\S]*?)```/g)]
  const commands = blocks
    .filter(([, , language]) => language === 'sh' || language === 'bash')
    .flatMap(([, , , text = '']) =>
      text
        .replace(/"\[[^"]*"|\\\n|\n +/g, ' ')
        .trim()
        .split('\n'),
    )
    .map((line) => line.replace(/^(\w+=(?!\$\()\S+ +)+/, ''))
    .filter((line) => !line.startsWith('export '))
    .map((line) => /^\S+( [a-z][a-z-]*){0,2}/.exec(line)?.[0])
  expect(new Set(commands).size).toBe(14)
  expect(
    blocks.filter(([, , language]) => language === 'yaml' || language === 'toml'),
  ).toHaveLength(1)
  for (const [, before, language] of blocks)
    if (language === 'bash') expect(before).toContain('(**untested**)')
})

test('an empty chain gets four operators with a key, a published and upgraded app, and a rehearsed pod', async () => {
  const home = mkdtempSync(join(tmpdir(), 'production-'))
  cleanup.add(async () => rmSync(home, { recursive: true }))
  const chain = await startAnvil({ blockTime: 0.5, folder: join(home, 'states') })
  cleanup.add(chain.stop)
  await callNode(chain.url, 'anvil_setChainId', [CHAIN_ID])
  writeFiles(join(home, 'coco'), COCO)
  const registry = await startRegistry(execFileSync('tar', ['-czC', join(home, 'coco'), '.']))
  const path = await install(home)
  writeFiles(join(home, 'opt'), {
    '/node/bin/node': makeElf(),
    [/CONFIG=\/opt(\S+)/.exec(PAGE)?.[1] ?? '']: KATA_CONFIG,
    '/eigenx/dmsetup': makeElf(),
    '/eigenx/eigenx-snp.fd': hasFirmware() ? readFileSync(FIRMWARE) : makeFirmware(),
    '/kata/share/kata-containers/vmlinuz.container': makeKernel(),
  })

  const steps = readSteps(PAGE).map((step) => ({
    ...step,
    text: step.text
      .replaceAll('/opt/', `${home}/opt/`)
      .replace('ghcr.io', registry.host)
      .replace('registry.example.com', registry.host),
  }))
  const typed = steps.filter(({ kind }) => kind === 'type')
  const unused = new Set(typed.slice(1))
  expect(typed[0]?.text).toMatch(/^npm install --global .*\nexport EIGENX_RPC_URLS=.*\n$/)
  const open = (folder: string): Terminal => {
    const terminal = openTerminal({
      PATH: path,
      HOME: home,
      EIGENX_RPC_URLS: chain.url,
    })
    cleanup.add(async () => {
      if (isRunning(terminal.pid)) terminal.type('exit\n')
      terminal.interrupt()
      await terminal.ended
      terminal.remove()
    })
    terminal.type(`cd ${folder}\n`)
    return terminal
  }
  /** Types the last block that starts so, and waits for the output that the page shows after it. */
  const follow = (terminal: Terminal, start: string, fill = (text: string): string => text) => {
    const step = typed.findLast(({ text }) =>
      text.replace(/^export .*\n/, '').startsWith(`eigenx-tee ${start}`),
    )
    if (step === undefined) throw new Error(`the page has no ${start}`)
    unused.delete(step)
    const next = steps[steps.indexOf(step) + 1]
    return terminal.run(fill(step.text.trim()), next?.kind === 'read' ? next.text : undefined)
  }

  const main = open(home)
  for (const step of steps) if (step.name === 'pod.yaml') saveFile(home, step)
  await follow(main, 'image', (text) => (hasFirmware() ? text : text.replace(/--firmware \S+/, '')))
  const cmdline = cmdlineOf(readFileSync(join(home, 'guest/50-eigenx.toml'), 'utf8'))
  await follow(main, 'measure', (text) => `CMDLINE='${cmdline}'\n${text}`)
  const measured = readFileSync(join(home, 'guest.txt'), 'utf8')
  expect(/^hardened_boot = true/m.test(measured)).toBe(hasFirmware())
  const inputs = typed.find(({ text }) => text.includes('> owner.key'))
  await main.run(inputs?.text.replace('http://127.0.0.1:8545', chain.url) ?? '')
  if (inputs !== undefined) unused.delete(inputs)
  const rehearsal = /^`(--set .*)`$/m.exec(PAGE)?.[1]
  await follow(main, 'network create', (text) => `${text} ${rehearsal}`)

  const operators = await Promise.all(
    (await planPorts()).map(async (port) => {
      const folder = join(home, String(port))
      mkdirSync(folder)
      copyFileSync(join(home, 'network.toml'), join(folder, 'network.toml'))
      const url = `http://127.0.0.1:${port}`
      const terminal = open(folder)
      const said = await follow(terminal, 'kms init', (text) =>
        text.replace('https://kms.example', url),
      )
      return { folder, terminal, url, address: /The operator is (0x\w{40})/.exec(said)?.[1] }
    }),
  )
  const early = open(operators[0]?.folder ?? '')
  await follow(early, 'kms serve').catch(() => undefined)
  expect(await early.ended, 'an operator that is not yet allowed cannot register').not.toBe(0)
  expect(early.output()).toMatch(/listening.*operator stopped/s)
  const addresses = operators.map(({ address }) => address).join(' ')
  await follow(main, 'network allow', (text) => text.replace('0x…', addresses))
  await Promise.all(operators.map(({ terminal }) => follow(terminal, 'kms serve')))
  const doctor = /`(eigenx-tee kms doctor .*?)`/.exec(PAGE)?.[1] ?? ''
  for (const report of await Promise.all(operators.map(({ folder }) => open(folder).run(doctor))))
    expect(report).toMatch(
      /yes +its running process holds that share\nyes +the attestation policy admits/,
    )

  await follow(main, 'network update')
  await follow(main, 'init')
  await follow(main, 'release publish')
  const config = parseEigenxToml(readFileSync(join(home, 'eigenx.toml'), 'utf8'))
  expect(config.chain).toMatchObject({ chainId: CHAIN_ID, rpcUrls: [] })
  // As the pod's helper finds the operators.
  const view = await createQuorumViewer(config)()
  expect(view.threshold).toBe(3)
  expect(view.operators.map(({ url }) => url).sort()).toEqual(
    operators.map(({ url }) => url).sort(),
  )
  expect(readFileSync(join(home, 'network.toml'), 'utf8')).toContain(
    bytesToHex(view.masterPublicKey),
  )
  const [measurement] = /[0-9a-f]{96}/.exec(readFileSync(join(home, 'guest.txt'), 'utf8')) ?? []
  expect(
    JSON.parse(readFileSync(join(home, 'release/release.json'), 'utf8')).publicEnv,
  ).toMatchObject({
    EIGENX_TEE_MEASUREMENTS: `${measurement},${'1'.padStart(96, '0')}`,
    EIGENX_TEE_MIN_BINDING: 'launch',
    EIGENX_TEE_REFUSE_MARKS: 'unhardened-boot',
  })

  // A member can describe the network too, and who joins later starts no DKG.
  await open(
    home,
  ).run(`eigenx-tee network export --config ${operators[0]?.folder}/operator/operator.toml --out exported.toml
eigenx-tee kms init late --network exported.toml`)
  expect(readFileSync(join(home, 'exported.toml'), 'utf8')).toContain(
    bytesToHex(view.masterPublicKey),
  )
  expect(readFileSync(join(home, 'late/operator.toml'), 'utf8')).toContain('genesis = false')

  registry.push()
  const upgrading = open(home)
  await follow(upgrading, 'release prepare')
  expect(await upgrading.ended).toBe(1)
  await callNode(chain.url, 'evm_increaseTime', [48 * 3600])
  await callNode(chain.url, 'evm_mine')
  expect(await open(home).run('eigenx-tee release publish release/ --key-file app.key')).toMatch(
    /sent {2}release confirmed[\s\S]*Pods of release 1 .* get their key/,
  )
  for (const { terminal } of operators) terminal.interrupt()
  await follow(open(home), 'release rehearse')
  expect([...unused]).toEqual([])
}, 600_000)

/** In place of `npm install --global`, which test/package.long.test.ts runs. @returns PATH */
async function install(home: string): Promise<string> {
  symlinkSync(join(ROOT, 'node_modules'), join(home, 'node_modules'))
  await bundleCli(join(home, 'package/helper/cli'))
  await bundleGuest(join(home, 'package/helper/deploy/rootfs', HELPER_PROGRAM))
  writeFileSync(join(home, 'package/package.json'), '{"type":"module"}')
  const cli = join(home, 'package/helper/cli/main.js')
  writeFiles(home, { '/bin/eigenx-tee': `#!/bin/sh\nexec ${process.execPath} ${cli} "$@"\n` })
  return `${home}/bin:/usr/bin:/bin`
}

/** Four ports, each with the metrics port that `kms init` derives from it. */
async function planPorts(): Promise<number[]> {
  const ports = await findFreePorts(4)
  const metrics = ports.map((port) => port + METRICS_OFFSET)
  const free = await Promise.all(metrics.map(isFree))
  return free.includes(false) || metrics.some((port) => ports.includes(port)) ? planPorts() : ports
}

/** Serves the guest components, and under every other name one image without layers. */
async function startRegistry(coco: Buffer): Promise<{ host: string; push: () => void }> {
  const blobs = new Map<string, string | Buffer>()
  const keep = (content: object): { digest: string; size: number } => {
    const text = Buffer.isBuffer(content) ? content : JSON.stringify(content)
    const digest = `sha256:${createHash('sha256').update(text).digest('hex')}`
    blobs.set(digest, text)
    return { digest, size: text.length }
  }
  const mediaType = 'application/vnd.oci.image.manifest.v1+json'
  let latest = ''
  const push = (): void => {
    const config = keep({
      os: 'linux',
      architecture: 'amd64',
      config: { Entrypoint: [`/wallet-${blobs.size}`] },
    })
    latest = keep({
      schemaVersion: 2,
      mediaType,
      config: { mediaType: 'application/vnd.oci.image.config.v1+json', ...config },
      layers: [],
    }).digest
  }
  push()
  const components = keep({ schemaVersion: 2, mediaType, config: keep({}), layers: [keep(coco)] })
  const server = createServer(({ url = '' }, response) => {
    response.setHeader('content-type', mediaType)
    const tagged = url.includes('/coco-extension/') ? components.digest : latest
    response.end(blobs.get(/sha256:\w+$/.exec(url)?.[0] ?? tagged))
  })
  const [port = 0] = await findFreePorts(1)
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  cleanup.add(async () => void server.close())
  return { host: `127.0.0.1:${port}`, push }
}
