/** Vitest's global setup: keeps the simulators' keys out of the real home folder. @module */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export async function setup(): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-tee-state-'))
  // biome-ignore lint/style/noProcessEnv: workers and their children inherit it
  process.env.XDG_STATE_HOME = folder
  return () => rm(folder, { recursive: true, force: true })
}
