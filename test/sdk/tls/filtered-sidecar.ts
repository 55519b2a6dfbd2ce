/** The example sidecar and an app on 0.0.0.0, in a private network namespace with the ports of the HTTPS guide. @module */
import { readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { parse } from 'yaml'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { readOpenPorts } from '../../../policy/open-ports.ts'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'
import { filterNamespace } from '../../helper/containers/filter-kit.ts'
import { ROOT } from '../../kit/child.ts'
import { createPodNetwork, POD } from '../../kit/namespaces.ts'
import { container, podYaml, prepare } from '../../policy/prepare/kit.ts'

/** The plain request starts first, and the one through TLS takes the place of a timeout. */
const VISIT = `
const [servername, ca] = process.argv.slice(1)
const reached = []
net.connect(8000, '${POD[0]}', () => reached.push('plain'))
https.get({ host: '${POD[0]}', port: 8443, servername, ca }, (response) =>
  response.on('data', (body) => process.stdout.write([...reached, 'TLS: ' + body].join(', '), () => process.exit())))`

function portsOfGuide(): string[] {
  const guide = readFileSync(join(ROOT, 'docs/how-to/https.md'), 'utf8')
  const [{ ports }] = parse(/^ *- name: https\n[^`]*/m.exec(guide)?.[0] ?? '')
  const yaml = podYaml({}, [container(), container({ name: 'https', ports })])
  const { initdataToml } = prepare({ podYaml: yaml, guardedStart: true, declaredPortsOnly: true })
  return readOpenPorts(parseInitdata(Buffer.from(initdataToml)).data) ?? []
}

/**
 * @param settings - Of a sidecar whose bucket already has its certificate.
 * @returns How the node reaches the app, without the packet filter and with it.
 */
export async function visitFilteredSidecar(
  folder: string,
  settings: Record<'DOMAIN' | 'S3_ENDPOINT' | 'HTTP_PORT' | 'HTTPS_PORT', string>,
  ca: string,
): Promise<string[]> {
  const cleanup = createCleanup()
  try {
    const { pod, node } = await createPodNetwork(cleanup)
    // A Unix socket leads from the pod's namespace to the test's bucket.
    const [socket, { port }] = [join(folder, 's3.sock'), new URL(settings.S3_ENDPOINT)]
    const bridge = createServer((client) => {
      const bucket = connect(Number(port), '127.0.0.1').on('error', () => client.destroy())
      client
        .on('error', () => bucket.destroy())
        .pipe(bucket)
        .pipe(client)
    }).listen(socket)
    cleanup.add(async () => void bridge.close())
    await pod.serve(`
net.createServer((client) => stream.pipeline(client, net.connect('${socket}'), client, () => {})).listen(${port})
http.createServer((_, response) => response.end('from the app')).listen(8000, '0.0.0.0', console.log)`)
    const { HTTP_PORT: _http, HTTPS_PORT: _https, ...env } = { ...settings, APP_PORT: '8000' }
    const args = [`--net=${pod.path}`, process.execPath, join(folder, 'https-sidecar/sidecar.mjs')]
    const sidecar = startProgram({ name: 'sidecar', command: 'nsenter', args, env })
    cleanup.add(sidecar.kill)
    await sidecar.waitFor((line) => /Listening/.exec(line)?.[0])
    const visit = (): Promise<string> => node.run(process.execPath, '-e', VISIT, env.DOMAIN, ca)
    const control = await visit()
    filterNamespace(pod, portsOfGuide())
    return [control, await visit()]
  } finally {
    await cleanup.run()
  }
}
