/** The files by which the parts of the container guard find each other in a guest. @module */

export const GUARD_FOLDER = '/run/eigenx-guard'
export const CDI_FOLDER = '/run/cdi'

/** In the CDI folder. It exists once kata-agent has run the guard of a pod that requires it. */
export const GUARD_CDI_FILE = 'eigenx-guard.json'

// In the guard's folder.
/** Exists if the release lets the host read plain output. */
export const PLAIN_OUTPUT_FILE = 'plain-output'
/** Exists once the guard has seen that the pod has guarded start, and has installed any packet filter. */
export const RELAY_FILE = 'relay'
/** A bind mount of the pod's network namespace, which the guest makes at boot. */
export const NETWORK_FILE = 'network'
export const FILES_FOLDER = 'files'
export const ROOTS_FOLDER = 'roots'

export const CDH_SOCKET = '/run/confidential-containers/cdh.sock'
/** On the helper's Unix socket. The container's name follows. */
export const SECRETS_ROUTE = '/guard/secrets/'
export const WALLET_ROUTE = '/guard/wallet'

/** Not a RuntimeDirectory= of systemd, which would delete the mounted data when the unit stops. */
export const VOLUME_FOLDER = '/run/eigenx-volume'
/** Exists while a peer pod's volume is not open, and says why. */
export const VOLUME_REFUSAL_FILE = `${VOLUME_FOLDER}/refusal`
