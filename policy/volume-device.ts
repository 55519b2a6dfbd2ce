/**
 * The names by which a pod's manifest, its agent policy and the guest refer to the persistent
 * volume. Released pods contain them, so they never change.
 * @module
 */

/** Where `volumeDevices` puts the claim's encrypted block device in a container. */
export const VOLUME_DEVICE_PATH = '/dev/eigenx-volume'

/** The kind of the CDI devices that the guest publishes once the volume is mounted. */
export const VOLUME_CDI_KIND = 'eigenx.dev/volume'

/** Kata's agent creates a container only when the CDI devices in this variable exist. */
export const CDI_VARIABLE = 'VISIBLE_CDI_DEVICES'

/** Without it on the guest's kernel command line, the agent ignores {@link CDI_VARIABLE}. */
export const CDI_KERNEL_PARAMETER = 'agent.visible_cdi_devices=true'

/** The TCP port of a peer pod's disk server. It is fixed, so that the host cannot choose another. */
export const DISK_SERVER_PORT = 10809

/** The value of {@link CDI_VARIABLE} for the container with this number in `volume.mounts`. */
export function volumeCdiDevice(container: number): string {
  return `${VOLUME_CDI_KIND}=${container}`
}
