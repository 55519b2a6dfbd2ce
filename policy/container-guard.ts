/**
 * The names by which a release requires the guest's container guard. Released pods contain them, so
 * they never change.
 * @module
 */

/** The table of eigenx.toml. A helper that does not know it refuses to start. */
export const GUARD_TABLE = 'container_guard'

/** The guard publishes this CDI device when kata-agent first runs it. */
export const GUARD_CDI_KIND = 'eigenx.dev/guard'
export const GUARD_CDI_NAME = '1'
export const GUARD_CDI_DEVICE = `${GUARD_CDI_KIND}=${GUARD_CDI_NAME}`

/** Each one adds 131 characters to every log line. */
export const MAX_LOG_RECIPIENTS = 16

/** No file exists below this path, so a command that begins with it runs only under the guard. */
export const MARKER_ROOT = '/proc/eigenx-guard/'

/** The marker: the first word of each command of a container with guarded start. */
export const markerOf = (container: string): string => `${MARKER_ROOT}2/${container}`
