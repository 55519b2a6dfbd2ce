/**
 * Follows docs/how-to/manage-an-apps-data.md under a real kubelet and the real container guard, with
 * PostgreSQL, OpenSSH and cast. No Docker runs: the test builds the images, and the first pod is also the old server.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { parseEther, toHex } from 'viem'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { formatNetwork } from '../../kms/network/file.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { shellWord } from '../../sdk/node/shell.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { networkOf } from '../../toolkit/sim/inspection.ts'
import { callNode } from '../kit/anvil.ts'
import { ROOT } from '../kit/child.ts'
import { runsWith } from '../kit/system-programs.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { onNode, readContainers } from './containerd.ts'
import { ADMIN_TOOLS, makeImages } from './data-images.ts'
import { claimFolder, startCloud } from './guest/cloud.ts'
import { serveGuests, WITH_GUESTS } from './guest/guests.ts'
import { runsCluster } from './namespaces.ts'
import { splice } from './network.ts'
import { REGISTRY } from './registry.ts'
import { agentRequests, denials, initdataOf } from './released.ts'

const TIMEOUT_MS = 900_000
const ROWS = 5000
const RECIPIENT = `0x${'12'.repeat(20)}`
const NODE = '10.200.0.1'
const PAGE = readFileSync(join(ROOT, 'docs/how-to/manage-an-apps-data.md'), 'utf8')
  .replace(/image: (?:[\w.-]+\/)*([\w-]+):\S+/g, `image: ${REGISTRY}/$1:latest`)
  .replace('0xRECIPIENT', RECIPIENT)
  .replace(/--rpc-url \S+/, `--rpc-url ${NODE}:8545`)
/** `inside CONTAINER COMMAND...` is the test's own way in, which a guest does not have. */
const FUNCTIONS = `node_runc() { nsenter --target $NODE_PID --mount --cgroup runc --root /run/containerd/runc/k8s.io "$@"; }
inside() {
  local filter='.[] | select(.status == "running" and .annotations["io.kubernetes.cri.container-name"] == $name).id'
  node_runc exec "$(node_runc list --format json | jq -r --arg name "$1" "$filter")" "\${@:2}"
}
docker() { local name=\${4#my-app-}; inside "\${name%-1}" "\${@:5}"; }`

function blocksOf(title: string): string[] {
  const section = PAGE.split(/^##? /m).find((one) => one.startsWith(title)) ?? ''
  return [...section.matchAll(/^```\w+\n[^`]*/gm)].map(([block]) => block.slice(3))
}
const textOf = (block = '') => block.slice(block.indexOf('\n') + 1)

const cleanup = createCleanup()
afterAll(() => cleanup.run(), TIMEOUT_MS)
let cluster: Cluster
let devnet: Devnet
let compose: Record<string, Record<string, Record<string, unknown>>> = {}
const dotenv = new Map([['DB_PASSWORD', 'the-database-password']])

const at = (name: string) => join(cluster.folder, 'my-app', name)
const edit = (name: string, from: string, to: string) =>
  writeFileSync(at(name), readFileSync(at(name), 'utf8').replace(from, to))

function merge(into: Record<string, unknown>, added: object): void {
  for (const [key, value] of Object.entries(added))
    if (into[key] === undefined) into[key] = value
    else merge(Object(into[key]), value)
}

function type(commands: string): Promise<string> {
  writeFileSync(at('compose.yaml'), stringify(compose))
  writeFileSync(at('.env'), [...dotenv].map((pair) => `${pair.join('=')}\n`).join(''))
  const cli = `eigenx-tee() { ${process.execPath} ${devnet.cliPath} "$@"; }`
  const setUp = `exec 2>&1; cd my-app; export ECLOUD_PRIVATE_KEY=${devKey(2)} NODE_PID=${cluster.pid}; ${cli}; ${FUNCTIONS}`
  return cluster.runClient(['bash', '-ec', `${setUp}\n${commands}`])
}

/** YAML goes into the Compose file, and INI into .env. @returns What the commands printed. */
async function follow(blocks: readonly string[], given = ''): Promise<string> {
  let output = ''
  for (const block of blocks)
    if (block.startsWith('sh')) output += await type(`${given}\n${textOf(block)}`)
    else if (block.startsWith('yaml')) merge(compose, parse(textOf(block)))
    else
      for (const [, name = '', value = ''] of block.matchAll(/^(\w+)=(.*)/gm))
        dotenv.set(name, value)
  return output
}

const exec = (...words: string[]) => type(`inside ${words.map(shellWord).join(' ')}`)
const sql = (query: string) => exec('db', 'psql', '-h127.0.0.1', '-Upostgres', '-Atc', query)
const readData = async () => ({
  rows: (await sql('select * from users order by id')).trimEnd().split('\n'),
  files: await exec(
    'app',
    'sh',
    '-c',
    'busybox stat -c "%n %u %a" /uploads/*; busybox md5sum /uploads/*',
  ),
})

async function readPod() {
  const [pod] = JSON.parse(await cluster.kubectl('get', 'pods', '-lapp=my-app', '-ojson')).items
  const containers = await readContainers(cluster, pod.metadata.uid)
  const denied = await denials(initdataOf(containers), agentRequests(cluster, pod, containers))
  return { containers: containers.flatMap(({ name }) => name ?? []).sort(), denied }
}

const hasTools = runsCluster && runsWith(`${ADMIN_TOOLS}/usr/sbin/sshd`) && runsWith('age')

describe.runIf(hasTools)('the page on an app’s data', { timeout: TIMEOUT_MS }, () => {
  const [dockerfile = '', ...shell] = blocksOf('Open a shell')
  const restore = blocksOf('Restore a dump')
  const load = (dump = '') => follow(restore.slice(2, 3), `dump=${dump}`)
  const dumps: string[] = []
  let data: Awaited<ReturnType<typeof readData>>

  beforeAll(async () => {
    devnet = await startDevnet({ operators: 2, ownContracts: true })
    cleanup.add(devnet.stop)
    cluster = await startCluster(WITH_GUESTS)
    cleanup.add(cluster.stop)
    await serveGuests(cluster, devnet, cleanup)
    startCloud(cluster, cleanup)
    const ports = [devnet.chain, ...devnet.operators].map(({ url }) => Number(new URL(url).port))
    for (const port of ports) await cluster.network.forward(port)
    await cluster.network.listen(NODE, 8545, (one) =>
      splice(one, connect(ports[0] ?? 0, '127.0.0.1')),
    )
    const images = await makeImages(/^ENTRYPOINT (.*\n.*)/m.exec(dockerfile)?.[1] ?? '')
    const pushed = new Map(Object.entries(images).map((one) => [one[0], cluster.push(...one)]))
    mkdirSync(at(''))
    const network = formatNetwork(await networkOf(devnet))
    writeFileSync(at('network.toml'), network.replace(/(runtime_class = ).*/, '$1"kata-remote"'))
    await follow(blocksOf('Manage'))
    await type(
      'git init -q; eigenx-tee init --compose compose.yaml --helper-access none --disclose',
    )
    edit('eigenx.release.toml', '[prepare]\n', `$&disk_server_image = "${pushed.get('node')}"\n`)
    edit('pod.yaml', '10Gi', '1Gi')
    await type('eigenx-tee deploy --env-file .env')
    await sql(`insert into users (name, password) values ('alice', 'forgotten');
      insert into users (name, password) select 'user ' || n, md5(n::text) from generate_series(2, ${ROWS}) n`)
    const upload = 'busybox head -c 3000000 /dev/urandom > "$0"; chown 1234 "$0"'
    await exec('app', 'sh', '-c', upload, '/uploads/a photo')
    data = await readData()
  }, TIMEOUT_MS)
  beforeEach(({ onTestFailed }) => onTestFailed(cluster.report))

  test('opens a shell that the policy admits, and publishes no private key', async () => {
    expect(await follow(shell)).toContain('template1')
    expect(await readPod()).toEqual({ containers: ['admin', 'app', 'db'], denied: [] })
    expect(await type('git grep --untracked -l "PRIVATE KEY" || true')).toBe('')
    const other =
      'grep -v IdentityFile admin-ssh/config > ../other; ssh -F ../other -i admin-ssh/host_key admin true'
    await expect(type(other)).rejects.toThrow('Permission denied (publickey)')
  })

  test.each(['Take a dump', 'Import an old'])('%s… writes a complete dump', async (title) => {
    const output = await follow(blocksOf(title))
    expect(output).toMatch(/ is complete$/m)
    dumps.push(/^(\S+) is complete$/m.exec(output)?.[1] ?? '')
  })

  test('restores every row and file into a new claim', async () => {
    await follow(restore.slice(0, 2))
    expect(existsSync(onNode(cluster, `${claimFolder('my-app-data-2')}.plain/data/db`))).toBe(true)
    await expect(sql('table users')).rejects.toThrow('does not exist')
    expect(await load(dumps[0])).toContain('is restored')
    expect(data.rows).toHaveLength(ROWS)
    expect(await readData()).toEqual(data)
  })

  test('loads the old server’s dump', async () => {
    await sql('delete from users')
    await exec('app', 'rm', '/uploads/a photo')
    expect(await load(dumps[1])).toContain('is restored')
    expect(await readData()).toEqual(data)
  })

  test('resets a password with a job', async () => {
    delete compose.services?.app?.entrypoint
    expect(await follow(blocksOf('Run an admin command'))).toContain('UPDATE 1')
    expect(await readPod()).toEqual({ containers: ['admin', 'app', 'db', 'reset'], denied: [] })
    expect(readFileSync(at('release/pod.yaml'), 'utf8')).not.toContain(dotenv.get('NEW_PASSWORD'))
  })

  test('removes the shell, the job and the old claim, and keeps the data', async () => {
    compose = {}
    await follow([...blocksOf('Manage'), ...blocksOf('Close the shell'), ...restore.slice(3)])
    expect(await readPod()).toEqual({ containers: ['app', 'db'], denied: [] })
    const rows = [`1|alice|${dotenv.get('NEW_PASSWORD')}`, ...data.rows.slice(1)]
    expect(await readData()).toEqual({ ...data, rows })
  })

  test('retires the app with its funds, claim and Services', async () => {
    const logs = await type(
      'kubectl logs deployment/my-app --all-containers | eigenx-tee logs --wallet',
    )
    const [wallet] = /0x[\da-f]{40}/i.exec(logs) ?? []
    await callNode(devnet.chain.url, 'anvil_setBalance', [wallet, toHex(parseEther('1'))])
    const output = await follow(blocksOf('Retire the app'))
    const balance = await callNode(devnet.chain.url, 'eth_getBalance', [RECIPIENT, 'latest'])
    expect(balance, output).toBe(toHex(parseEther('0.99')))
    expect(await cluster.kubectl('get', 'deploy,sts,svc,pvc', '-oname')).toBe(
      'service/kubernetes\n',
    )
  })
})
