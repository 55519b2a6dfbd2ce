/** A pod with one operator: everything is real but the hardware and the chain. @module */
import { writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { startAttestationAgent } from '../../../toolkit/sim/aa.ts'
import {
  type Cluster,
  evidenceJson,
  initdataToml,
  listen,
  operatorHandler,
  singleOperatorToml,
} from '../kit.ts'

/** Decides whether and when the operator grants a request. */
export type OnOperatorRequest = (grant: () => void, response: ServerResponse) => void

/** Writes the pod's initdata to `path`. @returns The servers, which the caller stops. */
export async function startPodServers(
  cluster: Cluster,
  path: string,
  onRequest: OnOperatorRequest = (grant) => grant(),
) {
  const agent = await startAttestationAgent({ getEvidence: evidenceJson })
  const [address] = cluster.addresses
  if (address === undefined) throw new Error('no operator')
  const handle = operatorHandler(cluster, address, { publicEnv: '{"A":"1"}', marks: ['tcb-grace'] })
  const operator = await listen((request, response) =>
    onRequest(() => handle(request, response), response),
  )
  const toml = singleOperatorToml({ kmsUrl: operator.url, aaUrl: agent.url, cluster })
  await writeFile(path, initdataToml(toml))
  return [agent, operator]
}
