/** Compares a manifest's ConfigMaps with the files that the release pins, as the container guard will. Pure. @module */
import { quote } from '../../../policy/findings.ts'
import { type PinnedMount, pathInContainer, readGuardTable } from '../../../policy/guard-table.ts'
import { createPinner } from '../../../policy/prepare/pinned-files.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import { allContainers } from '../../../policy/prepare/pod-spec.ts'
import type { Initdata } from '../../../policy/types.ts'
import { secretForGuard } from '../../secrets/references.ts'
import type { Difference } from './container.ts'

export function* comparePinnedFiles(manifest: Manifest, { data }: Initdata): Generator<Difference> {
  const table = readGuardTable(data)
  if (table === undefined) return
  // The guard does not read the annotation that unpins a volume.
  const { pin } = createPinner({ ...manifest, annotations: {} }, () => {}, secretForGuard)
  for (const { name, volumeMounts = [] } of allContainers(manifest.pod))
    for (const mount of volumeMounts) {
      const released = table.get(name)?.mounts.find((one) => one.destination === mount.mountPath)
      const found = hashesOf(pin(mount))
      for (const [path, sha256] of hashesOf(released))
        if (found.get(path) !== sha256)
          yield [
            `${name}.volumeMounts.${mount.name}`,
            `The file ${quote(path)} differs from the release, so the container would not start.`,
          ]
    }
}

const hashesOf = (mount: PinnedMount | undefined): Map<string, string> =>
  new Map(
    mount?.files.flatMap((file) =>
      'sha256' in file ? [[pathInContainer(mount, file), file.sha256]] : [],
    ),
  )
