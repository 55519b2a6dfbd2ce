/** Findings about a pod's manifest: its images, ports, variables, logs and size. @module */
import type { Entries } from './entry.ts'

export const MANIFEST_CODES: Entries = {
  ANNOTATIONS_TOO_LARGE: [
    'The pod’s annotations, which hold its initdata, exceed the limit of Kubernetes.',
    'Move large variables and arguments into the image, or into a secret.',
  ],
  APPLY_TOO_LARGE: [
    'An object is too large for client-side `kubectl apply`, which copies the object into an annotation.',
    'Use `deploy`, or `kubectl apply --server-side`.',
  ],
  GROUPS_NOT_IN_MANIFEST: [
    'Only the image’s `/etc/group` gives the user a group. The node may not read that file, and the program then runs without the group.',
    'If the program needs the group, add it to the pod’s `supplementalGroups`.',
  ],
  HOSTS_NOT_PINNED: [
    'The host writes `/etc/hosts`. It can point `localhost` or an alias at its own server, and receive a database’s password.',
    'Set `pin_hosts = true` and `guarded_start = true`, or connect to 127.0.0.1.',
  ],
  HOST_SCRIPT: [
    'A command or `PATH` names a file that the host writes, so the host can run its own code with the app’s keys.',
    'Put the script into the image or the command, and keep the host’s folders out of `PATH`.',
  ],
  IMAGE_CONFIG_UNKNOWN: [
    'No registry supplied the image’s variables, volumes and user, which the agent policy must list.',
    'Log in to the registry, or pass the output of `skopeo inspect --config` with `--image-config`.',
  ],
  IMAGE_ENCRYPTED: [
    'The node will try to unpack the image’s encrypted layers, and fail with `ErrImagePull`.',
    'Give the node the nydus snapshotter, and the pod the annotation that the message names.',
  ],
  IMAGE_LAYER_UNSUPPORTED: [
    'A layer has an empty PAX value, so a guest with guest-components of August 2026 or later fails with `Failed to unpack layer`. Only the layers that the command downloads anyway are checked.',
    'Rebuild the image with another builder, or on a newer base image.',
  ],
  IMAGE_PLACEHOLDER: [
    'The manifest names an image of `simulator.invalid`, which exists only in the simulator.',
    'Name your own image.',
  ],
  IMAGE_PRIVATE: [
    'The image is private, and the guest has no login for its registry. The pod will not start.',
    'Give the guest a [registry login](../how-to/private-registries.md).',
  ],
  IMAGE_VARIABLE_RESTATED: [
    'kubelet would replace a variable of the image with a Service’s address, so the deployed manifest repeats the image’s value.',
    'None is needed. With `enableServiceLinks: false`, nothing is repeated.',
  ],
  LINE_TOO_LONG: [
    'A variable or argument makes a line of the agent policy too long for Kata before 3.30.',
    'Use a later Kata, or move the value into a file.',
  ],
  LISTEN_ADDRESS: [
    'A Node.js server that listens on `$HOSTNAME` cannot be reached by the pod’s other containers. As a note: the container gets `HOSTNAME=0.0.0.0`.',
    'After a warning, set `HOSTNAME` to `0.0.0.0`, or raise [`strict`](release-pins.md#strict).',
  ],
  LOGS_DENIED: [
    '`kubectl logs` will show nothing. In a guest without the container guard, a container can also block after 64 KiB of output.',
    'Set `logs_to` for [logs that only your team can read](../how-to/read-logs.md).',
  ],
  LOGS_UNREADABLE: [
    '`logs_to` names the team, but no signed `secrets.jwe` lists the team, or a member has no X25519 key.',
    'Run `secrets add-recipient` with each reader’s X25519 public key.',
  ],
  OPEN_PORTS: [
    'Only the listed ports can be reached from outside the pod. The host can connect to each of them.',
    'If a listed port is private, remove it from `ports` and from the probes.',
  ],
  PORT_CLOSED: [
    'The image exposes a port that the manifest does not declare, so only the pod’s containers can reach it.',
    'None is needed for a private port. Declare a public port under `ports`.',
  ],
  PORT_SHARED: [
    'Two containers use the same port. A pod has one address, so only one of them can listen there.',
    'Configure another port for one of the programs.',
  ],
  PORT_UNDECLARED: [
    'The image exposes a port that the manifest does not declare, and the host can still connect to it.',
    'Set `declared_ports_only = true`: see [Ports](../how-to/guarded-start.md#ports).',
  ],
  PORT_WITHOUT_TLS: [
    'A port, probe or hook would let the host reach the app without the HTTPS sidecar. With the setting `https`, such a probe or hook is left out.',
    'Remove that entry, or give it a port that serves nothing private.',
  ],
  PROBE_PORT_OPEN: [
    'A probe or hook opens an undeclared port to the host, because kubelet connects from outside the pod.',
    'If the port is private, remove the probe or hook. Otherwise declare the port.',
  ],
  PULL_SECRET_SIZE: [
    '`imagePullSecrets` count against AWS’s limit on user data. EC2 creates no podVM if they do not fit.',
    '[Seal the login](../how-to/private-registries.md), which then takes no user data.',
  ],
  REGISTRY_LOGIN_EXPIRES: [
    'The registry login is a cloud’s short-lived access token. A pod that starts after its expiry cannot pull the image.',
    'Use a [lasting login](../how-to/private-registries.md), or another registry.',
  ],
  SERVICE_PORT_CLOSED: [
    'A Service sends traffic to a port that the pod’s packet filter closes.',
    'Declare the port under a container’s `ports`.',
  ],
  SEVERAL_IMAGES: [
    'The pod has several images and no guarded start, so it starts only on Kata 4.2 or earlier.',
    'Set `guarded_start = true`, or see the [other choices](manifests-and-agent-policy.md#several-images).',
  ],
  SHORT_INITDATA: [
    'To fit AWS’s user data, the pod gets the [short form of its initdata](manifests-and-agent-policy.md#the-short-form). An older podVM starts no container.',
    'Check that the cluster’s podVM has the version that the message names.',
  ],
  STOP_SIGNAL_DENIED: [
    'The agent policy denies the image’s `STOPSIGNAL`, so the container is killed without an orderly shutdown.',
    'Rebuild the image with one of the signals that the message lists.',
  ],
  TAG_MOVED: [
    'A tag names another digest than in the earlier release, so other code will get the app key.',
    'If you did not expect a new image, write the earlier digest after the tag.',
  ],
  TAG_RESOLVED: [
    'The release runs the digest that this tag has now.',
    'None is needed. Write the digest into the manifest, so that every checkout releases the same image.',
  ],
  USER_DATA_TOO_LARGE: [
    'The initdata exceeds a cloud’s limit on user data, so that cloud creates no podVM.',
    'Shrink the parts that the message lists, for example by moving files into the image: see [Size limits](manifests-and-agent-policy.md#size-limits).',
  ],
  USER_NOT_IN_IMAGE: [
    'The image does not name the container’s user or group. CRI-O would mount the host’s `/etc/passwd` or `/etc/group`, which the guest refuses.',
    'None is needed with containerd. For CRI-O, add the user and group to the image.',
  ],
  VARIABLE_TWICE: ['A container’s `env` has the same entry twice.', 'Delete one entry.'],
  YAML_KEY_TWICE: [
    'A YAML key is set twice. As in Kubernetes, the later value counts.',
    'Delete the value that you do not want.',
  ],
}
