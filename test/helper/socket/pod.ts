/** A pod with one operator: everything is real but the hardware and the chain. @module */
import { writeFile } from 'node:fs/promises'
import { startAttestationAgent } from '../../../toolkit/sim/aa.ts'
import {
  type Cluster,
  evidenceJson,
  initdataToml,
  listen,
  operatorHandler,
  singleOperatorToml,
} from '../kit.ts'

/** Writes the pod's initdata to `path`. @returns The servers, which the caller stops. */
export async function startPodServers(cluster: Cluster, path: string) {
  const agent = await startAttestationAgent({ getEvidence: evidenceJson })
  const [address] = cluster.addresses
  if (address === undefined) throw new Error('no operator')
  const operator = await listen(
    operatorHandler(cluster, address, { publicEnv: '{"A":"1"}', marks: ['tcb-grace'] }),
  )
  const toml = singleOperatorToml({ kmsUrl: operator.url, aaUrl: agent.url, cluster })
  await writeFile(path, initdataToml(toml))
  return [agent, operator]
}
