/** Scripts may send a simulator's app to kubectl's current context, from outside the simulator's folder and shell. @module */
import { shellWord } from '../../sdk/node/shell.ts'
import { type Io, readIfThere } from '../io.ts'
import { warnUser } from '../notices.ts'
import { showKubectl } from '../release/deploy/cluster.ts'
import { DEFAULT_MANIFEST } from '../release/prepare/deployment.ts'
import { MANIFEST } from '../release/prepare/prepare.ts'
import { SIMULATED_CLASS } from '../release/prepare/volume.ts'
import { openKubectl } from '../release/rollout/kubectl.ts'
import { readSettings, settingsPath } from '../settings/settings.ts'

/** True, with a warning, if the current context's cluster responds and may have the pod's runtime class. */
export async function keepsCurrentCluster(io: Io, state: string): Promise<boolean> {
  const kubectl = await openKubectl(undefined, showKubectl(io)).catch(() => undefined)
  if (kubectl === undefined) return false
  const manifest = (await readIfThere(io, DEFAULT_MANIFEST, MANIFEST)) ?? ''
  const name =
    /runtimeClassName["': ]+([\w.-]+)/.exec(manifest.replaceAll(/#.*/g, ''))?.[1] ??
    (await readSettings(io, settingsPath())).prepare.runtime_class ??
    SIMULATED_CLASS
  const { isOk, err } = await kubectl.run(['get', `runtimeclass/${name}`, '-o', 'name'])
  const bringsClass = err.includes('(NotFound)') && /kind["': ]+RuntimeClass\b/.test(manifest)
  if (!isOk && !bringsClass && !err.includes('(Forbidden)')) return false
  warnUser(
    io,
    `this app was made for a simulator, but goes to kubectl’s current context. Pass --context to confirm that cluster, or --state ${shellWord(state)} for the simulator.`,
  )
  return true
}
