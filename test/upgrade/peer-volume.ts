/** A peer pod's volume needs no upgrade of the operators. @module */
import { expect, onTestFinished, vi } from 'vitest'
import { parseInitdata } from '../../policy/index.ts'
import { createClient } from '../../sdk/index.ts'
import { formatDeployment } from '../../toolkit/release/prepare/deployment.ts'
import { devKey } from '../../toolkit/sim/contracts/deploy.ts'
import { startDevnet } from '../../toolkit/sim/devnet.ts'
import { checkout } from '../toolkit/release/kit.ts'

const IMAGE = `registry.example.com/app@sha256:${'ab'.repeat(32)}`

/** Releases such a pod with this version, and requests its key from an operator of that program. */
export async function expectVolumeServed(operatorCli: string): Promise<void> {
  const devnet = await startDevnet({ operators: 1, ownContracts: true, operatorCli })
  onTestFinished(devnet.stop)
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('ECLOUD_PRIVATE_KEY', devKey(2))
  const yaml = formatDeployment(IMAGE, [], { volume: { path: '/data', isBlock: false } })
  const { files, run, prepare } = checkout({
    'pod.yaml': yaml.replace('mountPath:', 'subPath: app, $&'),
    'image.json': '{"config":{"Entrypoint":["/app"]}}',
    'eigenx.toml': devnet.app.initdata.data['eigenx.toml']?.replace(/^app_id.*\n/m, '') ?? '',
    'eigenx.release.toml': '[prepare]\nruntime_class = "kata-remote"\nguarded_start = true\n',
  })
  const release = (line: string) =>
    run(`release ${line} --app-controller ${devnet.contracts.appController}`)
  files['eigenx.toml'] = `${(await release('app-id')).text}\n${files['eigenx.toml']}`
  expect(await prepare(`--image-config ${IMAGE}=image.json`)).toMatchObject({ code: 0 })
  expect(await release('publish')).toMatchObject({ code: 0 })
  const initdata = parseInitdata(Buffer.from(files['release/initdata.toml'] ?? ''))
  expect(initdata.data['eigenx.toml']).toContain('server = "app-disk"')
  const pod = await devnet.machine.boot({ initdata })
  const { quorum } = await createClient({ endpoint: pod.socketPath }).info().finally(pod.stop)
  expect(quorum).toHaveLength(1)
}
