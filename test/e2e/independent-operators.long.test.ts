/**
 * Follows "Start with independent operators" and "Rehearse on one machine" on an empty chain, with the
 * timelock of the production guide. The operators' accounts are offline.
 * test/cluster/production.long.test.ts hands over a seat.
 */
import { createHash } from 'node:crypto'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateIdentity, identityToRecipient } from 'age-encryption'
import { afterAll, expect, test } from 'vitest'
import { parseEigenxToml } from '../../helper/config/eigenx-toml.ts'
import { createQuorumViewer } from '../../helper/quorum/read-chain.ts'
import { locateCli } from '../../scripts/checkout/programs.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { findFreePorts, isFree } from '../../toolkit/sim/operators.ts'
import { callNode, startAnvil } from '../kit/anvil.ts'
import { isRunning, ROOT } from '../kit/child.ts'
import { openTerminal, readSteps, type Terminal } from '../kit/walkthrough.ts'
import { writeFiles } from '../toolkit/image/kit.ts'

const read = (page: string) => readFileSync(join(ROOT, 'docs/how-to', page), 'utf8')
const PAGE = read('independent-operators.md').replace(/## Hand over[\s\S]*?(?=\n## )/, '')
const RELEASE = read('production.md')
  .replace(/^[\s\S]*?\n## 5\./, '')
  .replaceAll('~/.config/eigenx-tee/', '')
const CHAIN_ID = 4242
const METRICS_OFFSET = 1464

type Seat = { folder: string; terminal: Terminal; url: string; address: string }

const cleanup = createCleanup()
afterAll(() => cleanup.run())

test('an empty chain gets four operators with a key, a published and upgraded app, and a rehearsed pod', async () => {
  const home = mkdtempSync(join(tmpdir(), 'production-'))
  cleanup.add(async () => rmSync(home, { recursive: true }))
  const chain = await startAnvil({ blockTime: 0.5, folder: join(home, 'states') })
  cleanup.add(chain.stop)
  await callNode(chain.url, 'anvil_setChainId', [CHAIN_ID])
  const registry = await startRegistry()
  const path = await install(home)
  const steps = readSteps(PAGE + RELEASE).map((step) => ({
    ...step,
    text: step.text.replace('registry.example.com', registry.host),
  }))
  const typed = steps.filter(({ kind }) => kind === 'type')
  const unused = new Set(typed)
  const open = (folder: string): Terminal => {
    const terminal = openTerminal({
      PATH: path,
      HOME: home,
      XDG_CONFIG_HOME: join(home, '.config'),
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
  const inputs = typed.find(({ text }) => text.includes('> owner.key'))
  await main.run(inputs?.text.replace('http://127.0.0.1:8545', chain.url) ?? '')
  if (inputs !== undefined) unused.delete(inputs)
  const rehearsal = /^`(--set .*)`$/m.exec(PAGE)?.[1]
  await follow(main, 'network create', (text) => `${text} ${rehearsal}`)

  const blockWith = (text: string): string => {
    const step = typed.find((one) => one.text.includes(text)) ?? expect.fail(`no ${text}`)
    unused.delete(step)
    return step.text
  }
  const identity = await generateIdentity()
  writeFileSync(join(home, 'identity.txt'), identity, { mode: 0o600 })
  const recipient = await identityToRecipient(identity)
  const setUp = async (port: number): Promise<Seat> => {
    const folder = join(home, String(port))
    mkdirSync(folder)
    copyFileSync(join(home, 'network.toml'), join(folder, 'network.toml'))
    const url = `http://127.0.0.1:${port}`
    const terminal = open(folder)
    const said = await follow(terminal, 'kms init', (text) =>
      text.replace('https://kms.example', `${url} --backup-to ${recipient}`),
    )
    return { folder, terminal, url, address: /The operator is (0x\w{40})/.exec(said)?.[1] ?? '' }
  }
  const applyList = (seats: readonly Seat[]) =>
    Promise.all(
      seats.map(({ folder }) => {
        copyFileSync(join(home, 'network.toml'), join(folder, 'network.toml'))
        return follow(open(folder), 'kms apply')
      }),
    )
  const admit = async (seats: readonly Seat[]): Promise<void> => {
    const fill = (text: string) => text.replace('0x…', seats.map((one) => one.address).join(' '))
    await follow(main, 'network allow', fill)
    for (const { terminal, address } of seats) {
      const [, signer = ''] =
        /signing key (0x\w{40})/.exec(await follow(terminal, 'kms register')) ?? []
      expect(signer).not.toBe(address.toLowerCase())
      await terminal.run(blockWith('anvil_setBalance').replace('0x…', signer))
    }
    await follow(main, 'network members', fill)
  }
  const doctor = /`(eigenx-tee kms doctor .*?)`/.exec(PAGE)?.[1] ?? ''
  const start = async (seat: Seat): Promise<void> => {
    seat.terminal = open(seat.folder)
    await follow(seat.terminal, 'kms serve')
  }
  const expectShare = async ({ folder }: Seat): Promise<void> =>
    expect(await open(folder).run(doctor)).toMatch(
      /yes +its running process holds that share\nyes +the attestation policy admits/,
    )
  const kms = ({ folder }: Seat, command: string) =>
    open(folder).run(`eigenx-tee kms ${command} --config operator/operator.toml`)

  const [fifthPort = 0, ...ports] = await planPorts()
  const operators = await Promise.all(ports.map(setUp))
  const first = operators[0] ?? expect.unreachable()
  await expect(kms(first, 'serve --register'), 'not yet allowed').rejects.toThrow(
    /listening.*operator stopped/s,
  )
  await admit(operators)
  for (const said of await applyList(operators)) expect(said).toContain('no list -> 3 of 4')
  await Promise.all(operators.map(start))
  for (const seat of operators) await expectShare(seat)

  // A copy of the operator's disk cannot move the URL.
  await expect(
    open(
      first.folder,
    ).run(`sed 's|${first.url}|&/moved|' operator/operator.toml > operator/copy.toml
eigenx-tee kms register --config operator/copy.toml --force`),
  ).rejects.toThrow(/InvalidCaller.*--key-file/s)

  first.terminal.interrupt()
  await first.terminal.ended
  await expect.poll(first.terminal.output, { timeout: 30_000 }).toContain('operator stopped')
  await open(first.folder).run('rm operator/operator.db*')
  await kms(
    first,
    'restore --from operator/backups --identity-file ../identity.txt --require-verified',
  )
  await start(first)
  await expectShare(first)

  await follow(main, 'network update')
  // The production guide keeps the app's owner key where the commands look for it.
  await main.run('install -D -m 600 owner.key ~/.config/eigenx-tee/owner.key')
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
  expect(
    JSON.parse(readFileSync(join(home, 'release/release.json'), 'utf8')).publicEnv,
  ).toMatchObject({
    EIGENX_TEE_MEASUREMENTS: '1'.padStart(96, '0'),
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

  // One reshare admits a fifth operator, and another lets it leave.
  const fifth = await setUp(fifthPort)
  await admit([fifth])
  await start(fifth)
  await applyList([fifth, ...operators])
  await expectShare(fifth)
  await main.run(`eigenx-tee network members --remove ${fifth.address}`)
  await applyList([fifth, ...operators])
  expect(await kms(fifth, 'leave --require-reshare')).toContain('is active without this operator')
  expect(await kms(fifth, 'deregister --key-file account.key')).toContain('Deregistered')
  fifth.terminal.interrupt()

  registry.push()
  const upgrading = open(home)
  await upgrading.run(
    typed.find(({ text }) => text.includes('release prepare'))?.text.replace(/^.*\n/, '') ?? '',
    'The release is pending. It is timelocked until …',
  )
  expect(await upgrading.ended).toBe(1)
  await callNode(chain.url, 'evm_increaseTime', [48 * 3600])
  await callNode(chain.url, 'evm_mine')
  expect(await open(home).run('eigenx-tee release publish release/ --key-file owner.key')).toMatch(
    /sent {2}release confirmed[\s\S]*Release 1 .* is in effect.\n4 of 4 operators are ready/,
  )
  for (const { terminal } of operators) terminal.interrupt()
  await follow(open(home), 'release rehearse')
  expect([...unused]).toEqual([])
}, 900_000)

/** In place of `npm install --global`, which test/package.long.test.ts runs. @returns PATH */
async function install(home: string): Promise<string> {
  const cli = await locateCli()
  writeFiles(home, { '/bin/eigenx-tee': `#!/bin/sh\nexec ${process.execPath} ${cli} "$@"\n` })
  return `${home}/bin:/usr/bin:/bin`
}

/** Five ports, each with the metrics port that `kms init` derives from it. */
async function planPorts(): Promise<number[]> {
  const ports = await findFreePorts(5)
  const metrics = ports.map((port) => port + METRICS_OFFSET)
  const free = await Promise.all(metrics.map(isFree))
  return free.includes(false) || metrics.some((port) => ports.includes(port)) ? planPorts() : ports
}

/** Serves one image without layers under every name. */
async function startRegistry(): Promise<{ host: string; push: () => void }> {
  const blobs = new Map<string, string>()
  const keep = (content: object): { digest: string; size: number } => {
    const text = JSON.stringify(content)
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
  const server = createServer(({ url = '' }, response) => {
    response.setHeader('content-type', mediaType)
    response.end(blobs.get(/sha256:\w+$/.exec(url)?.[0] ?? latest))
  })
  const [port = 0] = await findFreePorts(1)
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  cleanup.add(async () => void server.close())
  return { host: `127.0.0.1:${port}`, push }
}
