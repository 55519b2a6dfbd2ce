/**
 * The texts whose fingerprints releases have recorded on chain as ids of the host's permissions. They are
 * a stored format: a finding's message may change, and these texts may not. Pure.
 * @module
 */
import { originOf } from '../../../policy/findings.ts'
import type { Finding } from '../../../policy/types.ts'

export const LOGS_ID_TEXT = 'The host may read the output of the containers (logs).'
export const execIdText = (command: string): string => `The host may run ${command} at any time.`

/** By the key in `FINDING_TEXTS`, from the finding's values. */
const ID_TEXTS: Readonly<Record<string, (...values: readonly unknown[]) => string>> = {
  BLANK_VOLUME: () =>
    'The host may attach a blank disk, and the app then starts on an empty volume. Once the disks are formatted, --volume-create=false forbids that.',
  'BLANK_VOLUME:served': () =>
    'The cluster may serve a blank disk, and the app then starts on an empty volume. Once the disks are formatted, volume_create = false under [prepare] forbids that.',
  BOOT_VALUES: (names) =>
    `Arguments or variables contain values that the host chooses, within a fixed shape: ${names}.`,
  CONTAINER_PRIVILEGED: (names) =>
    `The container gets capabilities that reach into the guest: ${names}.`,
  ENV_OPEN: (names) => `The host chooses the values of these variables: ${names}.`,
  ENV_PATTERN: (kind) => `The control plane may add environment variables of the kind ${kind}.`,
  'ENV_PATTERN:listed': (count) =>
    `The control plane may add environment variables of ${count} listed kinds.`,
  'EXEC_ALLOWED:request': (first) =>
    `The host may run commands in the containers, the first ${first}.`,
  HOST_FILE: (path) => `The host supplies the file ${path}: the program must validate it.`,
  HOST_FILES: (path) =>
    `The host supplies the files under ${path}: the program has to check what it reads there.`,
  IMAGE_SWAP: () =>
    'On Kata 4.3 and later, the host can run a container’s command, with its variables and volumes, on another image of this pod.',
  LOG_RECIPIENT: (recipient) =>
    `The holder of the age key ${recipient} can read the output of the containers.`,
  PERSISTENT_VOLUME: (name) =>
    `The host stores the volume ${name}, encrypted. It may roll back single sectors, clone the disk, or swap the disks of replicas.`,
  'PERSISTENT_VOLUME:served': (name) =>
    `The cluster stores the volume ${name}, encrypted, and serves it to the NBD client of the guest’s kernel. It sees which blocks are used and when. It may stall the app, roll back single sectors, clone the disk, or swap the disks of replicas.`,
  VOLUME_IN_HOST_FOLDER: (path) =>
    `The volume at ${path} lies in a folder of the host, which can replace it with its own files.`,
}

/** Other warnings, such as those about another tool's rules, only appear in a plan: no flag depends on their ids. */
export function idTextOf(finding: Finding): string {
  const { kind = '', values = [] } = originOf(finding) ?? {}
  return ID_TEXTS[kind]?.(...values) ?? finding.message
}
