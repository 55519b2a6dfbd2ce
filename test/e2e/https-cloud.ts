/**
 * Follows the steps of docs/how-to/https.md, and prints what happened as JSON. Pebble, Chromium, the
 * operators, the helper and the sidecar are real. The cluster and its load balancer are stand-ins.
 * It needs ports 53, 80 and 443, so `https-cloud.long.test.ts` runs it in namespaces of its own.
 * Arguments: an empty folder, and the path of a screenshot.
 * @module
 */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseAllDocuments } from 'yaml'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { createCleanup } from '../../sdk/node/cleanup.ts'
import { NODE_FLAGS } from '../../toolkit/release/prepare/https-objects.ts'
import type { PublishedApp } from '../../toolkit/sim/app.ts'
import { startDevnet } from '../../toolkit/sim/devnet.ts'
import { startProgram } from '../../toolkit/sim/program.ts'
import { containerEndpoint } from '../../toolkit/sim/run.ts'
import { openPageAt } from '../kit/browser.ts'
import { ROOT } from '../kit/child.ts'
import { run } from '../kit/installed.ts'
import { startLoadBalancer } from '../kit/load-balancer.ts'
import { startPebble } from '../kit/pebble.ts'
import { createProject } from '../toolkit/release/rollout/stand-in.ts'

const DOMAIN = 'app.example.com'
const BALANCER = '127.0.0.80'
const COMPOSE = 'services:\n  app: { image: "simulator.invalid/app:1", ports: ["80:3000"] }\n'
const [folder = '', screenshot = ''] = process.argv.slice(2)
const cleanup = createCleanup()

const guide = readFileSync(join(ROOT, 'docs/how-to/https.md'), 'utf8')
const fromGuide = (start: string): string =>
  new RegExp(`^ *eigenx-tee (${start}.*)`, 'm').exec(guide)?.[1] ?? `no ${start} in the guide`

/** As nginx does for a folder, the app redirects to `http:`. Its cookie lacks `Secure`. */
async function startApp(): Promise<void> {
  const app = createServer(({ url, headers }, response) => {
    const location = `http://${headers.host}/docs/`
    if (url === '/docs') return response.writeHead(301, { location }).end()
    response.writeHead(200, { 'content-type': 'text/html', 'set-cookie': 'session=example' })
    return response.end(`<h1>The page ${url}</h1><p>Cookie: ${headers.cookie ?? 'none'}</p>
<p id="address"></p><script>address.textContent = 'Address: ' + location</script>`)
  })
  await once(app.listen(3000, '127.0.0.1'), 'listening')
}

/** What the cluster does with the applied manifest. */
async function startPod() {
  const objects = parseAllDocuments(project.read('cluster/applied.yaml')).map((one) => one.toJS())
  const find = (kind: string) => objects.find((one) => one.kind === kind)
  project.reportDiskServer(find('StatefulSet').metadata.name)
  project.reportPod(new Date(), new Date(0))
  await project.bootGuest()
  const initdata = parseInitdata(Buffer.from(project.read('app/release/initdata.toml')))
  const pod = await devnet.machine.boot({ initdata })
  cleanup.add(pod.stop)
  const { env } = find('Deployment').spec.template.spec.containers.at(-1)
  writeFileSync(join(folder, 'sidecar.cjs'), find('ConfigMap').binaryData['sidecar.cjs'], 'base64')
  mkdirSync(join(folder, 'volume'))
  const sidecar = startProgram({
    ...{ name: 'sidecar', command: process.execPath, cwd: folder },
    args: [...NODE_FLAGS, 'sidecar.cjs', 'volume'],
    env: {
      ...Object.fromEntries(env.map(({ name, value }: Record<string, string>) => [name, value])),
      EIGENX_SIMULATOR_ENDPOINT: containerEndpoint(pod, 'https'),
      NODE_EXTRA_CA_CERTS: 'ca.pem',
    },
  })
  cleanup.add(sidecar.kill)
  await startApp()
  const service = find('Service')
  const seen = await startLoadBalancer(service, BALANCER, cleanup)
  const status = { loadBalancer: { ingress: [{ ip: BALANCER }] } }
  project.write('cluster/service', JSON.stringify({ ...service, status }))
  const until = (text: string) => sidecar.waitFor((line) => line.includes(text) || undefined, 180e3)
  return { seen, until }
}

async function inspect(): Promise<string> {
  const [, app = ''] = /app_id = "(\w+)"/.exec(project.read('app/eigenx.toml')) ?? []
  const operator = readFileSync(`${devnet.operators[0]?.folder}/operator.toml`, 'utf8')
  const [, roots = ''] = /^snp_roots_file = "(.+)"/m.exec(operator) ?? []
  const env = [`EIGENX_RPC_URLS=${devnet.chain.url}`, `NODE_EXTRA_CA_CERTS=${folder}/root.pem`]
  const words = fromGuide(`inspect https://${DOMAIN}`).replace('0x…', app).split(' ')
  const args = [...env, process.execPath, '--', devnet.cliPath, ...words, '--snp-roots', roots]
  const { stdout, stderr } = await run('env', args, project.at('app')).catch((error) => error)
  return stdout + stderr
}

/** @returns For each visit, the page's text and the requests of Chromium that the host could read. */
async function browse(seen: Map<number, string>) {
  const root = new X509Certificate(readFileSync(join(folder, 'root.pem')))
  mkdirSync('/etc/chromium/policies/managed', { recursive: true })
  const policy = { CACertificates: [root.raw.toString('base64')], HttpsUpgradesEnabled: false }
  writeFileSync('/etc/chromium/policies/managed/test.json', JSON.stringify(policy))
  const page = await openPageAt('about:blank')
  cleanup.add(page.close)
  async function visit(path: string, scheme: string) {
    seen.clear()
    await page.visit(`${scheme}://${DOMAIN}${path}`)
    const text = await page.waitFor(new RegExp(`The page ${path}.*Address`))
    return { text: text.trim(), plain: seen.get(80)?.match(/^GET \S+/gm) ?? [] }
  }
  const visits = [
    await visit('/first', 'http'),
    await visit('/docs', 'https'),
    await visit('/later', 'http'),
  ]
  writeFileSync(screenshot, await page.photograph(640, 240))
  return visits
}

const ca = await startPebble(folder, { dns: 53, http: 80 }, cleanup)
const publish = async () => ({}) as PublishedApp
const devnet = await startDevnet({ operators: 2, ownContracts: true, publish })
cleanup.add(devnet.stop)
const project = await createProject(devnet)
try {
  project.write('app/compose.yaml', COMPOSE)
  const init = await project.run(fromGuide('init'))
  if (init.code !== 0) throw new Error(init.err)
  const settings = `acme_directory = "${ca.directoryUrl}"
https_image = "simulator.invalid/node@sha256:${'51'.repeat(32)}"\n`
  project.write('app/eigenx.release.toml', project.read('app/eigenx.release.toml') + settings)
  project.write('cluster/service', '{ "status": { "loadBalancer": {} } }')
  const deploying = project.run(`${fromGuide('deploy')} --context chosen`)
  while (!existsSync(project.at('cluster/applied.yaml'))) {
    const ended = await Promise.race([deploying, sleep(200)])
    if (ended) throw new Error(ended.err)
  }
  const { seen, until } = await startPod()
  const deploy = await deploying

  await until('has no DNS record yet')
  const orders = [ca.countOrders()]
  const [, address = deploy.err] = / A (\S+)/.exec(deploy.out + deploy.err) ?? []
  await ca.addRecord(DOMAIN, address)
  await until('Listening')
  const [report, visits] = [await inspect(), await browse(seen)]
  orders.push(ca.countOrders())
  process.stdout.write(JSON.stringify({ init, deploy, orders, report, visits }))
} finally {
  await cleanup.run()
}
process.exit()
