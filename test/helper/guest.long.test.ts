/** The guest's single file, started as its unit does. CI also runs this on the newest Node. */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { locateGuestBundle } from '../../scripts/checkout/programs.ts'
import { createClient } from '../../sdk/client/client.ts'
import { deriveMnemonic } from '../../sdk/crypto/mnemonic.ts'
import { MALLOC_SETTINGS, nodeFlags } from '../../toolkit/image/node-settings.ts'
import { startProgram } from '../../toolkit/sim/program.ts'
import { makeCluster } from './kit.ts'
import { startPodServers } from './socket/pod.ts'

test.each(['20.19.0', '26.0.0'])(
  'with the flags for Node %s, the helper serves its mnemonic without loading Node’s web stack',
  async (version) => {
    const folder = await mkdtemp(join(tmpdir(), 'eigenx-guest-'))
    onTestFinished(() => rm(folder, { recursive: true, force: true }))
    const [initdata, socket, loaded] = ['initdata', 'socket', 'loaded'].map((name) =>
      join(folder, name),
    ) as [string, string, string]
    const cluster = makeCluster(1)
    for (const { stop } of await startPodServers(cluster, initdata)) onTestFinished(stop)
    const report = `process.on('exit', () => process.getBuiltinModule('fs').writeFileSync(${JSON.stringify(loaded)}, process.moduleLoadList.join()))`
    const args = [
      ...[...MALLOC_SETTINGS, process.execPath, ...nodeFlags(version)],
      ...['--import', `data:text/javascript,${encodeURIComponent(report)}`],
      ...[await locateGuestBundle(), 'serve', '--initdata', initdata, '--socket', socket],
    ]
    const helper = startProgram({ name: 'helper', command: 'env', args })
    onTestFinished(helper.stop)
    await helper.waitFor((line) => line.includes('"socket"') || undefined)

    expect(await createClient({ endpoint: socket }).getMnemonic()).toBe(
      deriveMnemonic(cluster.appKey, { words: 24, scope: 'app' }),
    )
    await helper.stop()
    const modules = await readFile(loaded, 'utf8')
    expect(modules).toContain('_http_server')
    expect(modules).not.toContain('undici')
  },
  60_000,
)
