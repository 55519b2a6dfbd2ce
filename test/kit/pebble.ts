/** Pebble, the ACME test server, with its DNS server, on loopback. Needs `.ci/install-pebble`. @module */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Cleanup } from '../../sdk/node/cleanup.ts'
import { createKeyPair } from '../../sdk/node/key-pair.ts'
import { selfSign } from '../../sdk/node/self-signed.ts'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { startProgram } from '../../toolkit/sim/program.ts'
import { run } from './installed.ts'

const CA = 'ca.test'

/**
 * Writes `ca.pem`, the certificate of Pebble's API, and `root.pem`, the root that Pebble issues from.
 * @param ports - Of the DNS server, and the port to which Pebble sends HTTP-01 challenges.
 */
export async function startPebble(
  folder: string,
  { dns, http }: Record<'dns' | 'http', number>,
  cleanup: Cleanup,
) {
  const [port = 0, management, tlsPort, records] = await findFreePorts(4)
  const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
  const pebble = {
    listenAddress: `127.0.0.1:${port}`,
    managementListenAddress: `127.0.0.1:${management}`,
    ...{ certificate: 'ca.pem', privateKey: 'ca.key', httpPort: http, tlsPort },
    profiles: { default: { description: '90 days', validityPeriod: 90 * 86_400 } },
  }
  await writeFile(join(folder, 'ca.pem'), await selfSign(privateKey, { type: 'dns', value: CA }))
  await writeFile(join(folder, 'ca.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }))
  await writeFile(join(folder, 'pebble.json'), JSON.stringify({ pebble }))
  const start = (command: string, ...flags: string[]) => {
    const args = [...flags, '-dnsserver', `127.0.0.1:${dns}`]
    const env = { PEBBLE_VA_NOSLEEP: '1' }
    const program = startProgram({ name: command, command, args, cwd: folder, env })
    cleanup.add(program.kill)
    return program
  }
  const ca = start('pebble', '-config', 'pebble.json')
  const off = ['defaultIPv4', 'defaultIPv6', 'http01', 'https01', 'tlsalpn01', 'doh']
  start(
    'pebble-challtestsrv',
    ...['-management', `127.0.0.1:${records}`, ...off.map((one) => `-${one}=`)],
  )
  const patience = ['--retry', '120', '--retry-delay', '1', '--retry-connrefused']
  const curl = (...args: string[]) =>
    run('curl', ['-sSf', '--noproxy', '*', ...patience, ...args], folder)
  const addRecord = (host: string, address = '127.0.0.1'): Promise<unknown> =>
    curl('-d', JSON.stringify({ host, addresses: [address] }), `http://127.0.0.1:${records}/add-a`)
  await addRecord(CA)
  await curl(
    ...['--cacert', 'ca.pem', '--resolve', `${CA}:${management}:127.0.0.1`],
    ...['-o', 'root.pem', `https://${CA}:${management}/roots/0`],
  )
  return {
    port,
    directoryUrl: `https://${CA}:${port}/dir`,
    addRecord,
    countOrders: (): number => ca.lines().filter((line) => line.includes('Added order')).length,
  }
}
