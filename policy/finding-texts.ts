/**
 * Severity and text of each finding. A key is the finding's code, followed by a colon and a word
 * where one code has several texts.
 * @module
 */

import type { Severity } from './types.ts'
import { CDI_KERNEL_PARAMETER } from './volume-device.ts'

type FindingText<Values extends unknown[]> = {
  severity: Severity
  message: (...values: Values) => string
}

const withSeverity =
  (severity: Severity) =>
  <Values extends unknown[] = []>(
    text: string | ((...values: Values) => string),
  ): FindingText<Values> => ({ severity, message: typeof text === 'string' ? () => text : text })

const refuse = withSeverity('refuse')
const warn = withSeverity('warn')
const info = withSeverity('info')

export const FINDING_TEXTS = {
  ANNOTATIONS_TOO_LARGE: refuse(
    (size: number, limit: number) =>
      `The pod’s annotations have ${size} bytes, and Kubernetes accepts ${limit}. Move large values out of variables and arguments, into the image or "secrets set".`,
  ),
  APPLY_TOO_LARGE: warn(
    (limit: number) =>
      `Client-side "kubectl apply" copies the object into an annotation, which would exceed ${limit} bytes. Use --server-side.`,
  ),
  ARGS_DIFFER: refuse(
    (actual: string, wanted: string) =>
      `The command is ${actual}, the release's ContainerPolicy says ${wanted}.`,
  ),
  'ARGS_DIFFER:token': refuse(
    (actual: string, wanted: string) =>
      `It is ${actual}, the release's ContainerPolicy says ${wanted}.`,
  ),
  ARGS_NOT_EXACT: refuse('A macro lets the host choose an argument.'),
  'ARGS_NOT_EXACT:macro': warn('A macro in this argument is filled in by the host.'),
  BLANK_VOLUME: warn(
    'The host may attach a blank disk, and the app then starts on an empty volume. After the first start, --volume-create=false prevents such an accident.',
  ),
  'BLANK_VOLUME:served': warn(
    'The host may serve a blank disk, and the app then starts on an empty volume. To prevent such an accident, write volume_create = false under [prepare] in eigenx.release.toml after the first start.',
  ),
  BOOT_VALUES: refuse(
    (names: string) =>
      `Arguments or variables contain values that the host chooses, within a fixed shape: ${names}.`,
  ),
  CLAIM_NOT_CHECKED: warn(
    (name: string) =>
      `The file does not hold the claim ${name}. The pod starts only if it has volumeMode: Block, and its access mode must be ReadWriteOnce or ReadWriteOncePod.`,
  ),
  'CLAIM_NOT_CHECKED:served': warn(
    (name: string) =>
      `The file does not hold the claim ${name}. It must have a file system of its own, which the volume then fills, and the access mode ReadWriteOnce or ReadWriteOncePod.`,
  ),
  CLAIM_SHARED: warn(
    (name: string, others: string) =>
      `The claim ${name} is also used by ${others}. It is an encrypted block device: a pod that has it in volumeMounts does not start, and only this app can read it. Remove that use, and copy data from inside this pod.`,
  ),
  'CLAIM_SHARED:served': warn(
    (name: string, others: string) =>
      `The claim ${name} is also used by ${others}. It holds one encrypted file, which only this app can read. Remove that use, and copy data from inside this pod.`,
  ),
  CMD_OVERRIDE_DIFFERS: refuse('cmdOverride is not the end of args, so no command satisfies both.'),
  'CMD_OVERRIDE_DIFFERS:token': refuse(
    (actual: string, wanted: string) =>
      `It is ${actual}, the release's ContainerPolicy says ${wanted}.`,
  ),
  COMMAND_NOT_PINNED: refuse(
    (remedy: string) =>
      `Nothing in the release pins the command of this container, so an approved image could run anything: ${remedy}.`,
  ),
  'COMMAND_NOT_PINNED:token': refuse(
    (args: string) =>
      `The VM’s creator chose the arguments ${args}: allow them in ContainerPolicy.args or cmdOverride.`,
  ),
  CONTAINER_POLICY_INEXPRESSIBLE: refuse(
    'A Kata policy cannot fix the restart policy; pin the initdata in EIGENX_TEE_INITDATA_SHA384 or leave the field empty.',
  ),
  CONTAINER_PRIVILEGED: warn(
    (names: string) => `The container gets capabilities that reach into the guest: ${names}.`,
  ),
  CONTAINER_TYPE_UNKNOWN: refuse('The annotation must say sandbox or container.'),
  COPY_FILES: info('The host may write the files that it mounts.'),
  COPY_FILES_ANYWHERE: refuse(
    (pattern: string) => `The host may write files that match ${pattern}.`,
  ),
  DISK_SERVER: info(
    (name: string) =>
      `The StatefulSet ${name} is added. It mounts the claim, and serves the encrypted disk to the pod, which needs a podVM of 0.7.0 or later (docs/how-to/use-a-persistent-volume.md).`,
  ),
  'DISK_SERVER:autoscaled': info(
    (count: number) =>
      `The autoscaler may start ${count} replicas, so ${count} disk servers run at all times, each with its own claim. For fewer, lower the autoscaler’s maximum.`,
  ),
  ENV_DIFFERS: refuse(
    (field: string, names: string) =>
      `These variables of the release's ContainerPolicy.${field} are missing or have another value: ${names}.`,
  ),
  'ENV_DIFFERS:token': refuse(
    (name: string) =>
      `The variable ${name} of the release's ContainerPolicy is missing or has another value.`,
  ),
  ENV_NOT_IN_RELEASE: refuse(
    (names: string) =>
      `The host chose these variables: ${names}. To fix them, set EIGENX_TEE_INITDATA_SHA384, or list those of the app in ContainerPolicy.env.`,
  ),
  'ENV_NOT_IN_RELEASE:token': refuse(
    (names: string) =>
      `The VM’s creator chose these variables: ${names}; allow them in ContainerPolicy.envOverride.`,
  ),
  ENV_NAME_PADDED: refuse(
    (name: string) =>
      `The guest removes the white space from the name ${name}, so this variable can replace another.`,
  ),
  ENV_OPEN: refuse((names: string) => `The host chooses the values of these variables: ${names}.`),
  ENV_OPENS_SECRET: refuse(
    (names: string) =>
      `These variables become secrets in clear, and the release does not list them: ${names}.`,
  ),
  ENV_PATTERN: info(
    (kind: string) => `The control plane may add environment variables of the kind ${kind}.`,
  ),
  'ENV_PATTERN:listed': info(
    (count: number) => `The control plane may add environment variables of ${count} listed kinds.`,
  ),
  ENV_PATTERN_OPEN: refuse(
    (pattern: string) => `The host may add any variable that matches ${pattern}.`,
  ),
  ENV_RUNS_CODE: refuse(
    (names: string) =>
      `These variables can change what runs, and the release does not list them: ${names}.`,
  ),
  // A probe's command may hold a credential, and findings reach logs.
  EXEC_ALLOWED: refuse((count: number) => `The host may run ${count} command(s) in the container.`),
  'EXEC_ALLOWED:request': refuse(
    (first: string) => `The host may run commands in the containers, the first ${first}.`,
  ),
  GROUPS_NOT_IN_MANIFEST: warn(
    (groups: string) =>
      `Only the image’s /etc/group puts the user into the groups ${groups}, and under guest pull the node may not read it. If the program needs them, add them to the pod’s supplementalGroups.`,
  ),
  GUEST_IMAGE_WEAK: warn(
    'A stock guest image also starts without its initdata. Operators serve it only where they allow self-asserted initdata (allow_self_asserted_initdata), and the release must say EIGENX_TEE_MIN_BINDING=report_data.',
  ),
  GUEST_ROUTE_NEEDED: warn(
    'Kata’s guests make evidence for containers only with agent.guest_components_rest_api=attestation on their kernel command line, which the launch measures: set it in kernel_params of the runtime’s configuration. Podvm images of peer pods need nothing.',
  ),
  GUEST_SETTING_NOT_PINNED: refuse(
    'Only the developer may choose this value, in initdata that the release pins by EIGENX_TEE_INITDATA_SHA384.',
  ),
  GUEST_SETTING_REFUSED: refuse(
    'This is not on the list of settings that leave to the release what runs and what evidence says.',
  ),
  HOST_FILE: refuse(
    (path: string) => `The host supplies the file ${path}: the program must validate it.`,
  ),
  HOST_FILES: refuse(
    (path: string) =>
      `The host supplies the files under ${path}: the program has to check what it reads there.`,
  ),
  HOST_OPENS_SECRETS: refuse(
    'The guest would open sealed values that the host or a visitor writes here.',
  ),
  'HOST_POWER:default': refuse((request: string) => `${request} is allowed without a condition.`),
  'HOST_POWER:request': refuse((power: string) => power),
  'HOST_POWER:weak-default': warn(
    (request: string) => `${request} is allowed without a condition.`,
  ),
  'HOST_SCRIPT:path': warn(
    (path: string) =>
      `PATH includes ${path}, where the host writes files. The host can so supply programs that the container runs with the app’s keys. Mount the volume elsewhere.`,
  ),
  HOSTS_NOT_PINNED: warn(
    'The host writes /etc/hosts, so it can point localhost and hostAliases at its own server, and receive a database’s password. Set pin_hosts = true and guarded_start = true under [prepare] in eigenx.release.toml (guests from 0.6.0), or connect to 127.0.0.1.',
  ),
  HOST_SCRIPT: warn(
    (path: string) =>
      `The container runs ${path}, which the host writes. The host can so run its own code with the app’s keys. Put the script into the image, or inline into the command.`,
  ),
  IMAGE_CONFIG_UNKNOWN: refuse(
    'Variables, volumes, user and groups of the image decide whether the guest starts it, and no registry supplied them: pass the output of `skopeo inspect --config` with --image-config.',
  ),
  IMAGE_CONTRADICTS: refuse(
    (image: string) => `The reference ${image} does not carry the digest that the rules compare.`,
  ),
  IMAGE_NOT_IN_RELEASE: refuse(
    (image: string) =>
      `The image ${image} is not in the release; further containers belong into EIGENX_TEE_IMAGES.`,
  ),
  'IMAGE_NOT_IN_RELEASE:token': refuse(
    (image: string) => `The container runs ${image}, which is not the release's image.`,
  ),
  IMAGE_NOT_PINNED: refuse(
    (title: string) =>
      `The rules are ${title}, which let the host choose what a container’s root file system holds.`,
  ),
  IMAGE_REFERENCE_INVALID: refuse((image: string) => `${image} is not a valid image reference.`),
  IMAGE_SWAP: refuse(
    'On Kata 4.3 and later, the host can run a container’s command, with its variables and volumes, on another image of this pod.',
  ),
  IMAGE_VARIABLE_RESTATED: info(
    (name: string) =>
      `kubelet would replace the image’s ${name} with the address of a Service of that name, which the agent policy denies. The deployed manifest therefore repeats the image’s value. With enableServiceLinks: false that is not needed.`,
  ),
  INITDATA_FILE_MALFORMED: refuse('This is not one TOML document of at most 65536 characters.'),
  'INITDATA_FILE_MALFORMED:no-kbc': refuse(
    'The Confidential Data Hub does not start without kbc.name.',
  ),
  INITDATA_FILE_MISSING: refuse(
    (name: string) => `There is no ${name}, so a peer pod keeps the one that its host wrote.`,
  ),
  INITDATA_FILE_UNKNOWN: refuse(
    (names: string) =>
      `A guest takes ${names} and no other file; guests of some versions take this name for one of them.`,
  ),
  INITDATA_NOT_PINNED: refuse(
    (count: number, hash: string) =>
      `The release pins ${count} initdata document(s), and ${hash}… is none of them.`,
  ),
  INITDATA_PINNED: info('The release pins this exact initdata.'),
  KBS_SECRETS: warn(
    (port: number, names: string) =>
      `Despite helper_access, port ${port} serves ${names} to every container, because the CDH reads its secrets there. To withhold a variable’s secret, run "secrets set NAME --app-only". Give a registry login only the right to pull.`,
  ),
  'KBS_SECRETS:peer-pod': info(
    (port: number, names: string) =>
      `The helper’s port ${port} serves ${names} to the CDH. In a podVM, no container reaches that port.`,
  ),
  LAYERS_NOT_IN_RELEASE: refuse(
    'The release knows neither a digest nor the dm-verity roots of this image; it lists roots in EIGENX_TEE_LAYER_ROOTS.',
  ),
  LINE_TOO_LONG: warn(
    (limit: number) =>
      `A variable or argument makes a policy line longer than ${limit} bytes. Kata before 3.30 cannot load this policy.`,
  ),
  LOGS_DENIED: info(
    '"kubectl logs" will show nothing. Pass --logs-to for logs that only your team can read, or --allow-logs for logs that the host reads too. On a guest image built before eigenx-tee 0.4.0, a container without --allow-logs can block after 64 KiB of output.',
  ),
  'LOGS_DENIED:no-guard': warn(
    '"kubectl logs" will show nothing, and in a guest without the container guard a container can block after 64 KiB of output. Redirect its output to /dev/null, or pass --allow-logs, with which the host reads it.',
  ),
  'LOGS_DENIED:peer-pod': warn(
    '"kubectl logs" will show nothing. Pass --logs-to for logs that only your team can read, or --allow-logs for logs that the host reads too. On a podVM built before eigenx-tee 0.5.0, a container without --allow-logs can block after 64 KiB of output.',
  ),
  LOG_RECIPIENT: warn(
    (recipient: string) =>
      `The holder of the age key ${recipient} can read the output of the containers.`,
  ),
  GUARDED_START: info(
    'Containers start only through the container guard, which supplies their secrets and pinned files.',
  ),
  GUARD_NOT_ENFORCED: refuse(
    'The agent policy does not match the container guard’s table, so a container may start without the guard, or with other files than the pinned ones.',
  ),
  'GUARD_NOT_ENFORCED:large': refuse(
    'Operators do not compare a policy of this size with the container guard’s table; "policy explain" does. Guarded start needs a release that pins the initdata.',
  ),
  'LOGS_DENIED:guarded': info(
    '"kubectl logs" will show nothing. Pass --logs-to for logs that only your team can read, or --allow-logs for logs that the host reads too.',
  ),
  GUARD_REQUIRED: info(
    `The helper requests the pod’s key only in a guest with the container guard: a Kata guest built with eigenx-tee 0.4.0 or later, or a podVM of "image podvm".`,
  ),
  SEALED_IN_PROBE: warn(
    (names: string, guard: string) =>
      `The container guard does not cover exec probes and lifecycle hooks, and they can get the public text sealed.… in ${names}. Begin each one that uses these variables with: ${guard}`,
  ),
  SEALED_UNGUARDED: warn(
    (names: string, guard: string) =>
      `On a guest image built before eigenx-tee 0.4.0, the host can make unsealing fail, and the container then starts with the public text sealed.… in ${names}. Pass --require-guard to exclude earlier extension disks, or begin the container’s shell command with: ${guard}`,
  ),
  'SEALED_UNGUARDED:required': warn(
    (names: string, guard: string) =>
      `A guest with neither the container guard nor agent.visible_cdi_devices=true still starts the container, with the public text sealed.… in ${names}. If the operators list such a guest, begin the container’s shell command with: ${guard}`,
  ),
  'SEALED_UNGUARDED:peer-pod': warn(
    (names: string, guard: string) =>
      `In a peer pod without the container guard, the host can make unsealing fail, and the container then starts with the public text sealed.… in ${names}. Pass --require-guard, read the value with the SDK’s env(), or begin the container’s shell command with: ${guard}`,
  ),
  LOGS_READABLE: refuse(
    'The host may read the output of the containers; a release allows that by EIGENX_TEE_ALLOW_LOGS=true.',
  ),
  MORE_FINDINGS: info((count: number) => `${count} more are not listed.`),
  OTHERS_MAY_SEAL: info(
    (where: string) =>
      `The guest opens sealed values in ${where}, which others than the release may write.`,
  ),
  PERSISTENT_VOLUME: warn(
    (name: string) =>
      `The host stores the volume ${name}, encrypted. A host that can make the app store its bytes, as on any public app, can read and replace the volume’s files. Any host may roll back single sectors, clone the disk, or swap the disks of replicas.`,
  ),
  'PERSISTENT_VOLUME:served': warn(
    (name: string) =>
      `The host stores the volume ${name}, encrypted. A host that can make the app store its bytes, as on any public app, can read and replace the volume’s files. Any host sees which blocks are used and when, and may stall the app, roll back single sectors, clone the disk, or swap the disks of replicas.`,
  ),
  PIN_NOT_READ: warn(
    'These operators run the Go implementation, which compares the image’s digest alone and reads no pin: the host chooses the pod’s command, variables and agent policy.',
  ),
  POLICY_COMMON_CHANGED: refuse(
    'The patterns that the rules are built on are not those of this version of the tool.',
  ),
  POLICY_DATA_MALFORMED: refuse((expected: string) => `This must be ${expected}.`),
  'POLICY_DATA_MALFORMED:half': refuse(
    (reason: string, offset: number) =>
      `The data half is not one strict JSON object: ${reason} at offset ${offset}.`,
  ),
  POLICY_KEY_UNKNOWN: refuse('The rule set has no such key, so what it is for is unknown.'),
  'POLICY_KEY_UNKNOWN:request': refuse('What this request default allows is unknown.'),
  'POLICY_KEY_UNKNOWN:rules': refuse('The rules have no such key.'),
  POLICY_MISSING: refuse(
    'There is no policy.rego, and without one a guest allows every request of the host.',
  ),
  POLICY_TOO_LARGE: refuse('The policy is too large to be read.'),
  'POLICY_TOO_LARGE:unpinned': refuse(
    (limit: number) =>
      `Initdata of more than ${limit} bytes needs a release that pins it: set EIGENX_TEE_INITDATA_SHA384.`,
  ),
  REGISTRY_CREDENTIALS_UNUSED: warn(
    (name: string, remedy: string) => `The CDH will not use the secret ${name}. ${remedy}`,
  ),
  RELEASE_IMAGE_ABSENT: refuse(
    (image: string) => `No container runs the release's image ${image}.`,
  ),
  RESTART_POLICY_DIFFERS: refuse(
    (actual: string, wanted: string) =>
      `It is ${actual}, the release's ContainerPolicy says ${wanted}.`,
  ),
  ROOT_NOT_OF_LAYERS: refuse(
    'The root file system is not the overlay of the layers, so the host may supply it.',
  ),
  RULES_KNOWN: info((title: string) => `The rules are ${title}; they pin the image.`),
  RULES_SUPERSEDED: warn(
    (title: string, gap: string) =>
      `The rules are ${title}. ${gap} Prepare the release again to get the current rules.`,
  ),
  RULES_UNKNOWN: refuse(
    (hash: string) =>
      `The rules (SHA-256 ${hash}…) are not a known rule set ("policy rules list"), so what they allow is unknown. Use "release prepare", or pin the initdata.`,
  ),
  'RULES_UNKNOWN:no-data': refuse(
    'The policy is hand-written: it has no policy_data, so its rules are none that is known.',
  ),
  RULES_UNREVIEWED: refuse(
    (title: string) =>
      `The rules are ${title}, which are listed by name: what they enforce has not been reviewed.`,
  ),
  RULES_WITHDRAWN: refuse(
    (title: string, reason: string) =>
      `The rules are ${title}, which were withdrawn: prepare the release again. ${reason}`,
  ),
  OPEN_PORTS: info(
    (ports: string) => `Open ports: ${ports}. No other port can be reached from outside the pod.`,
  ),
  PORT_WITHOUT_TLS: warn(
    (port: string) =>
      `This opens ${port}, the APP_PORT of the HTTPS sidecar, so the host reaches the app without TLS. Remove this port or probe.`,
  ),
  PORT_CLOSED: info(
    (ports: string) =>
      `The image exposes ${ports}, which only the pod’s containers can reach. To open a port, declare it under ports.`,
  ),
  PORT_SHARED: warn(
    (port: string, names: string) =>
      `${names} use ${port}, according to the manifest or an image’s EXPOSE. A pod has one address, so only one of them can listen there. Configure another port for the others.`,
  ),
  PORT_UNDECLARED: warn(
    (ports: string) =>
      `The image exposes ${ports}, which the manifest does not declare. The host can still connect there, and every container can obtain the app key. To close undeclared ports, set declared_ports_only = true under [prepare] in eigenx.release.toml.`,
  ),
  PROBE_PORT_OPEN: warn(
    (port: string) =>
      `This probe or hook opens ${port} to the host, because kubelet connects from outside the pod. If the port is private, remove the probe or hook. Otherwise declare the port under ports.`,
  ),
  SERVICE_PORT_CLOSED: warn(
    (port: string) =>
      `The Service sends traffic to ${port}, which is closed. Declare the port under a container’s ports.`,
  ),
  SANDBOX_ID_OPEN: refuse(
    'The host may choose an id of the sandbox that changes the patterns of mounts.',
  ),
  SANDBOX_STORAGE: refuse('The host may mount more than shared memory.'),
  SCRATCH_MOUNT: info((path: string) => `An empty volume made in the guest covers ${path}.`),
  SEVERAL_IMAGES: warn(
    (count: number) =>
      `With ${count} images this pod starts only on Kata 4.2 or earlier. From 4.3 the host could run one container’s command, with its secrets and volumes, on another of these images. Set guarded_start = true, use one image for all containers, or pass --allow-image-swap if each image may be trusted with every container’s secrets.`,
  ),
  STOP_SIGNAL_DENIED: warn(
    (signal: string, admitted: string) =>
      `The agent policy denies the image’s STOPSIGNAL ${signal}, so the container is always killed instead of shutting down in order. Rebuild the image with one of ${admitted}.`,
  ),
  STORAGE_UNCHECKED: refuse(
    (driver: string) => `The host supplies what a storage of driver ${driver} holds.`,
  ),
  STRATEGY_RECREATE: warn(
    'The Deployment gets the strategy Recreate, because only one pod can have the volume. The app is down during an upgrade.',
  ),
  SYSCTL: info((name: string) => `The sysctl ${name} is set in the guest.`),
  'SYSCTL:loopback': refuse(
    (name: string) => `With the sysctl ${name}, the host can reach the guest’s loopback ports.`,
  ),
  SHORT_INITDATA: info(
    'This pod needs a podVM of eigenx-tee 0.9.0 or later, and an older podVM starts no container. To fit AWS’s user data, the annotation leaves out the agent policy’s rules, which the podVM puts back.',
  ),
  TERMINAL: warn('The container is attached to a terminal.'),
  USER_DATA_TOO_LARGE: warn(
    (cloud: string, size: number, limit: number, parts: string) =>
      `As a peer pod on ${cloud} this needs about ${size} bytes of user data, plus imagePullSecrets, and the limit is ${limit}. Its largest parts are ${parts}. Move long commands and values into a pinned file, put many files into the image, or remove variables or containers. Secrets of "secrets set --app-only" take no space.${cloud === 'GCP' ? '' : ` The limit is higher on ${cloud === 'AWS' ? 'Azure and ' : ''}Google Cloud.`}`,
  ),
  'USER_DATA_TOO_LARGE:full-form': warn(
    (size: number, limit: number, hasMethod: boolean) =>
      `As a peer pod on AWS this needs about ${size} bytes of user data, plus imagePullSecrets, and the limit is ${limit}. With ${hasMethod ? '' : 'the method aws-snp-nitrotpm in eigenx.toml and '}strict = "0.9" in eigenx.release.toml, the pod needs about 8,800 bytes less, and a podVM of eigenx-tee 0.9.0 or later.`,
  ),
  USER_NOT_IN_IMAGE: info(
    'The image does not name the user or its group. CRI-O would mount an /etc/passwd or /etc/group of the host there, which the guest refuses: add both to the image, or use containerd.',
  ),
  'VOLUME_CONVERTED:claim': warn(
    (name: string) =>
      `The claim ${name} gets volumeMode: Block. Kubernetes rejects that change to an existing claim or StatefulSet. Do not force it: replacing a claim deletes its data.`,
  ),
  'VOLUME_CONVERTED:scratch': warn(
    'The emptyDir gets medium: Memory, so its files count against the pod’s memory.',
  ),
  VOLUME_DEVICE: info(
    (path: string) => `The host attaches the disk of the persistent volume at ${path}.`,
  ),
  VOLUME_IN_HOST_FOLDER: refuse(
    (path: string) =>
      `The volume at ${path} lies in a folder of the host, which can replace it with its own files.`,
  ),
  VOLUME_LIVENESS: warn(
    'The volume stalls while its disk server restarts or moves, which can take minutes. If this probe touches the volume, Kubernetes then restarts the container. Prefer a readiness probe.',
  ),
  VOLUME_NEEDS: info(
    `A persistent volume needs Kata 3.32 or later, ${CDI_KERNEL_PARAMETER}, and a guest image that supports volumes (docs/how-to/use-a-persistent-volume.md).`,
  ),
  VOLUME_SUB_PATH: warn(
    (folder: string, writer: string) =>
      `The guest binds the subPath ${folder} before any container starts. If the container ${writer} renames, deletes or replaces that folder, this container writes to the old folder, and the next pod lacks those files. Let ${writer} change only the files inside ${folder}.`,
  ),
  VOLUME_HIDES_FILES: warn(
    (path: string) =>
      `The image has files in ${path}. Unlike Docker, the pod does not copy them into a new volume. If the app needs them, copy them with an init container: docs/how-to/compose.md#users-owners-and-the-images-files`,
  ),
  VOLUME_OWNER: warn(
    (path: string, uid: number) =>
      `In the image, ${path} belongs to user ${uid}, but a new folder of the volume belongs to root. For the image’s owner, write strict = "0.9" in eigenx.release.toml.`,
  ),
  VOLUME_NOT_WRITABLE: warn(
    (uid: number, gid: number) =>
      `This container cannot write the volume, which belongs to ${uid}:${gid}. Set fsGroup in the pod’s securityContext.`,
  ),
  'VOLUME_SPLIT:around': warn(
    (path: string) =>
      `Mounted file by file (subPath), because the host could replace the emptyDir inside this folder. The files get no updates, and the image’s own files in ${path} stay visible.`,
  ),
  'VOLUME_SPLIT:files': warn(
    (path: string) =>
      `Mounted file by file (subPath), because the guest would unseal whatever the host writes into a folder. The files get no updates, and the image’s own files in ${path} stay visible.`,
  ),
  'VOLUME_SPLIT:blocked': warn(
    (path: string, inner: string) =>
      `Mounted file by file (subPath), because kata-agent cannot mount ${inner} inside a read-only folder. The files get no updates, and the image’s own files in ${path} stay visible.`,
  ),
  MOUNT_SPELLING: warn(
    (inner: string, outer: string, remedy: string) =>
      `The host could mount ${outer} over ${inner}. ${remedy}`,
  ),
  IMAGE_VOLUME_LOST: warn(
    (path: string) =>
      `Each restart loses the data in the image’s volume ${path}. To keep the data, mount a claim there, or in a Compose file a named volume (docs/how-to/use-a-persistent-volume.md).`,
  ),
  SUB_PATH_UNKNOWN: warn(
    (path: string) =>
      `The volume has no file or folder ${path}, so the container gets an empty folder. Correct the subPath.`,
  ),
  'VOLUME_SPLIT:scratch': info(
    'Each subPath becomes an emptyDir of its own, because Kata would copy it from the host.',
  ),
  WORKING_DIRECTORY: info((path: string) => `The command starts in ${path}.`),
  'WORKING_DIRECTORY:of-others': refuse(
    (path: string) => `The command starts in ${path}, which may hold files of others.`,
  ),
}
