/** Releases a pod with the installed program, by the steps of docs/how-to/release-a-pod.md. @module */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import { describeConfig, type PublishInput } from '../../toolkit/sim/app.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { run } from '../kit/installed.ts'

export const PASSWORD = 'opened in the guest'
const IMAGE = `registry.example.com/wallet@sha256:${'ab'.repeat(32)}`

export async function eigenxTee(project: string, ...args: string[]): Promise<string> {
  return (await run(join(project, 'node_modules/.bin/eigenx-tee'), args, project)).stdout
}

/** @param sources - Files of the project, in place of the default ones. */
export async function releasePod(
  project: string,
  input: PublishInput,
  prepareOptions: readonly string[] = [],
  sources: Readonly<Record<string, string>> = {},
): Promise<{ initdata: Initdata; sealed: string }> {
  const save = (name: string, text: string) => writeFile(join(project, name), text, { mode: 0o600 })
  const { appController, rpcUrl } = input.contracts
  const chain = ['--app-controller', appController, '--rpc-url', rpcUrl, '--key-file', 'key.hex']
  const key = ['--key', 'secrets-key.json']

  await save('key.hex', devKey(2).slice(2))
  // `test` allows plain HTTP to the operators behind the proxy.
  const config = (id: string): string => `test = true\n${describeConfig(input, `0x${id}`)}`
  await save('eigenx.toml', config('0'.repeat(40)).replace(/^app_id.*$/m, ''))
  const [appId] = /0x\w{40}/.exec(await eigenxTee(project, 'release', 'app-id', ...chain)) ?? []
  await save('eigenx.toml', config(`${appId?.slice(2)}`))

  await save('password', PASSWORD)
  const printed = await eigenxTee(project, 'secrets', 'set', 'DB_PASSWORD', 'password', ...key)
  const [sealed = ''] = /sealed\.[\w.-]+/.exec(printed) ?? []
  await save(
    'pod.yaml',
    `apiVersion: v1
kind: Pod
metadata: { name: wallet }
spec:
  runtimeClassName: kata-qemu-snp
  containers:
    - name: wallet
      image: ${IMAGE}
      env:
        - { name: DB_PASSWORD, value: ${sealed} }
`,
  )
  // With --image-config, no registry is asked.
  await save('image.json', JSON.stringify({ config: { Entrypoint: ['/wallet'] } }))
  for (const [name, text] of Object.entries(sources)) await save(name, text)
  const files = [
    '--config',
    'eigenx.toml',
    '--image-config',
    `${IMAGE}=image.json`,
    ...key,
    ...prepareOptions,
  ]
  await eigenxTee(project, 'release', 'prepare', 'pod.yaml', ...files, '--out', 'release')
  await eigenxTee(project, 'release', 'publish', 'release', ...chain)
  return { initdata: parseInitdata(await readFile(join(project, 'release/initdata.toml'))), sealed }
}
