/** Records the folder of the HTTPS sidecar, for `record.ts`. Needs `.ci/install-pebble`. @module */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCleanup } from '../../../sdk/node/cleanup.ts'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import { selfSign } from '../../../sdk/node/self-signed.ts'
import { findFreePorts } from '../../../toolkit/sim/operators.ts'
import { startProgram } from '../../../toolkit/sim/program.ts'
import type { Recording } from './record-network.ts'

const DOMAIN = 'app.example.test'
const MAX_WAIT_MS = 300_000

/** In place of DNS and a load balancer: the sidecar orders only once port 80 of its domain leads to it. */
const ROUTE = `const { prototype } = require('node:http').Agent
const { createConnection } = prototype
prototype.createConnection = (options) =>
  createConnection(options.host === '${DOMAIN}' ? { host: '127.0.0.1', port: process.env.HTTP_PORT } : options)`

/**
 * The release's sidecar orders a certificate for the devnet's app.
 * @param sidecar - The path of its program, and the name of its folder in a volume.
 */
export async function recordSidecarFolder(
  { devnet, write }: Recording,
  sidecar: { program: string; folder: string },
): Promise<void> {
  const cleanup = createCleanup()
  const cwd = mkdtempSync(join(tmpdir(), 'record-certificate-'))
  cleanup.add(async () => rmSync(cwd, { recursive: true }))
  try {
    const [acmePort = 0, httpPort, httpsPort, appPort] = await findFreePorts(4)
    const pebble = startProgram(await configurePebble(cwd, acmePort))
    cleanup.add(pebble.kill)
    await pebble.waitFor((line) => /Listening on/.exec(line)?.[0], MAX_WAIT_MS)
    const pod = await devnet.machine.boot({ initdata: devnet.app.initdata })
    cleanup.add(pod.stop)

    const directoryUrl = `https://localhost:${acmePort}/dir`
    const store = join(devnet.folder, 'sidecar', sidecar.folder)
    mkdirSync(store, { recursive: true })
    writeFileSync(join(cwd, 'route.cjs'), ROUTE)
    const env = {
      DOMAIN,
      APP_PORT: `${appPort}`,
      HTTP_PORT: `${httpPort}`,
      HTTPS_PORT: `${httpsPort}`,
      ACME_DIRECTORY: directoryUrl,
      EIGENX_SIMULATOR_ENDPOINT: pod.socketPath,
      NODE_EXTRA_CA_CERTS: 'cert.pem',
    }
    const args = ['-r', './route.cjs', sidecar.program, store]
    const running = startProgram({ name: 'sidecar', command: process.execPath, args, env, cwd })
    cleanup.add(running.kill)
    // The sidecar of b286ed7d listens only once it has stored a certificate.
    await running.waitFor((line) => /Listening on port/.exec(line)?.[0], MAX_WAIT_MS)
    write('sidecar/settings.json', JSON.stringify({ domain: DOMAIN, directoryUrl }))
  } finally {
    await cleanup.run()
  }
}

async function configurePebble(
  cwd: string,
  port: number,
): Promise<Parameters<typeof startProgram>[0]> {
  const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
  const pebble = {
    listenAddress: `127.0.0.1:${port}`,
    certificate: 'cert.pem',
    privateKey: 'key.pem',
  }
  const certificate = await selfSign(privateKey, { type: 'dns', value: 'localhost' })
  writeFileSync(join(cwd, 'cert.pem'), certificate)
  writeFileSync(join(cwd, 'key.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }))
  writeFileSync(join(cwd, 'config.json'), JSON.stringify({ pebble }))
  const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_VA_ALWAYS_VALID: '1', PEBBLE_WFE_NONCEREJECT: '0' }
  return { name: 'pebble', command: 'pebble', args: ['-config', 'config.json'], cwd, env }
}
