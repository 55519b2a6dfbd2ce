/** The commands of docs/how-to/helm-and-kustomize.md, with the installed Helm and a registry on loopback. */
import { execFile, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { locateCli } from '../../../scripts/checkout/programs.ts'
import { ROOT } from '../../kit/child.ts'
import { APP, configOf } from './kit.ts'

// biome-ignore lint/style/noProcessEnv: Helm runs in the test's environment
const outer = process.env
const version = spawnSync('helm', ['version', '--short'], { encoding: 'utf8' }).stdout ?? ''
const digestOf = (text: string): string =>
  `sha256:${createHash('sha256').update(text).digest('hex')}`

const DEPLOYMENT = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  template:
    spec:
      containers:
        - name: web
          image: {{ .Values.image }}
          args: [0x5FbDB2315678afecb367f032d93F642f64180aa3]
          env:
            - name: TOKEN
              value: sealed.TOKEN
`
const HOOK = `apiVersion: v1
kind: Pod
metadata: { name: test, annotations: { helm.sh/hook: test } }
spec: { containers: [{ name: test, image: busybox }] }
`

test.skipIf(version === '' && !outer.CI)(
  'Helm deploys the pod of a prepared folder, and no other',
  async () => {
    let settings = JSON.stringify({ config: { Entrypoint: ['/web'] } })
    const manifest = (): string =>
      JSON.stringify({ config: { digest: digestOf(settings) }, layers: [] })
    const registry = createServer(({ url }, response) =>
      response.end(url?.includes('/blobs/') ? settings : manifest()),
    ).listen(0, '127.0.0.1')
    await once(registry, 'listening')
    const image = `127.0.0.1:${Object(registry.address()).port}/web`
    const cwd = mkdtempSync(join(tmpdir(), 'helm-'))
    onTestFinished(() => {
      registry.close()
      rmSync(cwd, { recursive: true })
    })
    for (const [path, text] of Object.entries({
      'bin/eigenx-tee': `#!/bin/sh\nexec "${process.execPath}" "${await locateCli()}" "$@"\n`,
      'eigenx.toml': configOf(APP),
      'chart/Chart.yaml': 'apiVersion: v2\nname: chart\nversion: 1.0.0\n',
      'chart/values.yaml': `image: ${image}:1.0\n`,
      'chart/templates/web.yaml': DEPLOYMENT,
      'chart/templates/test.yaml': HOOK,
      'chart/templates/service.yaml': 'apiVersion: v1\nkind: Service\nmetadata: { name: web }\n',
    })) {
      mkdirSync(dirname(join(cwd, path)), { recursive: true })
      writeFileSync(join(cwd, path), text, { mode: 0o700 })
    }
    const env = {
      PATH: `${cwd}/bin:${outer.PATH}`,
      HOME: cwd,
      EIGENX_TEE_HELM_LOG: join(cwd, 'log'),
    }
    const sh = (line: string) => promisify(execFile)('sh', ['-ec', line], { cwd, env })
    const options = ['--runtime-class=kata-qemu-snp']
    await sh('printf hunter2 | eigenx-tee secrets set TOKEN')
    await sh(
      `helm template web chart | eigenx-tee release prepare - ${options.join(' ')} --out release`,
    )
    const isOld = version.startsWith('v3')
    if (!isOld) await sh(`helm plugin install "${ROOT}docs/helm-plugin"`)
    const args = [...(isOld ? ['release', 'prepare', '-'] : []), ...options, '--check=release']
    const render = `helm template web chart --post-renderer eigenx-tee ${args.map((one) => `--post-renderer-args=${one}`).join(' ')}`
    const byKind = (yaml: string) =>
      Object.fromEntries(
        parseAllDocuments(yaml, { schema: 'failsafe' }).map((one) => [one.get('kind'), one.toJS()]),
      )

    const { Deployment, Service, Pod } = byKind((await sh(render)).stdout)
    const prepared = byKind(readFileSync(join(cwd, 'release/pod.yaml'), 'utf8'))
    expect([Deployment.spec, Service, Pod]).toEqual([
      prepared.Deployment.spec,
      prepared.Service,
      prepared.Pod,
    ])
    expect(Deployment.spec.template.spec).toMatchObject({
      runtimeClassName: 'kata-qemu-snp',
      containers: [
        {
          image: `${image}@${digestOf(manifest())}`,
          args: ['0x5FbDB2315678afecb367f032d93F642f64180aa3'],
          env: [{ value: expect.stringMatching(/^sealed\.eyJ/) }],
        },
      ],
    })

    // The tag moves.
    settings = JSON.stringify({ config: { Entrypoint: ['/other'] } })
    const { code, stdout, stderr } = await sh(render).catch((error) => error)
    expect([code, stdout]).toEqual([1, ''])
    expect(isOld ? stderr : readFileSync(env.EIGENX_TEE_HELM_LOG, 'utf8')).toContain(
      'RELEASE_DIFFERS',
    )
  },
  180_000,
)
