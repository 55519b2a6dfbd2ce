// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
/** A release with secrets inside its texts, and the operators, guest and `inspect` of 0.7.0, built from git history. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { locateGuestBundle } from '../../scripts/checkout/programs.ts'
import { createClient } from '../../sdk/index.ts'
import type { Report } from '../../toolkit/inspect/report.ts'
import type { PublishedApp } from '../../toolkit/sim/app.ts'
import { type Devnet, startDevnet } from '../../toolkit/sim/devnet.ts'
import { containerEnvironment } from '../../toolkit/sim/run.ts'
import { specOf, startMarkedGuest } from '../helper/containers/marked-kit.ts'
import { run } from '../kit/installed.ts'
import { checkOutRelease } from '../kit/release-source.ts'
import { container, podYaml } from '../policy/prepare/kit.ts'
import { createProject } from '../toolkit/release/rollout/stand-in.ts'

const TIMEOUT_MS = 900_000
const URL = 'postgres://app:${sealed.TOKEN}@localhost/app'
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'filled-')))
const old = join(folder, 'checkout')
const [oldCli, oldGuest] = [join(old, 'dist/helper/cli/main.js'), join(folder, 'helper.mjs')]
let devnet: Devnet
let project: Awaited<ReturnType<typeof createProject>>

beforeAll(async () => {
  const runNode = await checkOutRelease('3c7061ca', old)
  await runNode('scripts/build.ts', 'cli')
  await runNode('-e', `import('./scripts/bundle.ts').then((one) => one.bundleGuest('${oldGuest}'))`)
  const publish = async () => ({}) as PublishedApp
  devnet = await startDevnet({ operators: 2, ownContracts: true, operatorCli: oldCli, publish })
  project = await createProject(devnet)
}, TIMEOUT_MS)
afterAll(async () => {
  await devnet?.stop()
  rmSync(folder, { recursive: true })
}, TIMEOUT_MS)

test('an old guest refuses the container that today’s guest fills, and starts one without a placeholder', {
  timeout: TIMEOUT_MS,
}, async () => {
  async function start(program: string, value: string): Promise<string> {
    const release = {
      podYaml: podYaml({}, [container({ env: [{ name: 'URL', value }] })]),
      allowLogs: true,
    }
    const guest = await startMarkedGuest(mkdtempSync(join(folder, 'guest-')), program, release)
    onTestFinished(guest.stop)
    guest.state.environment.set('TOKEN', { value: 'example-value', sealed: true })
    const spec = specOf(['/usr/bin/env'])
    spec.process.env = [`URL=${value}`]
    return await (await guest.start(spec)).output
  }
  expect(await start(await locateGuestBundle(), URL)).toBe(
    'URL=postgres://app:example-value@localhost/app\n',
  )
  await expect(start(oldGuest, URL)).rejects.toThrow('could not check this container')
  expect(await start(oldGuest, 'plain')).toBe('URL=plain\n')
})

test('old operators give the pod its key and secret, with no further warning mark', {
  timeout: TIMEOUT_MS,
}, async () => {
  const init = await project.run('init --image simulator.invalid/app:1 --disclose')
  expect(init.code, init.err).toBe(0)
  const manifest = project
    .read('app/pod.yaml')
    .replace(
      /^( *)# "eigenx-tee secrets import" adds.*/m,
      (line, indent) => `${indent}- { name: URL, value: "${URL}" }\n${line}`,
    )
  const second = `        - name: second
          image: simulator.invalid/second:1
          volumeMounts: [{ name: conf, mountPath: /conf }]
      volumes: [{ name: conf, configMap: { name: conf } }]
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: conf }, data: { a: "${URL}" } }
`
  project.write('app/pod.yaml', manifest + second)
  project.write('app/.env', 'TOKEN=example-value\n')
  project.write('cluster/denial', 'the test boots the pod itself')
  const { err } = await project.run('deploy --context chosen --env-file .env')
  expect(err).toContain('the test boots the pod itself')
  const initdata = parseInitdata(Buffer.from(project.read('app/release/initdata.toml')))
  expect(initdata.data['eigenx.toml']).toContain('{ file = "/conf/a", secrets = ["TOKEN"] }')
  const pod = await devnet.machine.boot({ initdata })
  onTestFinished(pod.stop)
  // Every pod of the simulated guest has this mark.
  expect((await createClient({ endpoint: pod.socketPath }).info()).marks).toEqual([
    'unhardened-boot',
  ])
  expect((await containerEnvironment(initdata, 'app', pod)).URL).toBe(
    'postgres://app:example-value@localhost/app',
  )
})

test('an old "inspect" fails the release that today’s puts up for review', {
  timeout: TIMEOUT_MS,
}, async () => {
  const [, app = ''] = /app_id = "(\w+)"/.exec(project.read('app/eigenx.toml')) ?? []
  async function inspect(cli: string) {
    const args = [
      `EIGENX_RPC_URLS=${devnet.chain.url}`,
      process.execPath,
      '--',
      cli,
      'inspect',
      app,
      '--strict',
      '--json',
    ]
    const { stdout } = await run('env', args, project.at('app')).catch((error) => error)
    return (JSON.parse(stdout) as Report).rows.find(({ name }) => name === 'Release')
  }
  expect(await inspect(devnet.cliPath)).toMatchObject({ result: 'unknown', needsReview: true })
  expect(await inspect(oldCli)).toMatchObject({ result: 'failed' })
})
