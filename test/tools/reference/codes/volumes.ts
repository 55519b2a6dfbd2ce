/** Findings about volumes and mounts. @module */
import { type Entries, NEEDS_PIN } from './entry.ts'

export const VOLUME_CODES: Entries = {
  BLANK_VOLUME: [
    'The guest formats a blank disk, as the first start requires. So the host can also start the app on an empty volume later.',
    'Once the pod has run, [set `volume_create = false`](../how-to/use-a-persistent-volume.md#refuse-blank-disks). That prevents accidents: a host can still restore the volume’s empty first state.',
  ],
  CLAIM_NOT_CHECKED: [
    'The pod mounts a PersistentVolumeClaim that is not in the manifest, so the claim’s modes were not checked.',
    'Put the claim into the manifest, or check that it has the modes that the message names.',
  ],
  CLAIM_SHARED: [
    'Another workload uses the pod’s claim, which holds only ciphertext.',
    'Remove that use, and copy data from inside this pod.',
  ],
  DISK_SERVER: [
    'The release adds a [disk server](../how-to/use-a-persistent-volume.md#the-disk-server), which runs outside the TEE and serves the encrypted disk to the peer pod.',
    'None is needed. An autoscaled app has a server for each possible replica; lower the autoscaler’s maximum for fewer.',
  ],
  IMAGE_VOLUME_LOST: [
    'The image declares a `VOLUME` at which the pod mounts nothing. The data there is lost at every restart of the container.',
    'Mount the [persistent volume](../how-to/use-a-persistent-volume.md) there; in a Compose file, mount a named volume. Mount an `emptyDir` only for temporary files.',
  ],
  MOUNT_SPELLING: [
    'One mount lies inside another, but their paths are spelled differently. The host could mount the outer one over the inner one.',
    'Write the path as the message says: see [Mount paths](manifests-and-agent-policy.md#mount-paths).',
  ],
  PERSISTENT_VOLUME: [
    'The host stores the encrypted volume, and can roll it back or clone it. A host that can make the app store its bytes can read and replace the volume’s files, including a database’s. On a public app, the host always can.',
    'No setting removes this limit. Keep code and settings in the image, and private values in the [SDK’s storage](../how-to/store-data.md): see [Use a persistent volume](../how-to/use-a-persistent-volume.md).',
  ],
  SCRATCH_MOUNT: [
    'An empty volume, or the persistent volume, hides the image’s files at this path.',
    NEEDS_PIN,
  ],
  STRATEGY_RECREATE: [
    'The Deployment gets the strategy `Recreate`, because only one pod can have the volume. The app is down during each upgrade.',
    'Plan for the downtime, and write `strategy: { type: Recreate }` into the manifest.',
  ],
  SUB_PATH_UNKNOWN: [
    'The volume has no file or folder at this `subPath`, so the container gets an empty folder.',
    'Correct the `subPath`.',
  ],
  VOLUME_CONVERTED: [
    '`--convert-volumes` gave a claim `volumeMode: Block`, or moved an `emptyDir` into the pod’s memory.',
    'Allow for that memory. Kubernetes rejects a new mode for an existing claim: restore a dump into a new claim, because replacing a claim deletes its data.',
  ],
  VOLUME_DEVICE: ['The host attaches the persistent volume’s disk at this path.', NEEDS_PIN],
  VOLUME_HIDES_FILES: [
    'The image has files at the mount path. Unlike Docker, the pod does not copy them into a new volume.',
    'If the app needs those files, copy them with an init container.',
  ],
  VOLUME_IN_HOST_FOLDER: [
    'A volume lies in a folder that the host writes, so the host can replace the volume with its own files.',
    'Mount the volume outside that folder.',
  ],
  VOLUME_LIVENESS: [
    'The volume stalls while its disk server restarts. A liveness probe that touches the volume then restarts the container.',
    'Use a readiness probe, or a probe that does not touch the volume.',
  ],
  VOLUME_NEEDS: [
    'A block claim needs Kata 3.32 or later, a kernel parameter, and a guest that supports volumes.',
    'For a custom guest, see [Support persistent volumes](../how-to/custom-guests.md#support-persistent-volumes).',
  ],
  VOLUME_NOT_EMPTY: [
    'The container mounts the whole volume, and so sees the HTTPS sidecar’s folder. A new database may refuse a folder that is not empty.',
    'If the volume has no data yet, give the mount a `subPath`.',
  ],
  VOLUME_NOT_WRITABLE: [
    'The volume belongs to another user than the container’s, so the container cannot write there.',
    'Set `fsGroup` in the pod’s `securityContext`.',
  ],
  VOLUME_OF_OTHER_APP: [
    'The release folder held another app before, and the existing disks open only for that app.',
    'Give the new app its own claim, and restore a dump into it.',
  ],
  VOLUME_OWNER: [
    'The mount path belongs to a user in the image, but a new folder of the volume will belong to root.',
    'Raise [`strict`](release-pins.md#strict), so that new folders get the image’s owner.',
  ],
  VOLUME_SIZE: [
    'The claim requests another size than before. A volume can grow, but never shrinks.',
    'See [Grow a volume](../how-to/use-a-persistent-volume.md#grow-a-volume). For a smaller size, restore a dump into a new claim.',
  ],
  VOLUME_SPLIT: [
    'A folder is mounted file by file, so its files get no updates, and the image’s own files there stay visible. Or each `subPath` of an `emptyDir` became its own volume.',
    'Check that the image’s own files in that folder do no harm.',
  ],
  VOLUME_SUB_PATH: [
    'One container mounts a folder of the volume, and another can rename or delete that folder. The first container would go on writing to the old folder, and the next pod would lack those files.',
    'Let the other container change only the files inside the folder.',
  ],
  VOLUME_WITH_KEYS: [
    'A container mounts the persistent volume, and has `MNEMONIC` or access to the helper. A file that the host forges could make that container give away the app’s keys.',
    'Remove `MNEMONIC` from the container, and leave the container out of `helper_access`. Otherwise use the volume only through the SDK’s storage: see [Keep the keys away from the volume](../how-to/use-a-persistent-volume.md#keep-the-keys-away-from-the-volume).',
  ],
}
