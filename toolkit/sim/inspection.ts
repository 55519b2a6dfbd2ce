/** A devnet as the users of its app see it. @module */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { readAnchors } from '../../kms/collateral/anchors.ts'
import { checkNetwork, type Network, parseTable, sharedSections } from '../../kms/network/file.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import type { Client } from '../../sdk/client/client.ts'
import { getTlsCertificate } from '../../sdk/tls.ts'
import { wellKnown } from '../../sdk/well-known.ts'
import { type Inspection, inspectApp } from '../inspect/inspect.ts'
import type { Report } from '../inspect/report.ts'
import { SIMULATED_CLASS } from '../release/prepare/volume.ts'
import type { Devnet } from './devnet.ts'

export async function networkOf({ operators, genesis }: Devnet): Promise<Network> {
  const path = join(operators[0]?.folder ?? '', 'operator.toml')
  const { chain, contracts, epoch, attestation, development } = sharedSections(
    parseTable(await readFile(path, 'utf8'), path),
    path,
  )
  const { members: _, ...timing } = epoch ?? {}
  const network = {
    version: 1,
    runtime_class: SIMULATED_CLASS,
    master_public_key: bytesToHex(genesis.masterPublicKey),
  }
  const shared = { chain, contracts, epoch: { ...timing, genesis: false }, attestation }
  return checkNetwork({ network, ...shared, development }, path)
}

/** Queries no registry, because the digests of a devnet's images are made up. */
export async function inspectDevnet(
  devnet: Devnet,
  overrides: Partial<Inspection>,
): Promise<Report> {
  const network = await networkOf(devnet)
  return inspectApp({
    network,
    rpcUrls: network.rpcUrls,
    anchors: await readAnchors(network.config.development),
    replacedRoots: ['the simulator’s own CPU vendor'],
    bundles: [],
    now: () => new Date(),
    ...overrides,
  })
}

/** An app that does nothing but mount the handler, on loopback. @param tls - Default: the app's key. */
export async function serveWellKnown(
  client: Client,
  tls?: { key: string | Buffer; cert: string },
): Promise<{ url: URL; stop: () => void }> {
  const domain = 'localhost'
  const handle = wellKnown(client, { domain })
  const options = tls ?? (await getTlsCertificate(client, { domain }))
  const server = createServer(options, async (request, response) => {
    const served = await handle(request)
    response.writeHead(served?.status ?? 404).end(await served?.text())
  })
  await once(server.listen(0, domain), 'listening')
  return {
    url: new URL(`https://${domain}:${(server.address() as AddressInfo).port}`),
    stop: () => server.close().closeAllConnections(),
  }
}
