/** Which network namespace counts as the pod's. Nothing here installs a filter. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { requirePodNetwork } from '../../../helper/containers/filter.ts'
import { OciSpec } from '../../../helper/containers/messages.ts'
import { NETWORK_FILE, RELAY_FILE } from '../../../helper/containers/paths.ts'
import { waitForGuard } from '../../../helper/containers/required.ts'

const OWN = '/proc/self/ns/net'
/** Any other file stands for another namespace. */
const PODNS = process.execPath
const onLinux = it.runIf(process.platform === 'linux')

function guardFolder(network?: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'network-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  if (network !== undefined) symlinkSync(network, join(folder, NETWORK_FILE))
  return folder
}

onLinux('a container must have the pod’s network namespace', () => {
  const start =
    (network: string | undefined, ...paths: (string | null)[]) =>
    () => {
      const namespaces = [{ type: 'ipc' }, ...paths.map((path) => ({ type: 'network', path }))]
      const spec = OciSpec.parse({ root: { path: '' }, process: {}, linux: { namespaces } })
      requirePodNetwork(guardFolder(network), spec)
    }
  for (const admitted of [start(OWN), start(PODNS, PODNS)]) expect(admitted).not.toThrow()
  for (const refused of [
    start(PODNS),
    start(OWN, PODNS),
    start(OWN, null),
    start(PODNS, PODNS, OWN),
    start(undefined, ''),
  ])
    expect(refused).toThrow('has no packet filter')
})

onLinux('only a helper in the pod’s network namespace waits for the filter', async () => {
  const wait = (folder: string, filter: object = { openPorts: [] }): Promise<void> =>
    waitForGuard({ containerGuard: { logsTo: [], isMarked: true, ...filter } }, '', 0, folder)
  const kata = guardFolder(OWN)
  await expect(wait(kata)).rejects.toMatchObject({ code: 'KEY_NOT_READY' })
  await Promise.all([wait(kata, {}), wait(guardFolder(PODNS)), wait(guardFolder())])
  writeFileSync(join(kata, RELAY_FILE), '')
  await wait(kata)
})
