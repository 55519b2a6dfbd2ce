/**
 * Why a manifest cannot be released, each reason with its remedy, and the report that names all of
 * them in one error.
 * @module
 */

import { configInvalid, type EigenxError } from '../../sdk/errors.ts'

/** The path of a refusal that is about no field. No message shows it: the file has its own name. */
export const WHOLE_FILE = 'pod.yaml'
/** Refusals that one error lists. */
const MAX_LISTED = 100

type Text = { message: string; hint: string }
const text = (message: string, hint: string): Text => ({ message, hint })
const fixed = (message: string, hint: string) => (): Text => text(message, hint)

const REMOVE = 'Remove the field.'
const USE_OWN_VOLUME = 'Use a PersistentVolumeClaim for data, or an emptyDir for temporary files.'
const IMAGE_VOLUMES = 'docs/reference/manifests-and-agent-policy.md#an-images-volume'
const USE_STORAGE = 'keep the data in object storage (eigenx-tee/storage)'
const USE_SEALED = 'Run "secrets set NAME", and write the sealed value that it prints.'
const SET_USER = 'Set runAsUser and runAsGroup.'
const DEVICES = 'Devices come from the host, and the agent policy admits none.'

const REFUSALS = {
  'access-closes-agent': fixed(
    'helper_access closes port 8006, which attestation.aa_url in eigenx.toml names.',
    'Remove aa_url. The helper then uses the Attestation Agent’s socket.',
  ),
  'access-mount': (path: string) =>
    text(
      `helper_access mounts the helper’s socket at /run/eigenx, which conflicts with the volume at ${path}.`,
      'Mount the volume elsewhere. At /run, mount only a writable emptyDir that no other container has; that also replaces an image’s VOLUME.',
    ),
  'access-unfiltered': fixed(
    'helper_access needs the container guard and its packet filter.',
    'Set guarded_start = true and declared_ports_only = true under [prepare] in eigenx.release.toml.',
  ),
  'access-unknown': (name: string, containers: string) =>
    text(
      `helper_access lists ${name}, but the pod’s containers are ${containers}.`,
      'Correct helper_access under [prepare] in eigenx.release.toml. For no container, write helper_access = [].',
    ),
  'added-later': fixed('The host would add ephemeral containers to a running pod.', REMOVE),
  'all-capabilities': fixed(
    'With all capabilities a container controls the guest.',
    'Name the capabilities that it needs.',
  ),
  'boot-value-ambiguous': (name: string) =>
    text(
      `$(${name}) stands for the cluster’s value in one place, and for something else in another.`,
      `Define ${name} once, before its first use, and do not escape it.`,
    ),
  'boot-value-as-program': fixed(
    'The host would choose the program.',
    'Write the first word of the command without $(NAME).',
  ),
  'capability-unknown': (name: string) =>
    text(`Linux has no capability ${name}.`, 'Check its spelling.'),
  'cdi-variable': fixed(
    'This variable selects the persistent volume and the container guard, and "release prepare" sets it.',
    'Remove the variable.',
  ),
  'cdi-variable-of-image': fixed(
    'The image sets VISIBLE_CDI_DEVICES, which selects the persistent volume and the container guard.',
    'Rebuild the image without the variable.',
  ),
  'claim-beside-disk': fixed(
    'The runtime may attach a blank disk for this emptyDir, which the guest could format as the persistent volume.',
    'Set medium: Memory, or pass --convert-volumes to have it set.',
  ),
  'claim-block': (name: string) =>
    text(
      `The claim ${name} has volumeMode: Block, but a peer pod’s disk is an encrypted file on a file system.`,
      'Remove volumeMode. An existing claim cannot change its mode: create one with another name, and restore a dump into it.',
    ),
  'claim-covers': (path: string) =>
    text(
      `The persistent volume would hide the mount at ${path}.`,
      'Move that mount out of the volume’s folder, or let an init container copy its files into the volume.',
    ),
  'claim-covers-image': (path: string) =>
    text(
      `The image declares the volume ${path}, inside the persistent volume’s folder.`,
      `Mount the claim at ${path}, or in a folder that does not contain it.`,
    ),
  'claim-dns': fixed(
    'The guest finds the disk server of its volume through the cluster’s DNS.',
    REMOVE,
  ),
  'claim-has-files': (name: string, field: string) =>
    text(
      `The claim ${name} has a file system, which the host can read, and its ${field} refers to existing data.`,
      'Create a new claim with volumeMode: Block, and restore a dump into it.',
    ),
  'claim-host-file': (file: string) =>
    text(
      `The guest finds its disk server through the cluster’s DNS and the pod’s own ${file}, and would read this file instead.`,
      'Remove this mount, or give the file another name.',
    ),
  'claim-helper-sidecar': fixed(
    'A helper sidecar cannot mount a persistent volume.',
    `Put the helper into the guest image and omit --with-helper, or ${USE_STORAGE}.`,
  ),
  'claim-many-mounts': (limit: number) =>
    text(`The claim is mounted more than ${limit} times.`, 'Mount it once in each container.'),
  'claim-many-nodes': (name: string) =>
    text(
      `The claim ${name} is ReadWriteMany, and two guests on one disk would destroy its file system.`,
      'Use ReadWriteOncePod or ReadWriteOnce.',
    ),
  'claim-many-pods': (name: string) =>
    text(
      `Several pods would use the claim ${name}, and only one can have its disk.`,
      'Run one replica, or use a StatefulSet with volumeClaimTemplates.',
    ),
  'claim-mount-path': fixed(
    'The path of a persistent volume has at most 1,024 characters, and no control characters.',
    'Mount it elsewhere.',
  ),
  'claim-no-server': fixed(
    'The persistent volume of a peer pod needs a disk server, which prepareRelease does not add.',
    'Use the command "release prepare" or "deploy".',
  ),
  'claim-not-block': (name: string) =>
    text(
      `The claim ${name} has volumeMode: Filesystem (the default), so the host could read and change its files.`,
      'For a new claim, set volumeMode: Block, or pass --convert-volumes to have it set. An existing claim or StatefulSet cannot change its mode: create one with another name, and restore a dump into it.',
    ),
  'claim-read-only': (name: string) =>
    text(
      `The disk of the claim ${name} would be read-only, and the guest must write its journal.`,
      'Use ReadWriteOncePod or ReadWriteOnce, and set readOnly only in volumeMounts.',
    ),
  'claim-second': (first: string) =>
    text(
      `A pod can have one persistent volume, and it already mounts ${first}.`,
      'Mount a folder of that volume here, with subPath.',
    ),
  'claim-server-name': (object: string) =>
    text(`The volume’s disk server needs the name of the file’s ${object}.`, 'Rename that object.'),
  'claim-shared': fixed(
    'A sidecar or second main container can mount the persistent volume only in a peer pod. A local runtime unplugs the disk when a container that uses it ends.',
    'Mount it in one main container and in init containers only. Share temporary files through an emptyDir with medium: Memory.',
  ),
  'claim-size': (name: string, mebibytes: number) =>
    text(
      `The claim ${name} must request at least ${mebibytes}Mi.`,
      'Set resources.requests.storage, such as 10Gi.',
    ),
  'claim-sub-path': fixed(
    'This is no folder of the persistent volume.',
    'Write a relative path of at most 1,024 characters, without ".." or control characters.',
  ),
  'config-map-key': (name: string) =>
    text(`The ConfigMap ${name} has no such key.`, 'Add the key, or set optional: true.'),
  'config-map-missing': (name: string) =>
    text(
      `The file does not hold the ConfigMap ${name}, so the host would choose the values.`,
      'Put the ConfigMap into the same file, or write the values.',
    ),
  'config-map-value': (name: string) =>
    text(
      `The ConfigMap ${name} has a value that is not a string, so Kubernetes refuses it.`,
      'Put numbers, true and false into quotes.',
    ),
  device: fixed(DEVICES, REMOVE),
  'device-named': (name: string) =>
    text(`${name}: ${DEVICES}`, 'Remove the resource. GPUs are not supported yet.'),
  'encrypted-for-hub': fixed(
    'The CDH needs a key for the image’s layers, and cannot reach a helper sidecar.',
    'Put the helper into the guest image, or name another KBS with --cdh.',
  ),
  'field-invalid': (reason: string) =>
    text(
      `${reason}.`,
      /expected string, received (?:number|boolean)/.test(reason)
        ? 'Put the value into quotes.'
        : 'Correct the value.',
    ),
  'field-unknown': fixed(
    'Kubernetes has no field of that name there, or none that is known here.',
    'Check its spelling and indentation.',
  ),
  'group-alone': fixed(
    'The image names no user, and the node refuses a group alone.',
    'Set runAsUser, too.',
  ),
  'group-unknown': (uid: number) =>
    text(`The group of user ${uid} is unknown without the image's /etc/passwd.`, 'Set runAsGroup.'),
  'hook-command': fixed(
    'By default the host may not run commands in the container.',
    'Use a sleep or httpGet hook, or admit exactly this command with --allow-exec-probes.',
  ),
  'host-alias': (line: string) =>
    text(
      `${line} is not an IP address and a host name in lower case.`,
      'Write each entry as { ip: 127.0.0.1, hostnames: [db] }.',
    ),
  'host-alias-name': (name: string) =>
    text(
      `Kubernetes refuses the host name ${name}.`,
      'Use lower-case letters, digits, and inner dots and hyphens. With guarded_start and pin_hosts, a name may also have underscores.',
    ),
  'host-aliases-many': (limit: number) =>
    text(
      `The pod has more than ${limit} host aliases.`,
      'Mount /etc/hosts from a ConfigMap, with subPath.',
    ),
  'image-malformed': (image: string) =>
    text(`${image} is not an image reference.`, 'Write it as registry/name@sha256:…'),
  'image-mutable': (pinned: string) =>
    text(
      'The image is named by a mutable tag.',
      `Write ${pinned}, which it is now, or pass --resolve-tags.`,
    ),
  'image-variable': fixed(
    'The image’s configuration has a variable without a name, or PATH without a value.',
    'Rebuild the image.',
  ),
  'image-volume': (path: string) =>
    text(
      `The image declares the volume "${path}", and the host would fill it.`,
      `Mount the persistent volume at ${path}: a named volume in a Compose file, or a claim in a manifest. See ${IMAGE_VOLUMES}`,
    ),
  'image-without-digest': (image: string) =>
    text(
      `${image} names no sha256 digest, so it can become another image at any time.`,
      'Write the image as name@sha256:…',
    ),
  'line-too-long': (limit: number) =>
    text(
      `A variable or an argument is too long for the guest, which takes ${limit} bytes.`,
      'Put the value into the image, or into a secret.',
    ),
  'mapped-users': fixed('The host would choose the mapping of user ids.', REMOVE),
  'mount-name': fixed(
    'The agent policy admits only letters, digits and "._-" in the last step of this path.',
    'Mount it under another name.',
  ),
  'mount-on-kernel': fixed(
    'A volume here would cover the container’s root, /dev, /proc or /sys.',
    'Mount it elsewhere.',
  ),
  'mount-propagation': fixed('The agent policy admits no mount propagation.', REMOVE),
  'names-twice': fixed('Two containers have one name.', 'Rename one.'),
  'namespace-of-host': fixed(
    'The pod runs in its own VM, and cannot share a namespace with the node.',
    REMOVE,
  ),
  'no-command': fixed(
    'The manifest gives no command, and the image is not known offline.',
    "Write the command (and args) into the manifest, or give the image's configuration.",
  ),
  'no-such-container': (name: string) =>
    text(`No container has the name ${name}.`, 'Correct --app-container.'),
  'no-such-user': (name: string) => text(`The image has no user ${name}.`, SET_USER),
  'no-text': fixed(
    'It holds a NUL character or a lone surrogate (\\ud800 to \\udfff), which the guest refuses.',
    'Encode binary data as base64.',
  ),
  'no-volume': fixed(
    'The pod has no volume of that name.',
    'Add it to volumes, or to the volumeClaimTemplates of a StatefulSet.',
  ),
  'compose-file': () =>
    text(
      'This is a Compose file, and a release needs a Kubernetes manifest.',
      '"eigenx-tee init --compose FILE" writes one: docs/how-to/compose.md.',
    ),
  'no-workload': (found: string, known: string) =>
    text(
      `The file holds no pod and no workload${found && `, only ${found}`}.`,
      `These kinds can be released: ${known}. For another kind, prepare the pod that its controller creates.`,
    ),
  'one-workload': (found: string) =>
    text(
      `The file holds ${found}; a release is about one.`,
      'Where there are several, --workload names yours.',
    ),
  'part-of-scratch': fixed(
    'Kata copies a subPath of an emptyDir from the host, and another mount overlaps this one.',
    'Give the folder an emptyDir of its own, or mount the whole volume.',
  ),
  'path-at-boot': fixed(
    'The path would be chosen at boot.',
    'For an emptyDir, remove subPathExpr: each pod has its own volume. For a ConfigMap or Secret, use subPath.',
  ),
  privileged: fixed(
    'A privileged container controls the guest.',
    'Remove the field, and add the capabilities that the container needs.',
  ),
  'probe-command': fixed(
    'By default the host may not run commands in the container.',
    'Use an HTTP, TCP or gRPC probe, or admit exactly this command with --allow-exec-probes.',
  ),
  'reaches-tpm': (names: string) =>
    text(
      `With ${names} a container reaches the TPM or the TEE’s report device, which the attestation method or helper_access reserves for the helper.`,
      'Remove the capability.',
    ),
  'recursive-read-only': fixed('The guest does not support it.', 'Use readOnly.'),
  'restart-all': fixed(
    'RestartAllContainers would run init containers again, which the agent policy denies.',
    'Let the pod end, and its workload create a new one.',
  ),
  'runs-as-root': fixed('The node would not start it: it runs as root.', 'Set runAsUser.'),
  'sealed-after-blank': fixed(
    'The value would stay sealed, because it begins with white space.',
    'Remove the white space before "sealed.".',
  ),
  'sealed-at-boot': fixed(
    'The host would choose a part of a sealed value.',
    'Write the sealed value without $(NAME).',
  ),
  'sealed-file': fixed(
    'The host could replace a sealed file with another secret of the app, or with its own value.',
    'Set guarded_start = true, write sealed.NAME as the file’s content, and mount no file of the host with it (docs/how-to/seal-secrets.md).',
  ),
  'sealed-for-hub': fixed(
    'The CDH would open the value, and cannot reach a helper sidecar.',
    'Seal it with "secrets set --app-only", and read it in the app with getSecret().',
  ),
  'sealed-in-folder': fixed(
    'The guest would open sealed values that the host writes into this folder.',
    'Mount single files: put the ConfigMap or Secret into the same file, list its items, or use subPath.',
  ),
  'sealed-in-text': (name: string) =>
    text(
      `$(${name}) would stay sealed: the guest opens only the whole value of a variable.`,
      `Let the program or its shell read $${name}, or seal the whole value. With guarded_start = true, a variable can also contain \${sealed.NAME}.`,
    ),
  'placeholder-at-boot': fixed(
    'The host would choose a part of the text around a secret.',
    'Write this value without a $(NAME) that the cluster fills in.',
  ),
  'placeholder-ambiguous': fixed(
    'The value has a placeholder for a secret, and also such a text that is escaped or made by $(NAME).',
    'Move one of the two into another variable.',
  ),
  'placeholder-in-command': (name: string) =>
    text(
      `$(${name}) would keep its placeholder: the guard fills secrets into variables and files, not into commands.`,
      `Let the program or its shell read $${name}.`,
    ),
  'placeholder-of-mnemonic': (name: string, secret: string) =>
    text(
      `${name} would have the mnemonic inside other text.`,
      `Write sealed.${secret} as a whole variable or file.`,
    ),
  'placeholder-after-escape': (name: string, placeholder: string) =>
    text(
      `In ${name}, ${placeholder} continues an escape or a reference that begins with \\, %, & or $, so the secret could stand for any character.`,
      'Seal the whole value. To keep that text as it is, write $$ for its $ in a variable, or put the file into binaryData.',
    ),
  'sealed-in-volume': fixed(
    'Others write files into this volume, and the guest would open sealed values there.',
    'Seal with "secrets set --app-only". For temporary files, an emptyDir with medium: Memory works too.',
  ),
  'secret-of-host': fixed(
    'Variables of a Secret would come from the host, which must not know them.',
    USE_SEALED,
  ),
  'shared-processes': fixed(
    'Each container could read the memory and the variables of the others, including the helper’s keys.',
    'Remove the field; containers reach each other at localhost.',
  ),
  'standard-input': fixed('Standard input is closed to the host.', REMOVE),
  'stop-signal': (signals: string) =>
    text(`The guest passes on only ${signals}.`, 'Use one of them.'),
  'sysctl-loopback': fixed(
    'With this sysctl the host can reach the helper’s loopback ports, and so the app’s keys.',
    'Remove it.',
  ),
  'sysctl-of-node': fixed('This sysctl is not namespaced, and nodes refuse it.', 'Remove it.'),
  terminal: fixed('Terminals are closed to the host.', REMOVE),
  'termination-log': fixed('Only /dev/termination-log is supported.', REMOVE),
  'too-much-text': (limit: number) =>
    text(
      `The container’s arguments and variables exceed the limit of ${limit} characters.`,
      'Shorten them, or check for $(NAME) references that multiply.',
    ),
  'user-unknown': (name: string) =>
    text(`The id of the image’s user ${name} is unknown without its /etc/passwd.`, SET_USER),
  'value-at-boot': (name: string) =>
    text(
      `The cluster chooses the value of $(${name}) at boot, and the policy cannot constrain it.`,
      'Let the program read the variable, or write the DNS name of the service.',
    ),
  'value-of-host': fixed(
    'The value would come from the host, which must not know or choose it.',
    `Write the value itself. For a secret: ${USE_SEALED.replace('Run', 'run')}`,
  ),
  'variable-name': (name: string) =>
    text(
      `The variable name ${name} begins or ends with white space, which the guest removes.`,
      'Remove the white space, in the manifest or in the image.',
    ),
  'volume-device': fixed(
    'The container would get a raw disk, which the host can read and change.',
    'Name the claim in volumeMounts, and the guest encrypts and mounts it. If this file is the output of "release prepare", prepare its source instead.',
  ),
  'volume-in-host-folder': fixed(
    'This volume lies inside a folder that the host writes, so the host could replace it with its own files.',
    'Mount it outside that folder, or mount single files there: put the ConfigMap or Secret into the same file, list its items, or use subPath.',
  ),
  'volume-of-host': fixed(
    'The host could read and change everything in this volume.',
    USE_OWN_VOLUME,
  ),
  'marked-twice': fixed(
    'This command already has the container guard’s marker, which "release prepare" adds.',
    'Prepare your own manifest, not the pod.yaml of a release folder.',
  ),
  'guard-entry': (field: string, reason: string) =>
    text(
      `The container guard would refuse this container’s ${field}: ${reason}.`,
      'docs/reference/limits.md lists the limits of guarded start.',
    ),
  'pinned-in-host-folder': (destination: string) =>
    text(
      `${destination} lies in a folder that the host writes, so the host could replace the pinned files.`,
      'Mount the pinned files elsewhere, or mount each of the host’s files with subPath.',
    ),
  unmountable: (path: string) =>
    text(
      `kata-agent refuses the mount path ${path}, like every path that contains ".." or begins with "/proc".`,
      'Write another path. For a VOLUME of the image, rebuild the image.',
    ),
  'mount-point-read-only': (path: string) =>
    text(
      `kata-agent cannot mount ${path} inside this read-only folder.`,
      'Combine the files in one projected volume, or mount each file of the folder with subPath.',
    ),
  misnested: (inner: string, outer: string, remedy: string) =>
    text(
      `The path ${inner} leads through the mount at ${outer}, so the host could choose where it ends.`,
      remedy,
    ),
  'pinned-in-image-volume': (path: string, volume: string) =>
    text(
      `The pinned ${path} lies in the image’s volume ${volume}, where the host could hide it.`,
      `Mount the file outside ${volume.slice(1, -1)}, or put the file into the image. See ${IMAGE_VOLUMES}`,
    ),
  'guard-table-size': (size: number, limit: number) =>
    text(
      `The list of the pod’s pinned files, sealed variables and settings takes ${size} bytes. Together with eigenx.toml, the limit is ${limit} bytes.`,
      'Put files into the image, and give each container only the files and variables that it needs. Every line of an env_file counts for each service that has the file, so delete the lines without a value.',
    ),
  'pinned-file-covered': (path: string) =>
    text(
      `The host could mount its own file over the pinned file ${path}.`,
      'Remove that file from the pinned volume, or move one of the two mounts.',
    ),
  'pinned-misnested': (inner: string, outer: string, remedy: string) =>
    text(`The host could mount ${outer} over the pinned ${inner}.`, remedy),
  'pinned-file-size': (key: string, most: number) =>
    text(
      `The ConfigMap’s file ${key} is larger than ${most} bytes.`,
      'Put the file into the image.',
    ),
  'unpinned-volume': (annotation: string, name: string) =>
    text(
      `The annotation ${annotation} names ${name}, which is not a volume of the pod.`,
      'List names of spec.volumes, separated by commas.',
    ),
  'guard-table': fixed(
    'eigenx.toml has a [container_guard] table, which "release prepare" writes.',
    'Remove the table from eigenx.toml, and pass --require-guard or --logs-to.',
  ),
  'guard-unavailable': fixed(
    '--guarded-start, --require-guard and --logs-to need the container guard, which a guest without the helper does not have.',
    'Use a guest image with the helper, or omit these options.',
  ),
  'guard-without-config': fixed(
    '--guarded-start, --require-guard and --logs-to are written into eigenx.toml.',
    'Pass --config.',
  ),
  'filter-unavailable': fixed(
    'declared_ports_only needs the container guard to install a packet filter, and a guest without the helper has no guard.',
    'Use a guest image with the helper, or remove the setting.',
  ),
  'filter-unguarded': fixed(
    'declared_ports_only needs guarded start, or the host could boot a guest without the packet filter.',
    'Set guarded_start = true under [prepare] in eigenx.release.toml.',
  ),
  'filter-removable': (capabilities: string) =>
    text(
      `With ${capabilities}, the container could remove the packet filter of declared_ports_only.`,
      'Remove the capability, or remove the setting and let private services listen on 127.0.0.1.',
    ),
  'port-invalid': fixed(
    'declared_ports_only opens only TCP and UDP ports from 1 to 65535.',
    'Write a port as { containerPort: 3000 }. A probe takes a number, or the name of one of its container’s ports.',
  ),
  'too-many-ports': (most: number) =>
    text(`declared_ports_only opens at most ${most} ports.`, 'Declare fewer ports.'),
  'log-recipients': (most: number, found: string) =>
    text(
      `--logs-to takes up to ${most} X25519 age recipients${found}.`,
      'Pass what "secrets public-key" or "age-keygen -y" prints.',
    ),
  'logs-twice': fixed(
    '--allow-logs shows the output to the host, and --logs-to hides it.',
    'Pass only one of them.',
  ),
  'volume-table': fixed(
    'eigenx.toml has a [volume] table, which "release prepare" derives from the pod’s claim.',
    'Remove the table from eigenx.toml.',
  ),
} satisfies Record<string, (...values: never[]) => Text>

export type RefusalKind = keyof typeof REFUSALS
type Values<Kind extends RefusalKind> = Parameters<(typeof REFUSALS)[Kind]>

/** Records a refusal. It may return, so that one run finds the others too. */
export type Refuse = <Kind extends RefusalKind>(
  kind: Kind,
  path: string,
  ...values: Values<Kind>
) => void

/** The reason and the remedy of a refusal. */
export const textOf = (kind: RefusalKind, values: readonly unknown[]): Text =>
  Reflect.apply(REFUSALS[kind], undefined, values)

export function podInvalid(
  path: string,
  message: string,
  hint?: string,
): EigenxError<'CONFIG_INVALID'> {
  const at = path === WHOLE_FILE ? '' : `, at ${path}`
  return configInvalid(path, `the pod manifest cannot be released as it is${at}: ${message}`, {
    hint,
  })
}

export function podRefusal<Kind extends RefusalKind>(
  kind: Kind,
  path: string,
  ...values: Values<Kind>
): EigenxError<'CONFIG_INVALID'> {
  const { message, hint } = textOf(kind, values)
  return podInvalid(path, message, hint)
}

export const refuseAtOnce: Refuse = (kind, path, ...values) => {
  throw podRefusal(kind, path, ...values)
}

export type RefusalReport = {
  refuse: Refuse
  /** @throws EigenxError CONFIG_INVALID with every refusal so far, and the path of the first */
  throwIfRefused: (lineOf: (path: string) => number) => void
}

export function createRefusalReport(): RefusalReport {
  const found = new Map<string, Text & { path: string }>()
  return {
    refuse: (kind, path, ...values) => {
      found.set(`${kind} ${path} ${values}`, { path, ...textOf(kind, values) })
    },
    throwIfRefused: (lineOf) => {
      const [first, ...others] = found.values()
      if (first === undefined) return
      if (others.length === 0)
        throw podInvalid(first.path, `${first.message} (line ${lineOf(first.path)})`, first.hint)
      const lines = [first, ...others]
        .slice(0, MAX_LISTED)
        .map(({ path, message, hint }) => `- ${path} (line ${lineOf(path)}): ${message}\n  ${hint}`)
      if (found.size > MAX_LISTED) lines.push(`- and ${found.size - MAX_LISTED} more`)
      const head = `the pod manifest cannot be released as it is, for ${found.size} reasons:`
      throw configInvalid(first.path, [head, ...lines].join('\n'))
    },
  }
}
