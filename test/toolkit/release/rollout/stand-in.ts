/**
 * An app's folder for the whole command `deploy`, with a devnet and a stand-in for kubectl. The stand-in
 * replays the recorded healthy Deployment, with the applied annotations.
 * @module
 */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { requestWalletLine } from '../../../../helper/containers/secrets-client.ts'
import { formatNetwork } from '../../../../kms/network/file.ts'
import { parseInitdata } from '../../../../policy/initdata/parse.ts'
import { createClient } from '../../../../sdk/client/client.ts'
import { devKey } from '../../../../toolkit/sim/contracts/deploy.ts'
import type { Devnet } from '../../../../toolkit/sim/devnet.ts'
import { networkOf } from '../../../../toolkit/sim/inspection.ts'
import { readRecording } from './recording.ts'

/** Each file of `../cluster` is a response. */
const KUBECTL = `#!/bin/sh
cd ../cluster
echo "$*" >> calls
case "$*" in
  'config current-context') echo other ;;
  apply*--dry-run*) cat > /dev/null ;;
  apply*) cat > draft; [ ! -e denial ] || { cat denial >&2; exit 1; }; mv draft applied.yaml ;;
  'get Deployment/'*) [ ! -e workload ] || cat workload ;;
  'get service/'*) cat service ;;
  'get StatefulSet/'*) [ ! -e server ] || cat server ;;
  'get pods --selector=eigenx.dev/disk-server='*) cat server-pods ;;
  'get pods'*) cat pods ;;
  'get events'*) echo '{"items":[]}' ;;
  logs*) cat log ;;
esac
`

export type Result = { code: number; out: string; err: string }

export async function createProject(devnet: Devnet) {
  const at = (path: string) => join(devnet.folder, 'project', path)
  const read = (path: string) => readFileSync(at(path), 'utf8')
  const write = (path: string, text: string, mode = 0o600) => {
    writeFileSync(at('draft'), text, { mode })
    renameSync(at('draft'), at(path))
  }
  for (const folder of ['app', 'cluster']) mkdirSync(at(folder), { recursive: true })
  write('kubectl', KUBECTL, 0o700)
  write('owner.key', devKey(2))
  write('app/network.toml', formatNetwork(await networkOf(devnet)))
  write('app/.env', 'MNEMONIC=\n')
  write('cluster/pods', '{"items":[]}')
  write('cluster/server-pods', '{"items":[]}')
  write('cluster/log', '')

  const run = (line: string, onError?: (text: string) => void) =>
    new Promise<Result>((resolve) => {
      const args = [devnet.cliPath, ...line.split(' '), '--key-file', '../owner.key']
      const env = {
        HOME: at(''),
        PATH: `${at('')}:/usr/bin:/bin`,
        EIGENX_RPC_URLS: devnet.chain.url,
      }
      const { stderr } = execFile(
        process.execPath,
        ['--', ...args],
        { cwd: at('app'), env },
        (error, out, err) => resolve({ code: Number(error?.code ?? 0), out, err }),
      )
      if (onError) stderr?.on('data', onError)
    })

  /** The cluster reports a ready pod of the applied manifest. */
  function reportPod(createdAt: Date, readyAt: Date): void {
    const { metadata, spec } = parseAllDocuments(read('cluster/applied.yaml'))
      .map((document) => document.toJS())
      .find(({ kind }) => kind === 'Deployment')
    const [workload, { items }] = Object.values(
      readRecording()['Deployment, healthy']?.[0]?.responses ?? {},
    ).map((json) =>
      JSON.parse(
        json
          .replaceAll(/"name":"app(?=-)/g, `"name":"${metadata.name}`)
          .replaceAll(/"\d{4}-[\d-]+T[\d:]+Z"/g, JSON.stringify(readyAt)),
      ),
    )
    const { annotations } = spec.template.metadata
    workload.spec.template.metadata.annotations = annotations
    Object.assign(items[0].metadata, { annotations, creationTimestamp: createdAt })
    write('cluster/workload', JSON.stringify(workload))
    write('cluster/pods', JSON.stringify({ items }))
  }

  /** The cluster reports a ready disk server of this name. */
  function reportDiskServer(name: string): void {
    const [server = '', pods = ''] = Object.values(
      readRecording()['StatefulSet, healthy']?.[0]?.responses ?? {},
    ).map((json) => json.replaceAll(/"name":"app(?=["-])/g, `"name":"${name}`))
    write('cluster/server', server)
    write('cluster/server-pods', pods)
  }

  /** A guest with the folder's initdata gets its key, and logs its wallet. @returns The wallet's address. */
  async function bootGuest(): Promise<string | undefined> {
    const initdata = parseInitdata(Buffer.from(read('app/release/initdata.toml')))
    const pod = await devnet.machine.boot({ initdata })
    const { evm } = await createClient({ endpoint: pod.socketPath }).getAddresses()
    write('cluster/log', await requestWalletLine(pod.socketPath))
    await pod.stop()
    return evm[0]?.address
  }
  return { at, read, write, run, reportPod, reportDiskServer, bootGuest }
}
