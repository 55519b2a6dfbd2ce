/** Records an app's folder as `deploy` leaves it, for `record.ts`. @module */
import { chmodSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { requestWalletLine } from '../../../helper/containers/secrets-client.ts'
import { parseInitdata } from '../../../policy/index.ts'
import { createClient } from '../../../sdk/index.ts'
import type { Recording } from './record-network.ts'

/** Accepts any manifest, and reports no pod. */
const KUBECTL = '#!/bin/sh\n[ "$1" != apply ] || /bin/cat > ../applied.yaml\n'

/** Runs `deploy` in a folder of the devnet, with a cluster that starts no pod. */
export function deployIn(
  { devnet, cli }: Recording,
  folder: string,
  flags: string,
): Promise<unknown> {
  const target = `--context test --timeout 20 --rpc-url ${devnet.chain.url}`
  return cli(`deploy ${flags} ${target} --key-file ../owner.key`, folder).catch(
    (error) => /not ready|no pod/i.test(error.stderr) || Promise.reject(error),
  )
}

/** Two disclosed releases with open ports and a replaced secret, and the wallet line of the pod's log. */
export async function recordDeployedApp(recording: Recording): Promise<void> {
  const { devnet, write, cli } = recording
  const at = (path: string): string => join(devnet.folder, path)
  const read = (path: string): string => readFileSync(at(path), 'utf8')
  const rpc = `--rpc-url ${devnet.chain.url}`
  const deploy = (flags: string): Promise<unknown> => deployIn(recording, 'deployed', flags)
  mkdirSync(at('bin'))
  write('bin/kubectl', KUBECTL)
  chmodSync(at('bin/kubectl'), 0o700)
  mkdirSync(at('deployed'))
  write('deployed/.env', 'MNEMONIC=\nTOKEN=the first value\n')
  const init = 'init deployed --image simulator.invalid/app:1 --name deployed --disclose'
  await cli(`${init} ${rpc} --key-file owner.key`)
  write('deployed/pod.yaml', read('deployed/pod.yaml').replace('# ports:', 'ports:'))
  await deploy('--env-file .env')
  write('deployed/.env', 'MNEMONIC=\nTOKEN=a secret value\n')
  await deploy('--env-file .env --image simulator.invalid/app:2')

  const initdata = parseInitdata(readFileSync(at('deployed/release/initdata.toml')))
  const pod = await devnet.machine.boot({ initdata })
  const { evm } = await createClient({ endpoint: pod.socketPath }).getAddresses()
  const line = await requestWalletLine(pod.socketPath)
  write('deployed-wallet.json', JSON.stringify({ line, address: evm[0]?.address }))
  await pod.stop()
}
