/** Findings about initdata and its agent policy, which operators verify too. @module */
import { type Entries, GENERATE, NEEDS_PIN } from './entry.ts'

export const POLICY_CODES: Entries = {
  ARGS_DIFFER: [
    'The container’s command is not the one in the release’s ContainerPolicy.',
    'Run the released command, or publish a release with the new one.',
  ],
  ARGS_NOT_EXACT: [
    'An argument has a macro, whose value the host chooses.',
    'Write the argument without the macro.',
  ],
  BOOT_VALUES: [
    'An argument or variable contains a [value that the cluster fills](manifests-and-agent-policy.md#values-that-the-cluster-fills), such as the pod’s IP address. The host chooses that value.',
    'Write a fixed value, or let the program treat the value as untrusted.',
  ],
  CMD_OVERRIDE_DIFFERS: [
    '`cmdOverride` of the release’s ContainerPolicy contradicts its `args`, or the VM’s command.',
    'Make `cmdOverride` equal the end of the command, or leave it empty.',
  ],
  COMMAND_NOT_PINNED: [
    'The release does not fix this container’s command, so the host could run any program of the image.',
    'Pin the initdata, or list the command in the release as the message says.',
  ],
  CONTAINER_POLICY_INEXPRESSIBLE: [
    'The release’s ContainerPolicy has a restart policy, which an agent policy cannot enforce.',
    'Leave that field empty, or pin the initdata.',
  ],
  CONTAINER_PRIVILEGED: [
    'The container has capabilities, such as `SYS_ADMIN`, with which it can reach outside itself into the guest.',
    'Remove each capability that the program does not need.',
  ],
  CONTAINER_TYPE_UNKNOWN: [
    'An entry of the agent policy is marked neither as the sandbox nor as a container.',
    GENERATE,
  ],
  COPY_FILES: [
    'The host may write the files that it mounts into containers, such as `/etc/resolv.conf`.',
    'None is needed. Do not trust those files.',
  ],
  COPY_FILES_ANYWHERE: [
    'The agent policy lets the host write guest files outside the usual shared folder.',
    GENERATE,
  ],
  ENV_DIFFERS: [
    'A variable of the release’s ContainerPolicy is missing, or has another value.',
    'Set the released value, or publish a release with the new one.',
  ],
  ENV_NAME_PADDED: [
    'A variable’s name begins or ends with white space. The guest removes the white space, so this variable can replace another.',
    'Remove the white space.',
  ],
  ENV_NOT_IN_RELEASE: [
    'The container has variables that the release does not list, so the host may have chosen them.',
    'Pin the initdata, or list the variables in the ContainerPolicy.',
  ],
  ENV_OPEN: [
    'The host chooses the values of these variables, such as those of the downward API.',
    'Write fixed values, or let the program treat the values as untrusted.',
  ],
  ENV_OPENS_SECRET: [
    'The release does not list these sealed variables. The host could have put a secret into a variable that the app reveals.',
    'Pin the initdata, or list the variables in the ContainerPolicy.',
  ],
  ENV_PATTERN: [
    'The cluster may add variables of a known form, such as the addresses of Services.',
    'None is needed. Do not trust those values.',
  ],
  ENV_PATTERN_OPEN: [
    'The host may add any variable that matches a pattern that is not known to be safe.',
    GENERATE,
  ],
  ENV_RUNS_CODE: [
    'The release does not list a variable that can load code, such as `LD_PRELOAD`.',
    'Remove the variable, list it in the ContainerPolicy, or pin the initdata.',
  ],
  EXEC_ALLOWED: [
    'The host may run the commands that `policy explain` lists, at any time and any number of times.',
    'Use HTTP or TCP probes, or [check that each command is harmless](manifests-and-agent-policy.md#exec-probes-and-hooks).',
  ],
  GUARDED_START: [
    'Containers start only through the [container guard](../how-to/guarded-start.md), which supplies their secrets and verifies their files.',
    NEEDS_PIN,
  ],
  GUARD_NOT_ENFORCED: [
    'The agent policy does not match the container guard’s table, so a container may start without the guard. Operators also report this for a policy that is too large to compare.',
    'Run `policy explain`, which compares large policies too. If it reports the code, prepare the release again.',
  ],
  GUARD_REQUIRED: [
    'The helper requests the pod’s key only in a guest that has the container guard.',
    'None is needed with a guest of `image podvm` or `image extension`.',
  ],
  GUEST_SETTING_NOT_PINNED: [
    '[`aa.toml` or `cdh.toml`](manifests-and-agent-policy.md#aatoml-and-cdhtoml) has a value that only the developer may choose, such as a remote KBS.',
    'Remove the setting unless you need it. Otherwise pin the initdata.',
  ],
  GUEST_SETTING_REFUSED: [
    '`aa.toml` or `cdh.toml` has a setting that is unknown or could change what runs, such as a registry mirror.',
    'Remove the setting. Pinning the initdata does not permit it.',
  ],
  HOST_FILE: [
    'The host supplies this file, and can choose its content.',
    'Put the file into the image or [into the release](../how-to/seal-secrets.md#configuration-files), or let the program validate it.',
  ],
  HOST_FILES: [
    'The host supplies the files of this folder, and can choose their contents.',
    'Put the files into the image or [into the release](../how-to/seal-secrets.md#configuration-files), or let the program validate them.',
  ],
  HOST_OPENS_SECRETS: [
    'The guest unseals values in a place that the host or a visitor can write, which could reveal the app’s secrets.',
    'Mount the host’s files one by one, and give each `emptyDir` `medium: Memory`. Pinning the initdata does not permit this.',
  ],
  HOST_POWER: [
    'The agent policy lets the host make a request without any condition, such as running a command or replacing the policy.',
    GENERATE,
  ],
  IMAGE_CONTRADICTS: [
    'An image’s reference does not have the digest that the agent policy compares.',
    GENERATE,
  ],
  IMAGE_NOT_IN_RELEASE: [
    'A container runs an image that the release does not list.',
    'Run the released image, or publish a release that lists the new one.',
  ],
  IMAGE_NOT_PINNED: [
    'The agent policy’s rules let the host choose what a container’s root file system holds.',
    GENERATE,
  ],
  IMAGE_REFERENCE_INVALID: [
    'An image’s name is malformed.',
    'Write it as `registry/name@sha256:…`.',
  ],
  IMAGE_SWAP: [
    'From Kata 4.3, the host can run a container’s command, with its secrets and volumes, on another image of the pod.',
    'Set `guarded_start = true`, and drop `--allow-image-swap`.',
  ],
  INITDATA_FILE_MALFORMED: [
    'A file in the initdata is invalid TOML or too large, or `cdh.toml` lacks `kbc.name`.',
    'Correct the file that the finding names.',
  ],
  INITDATA_FILE_MISSING: [
    'The initdata lacks `aa.toml` or `cdh.toml`, so a peer pod would use the host’s file.',
    'Let `release prepare` write the initdata.',
  ],
  INITDATA_FILE_UNKNOWN: [
    'The initdata has a file of an unknown name, which some guests would take for a known file.',
    'Remove the file.',
  ],
  INITDATA_NOT_PINNED: [
    'The release pins other initdata than this pod’s.',
    'Deploy the current release’s `pod.yaml`, or publish the release of this pod.',
  ],
  INITDATA_PINNED: ['The release names this exact initdata by its hash.', 'None is needed.'],
  LAYERS_NOT_IN_RELEASE: [
    'The agent policy names an image by its dm-verity roots, which the release does not list.',
    'List the roots in [`EIGENX_TEE_LAYER_ROOTS`](release-pins.md), or pin the initdata.',
  ],
  LOGS_READABLE: [
    'The host may read whatever the containers print.',
    'Use [encrypted logs](../how-to/read-logs.md), or allow this with `EIGENX_TEE_ALLOW_LOGS=true`.',
  ],
  LOG_RECIPIENT: [
    'The holder of this age key can read whatever the containers print.',
    'If you do not know the key, remove it from `logs_to` or from the team.',
  ],
  MORE_FINDINGS: [
    'The list of findings was cut.',
    'Correct the listed findings, and run the command again.',
  ],
  OTHERS_MAY_SEAL: [
    'The guest would unseal values in a place that others can write. That matters only if the CDH can get secrets.',
    'None is needed, unless `HOST_OPENS_SECRETS` appears too.',
  ],
  POLICY_COMMON_CHANGED: [
    'The policy’s shared patterns are not those of its generator, so its rules may allow more than usual.',
    GENERATE,
  ],
  POLICY_DATA_MALFORMED: [
    'The policy’s data is not strict JSON, or a field has the wrong type.',
    GENERATE,
  ],
  POLICY_KEY_UNKNOWN: [
    'The policy’s data has a key whose effect this version does not know.',
    GENERATE,
  ],
  POLICY_MISSING: [
    'The initdata has no `policy.rego`, so nothing in it restricts the host.',
    GENERATE,
  ],
  POLICY_TOO_LARGE: [
    'The policy exceeds a [limit](limits.md). The limit is lower for initdata that the release does not pin.',
    'Pin the initdata, or move large values into the image.',
  ],
  RELEASE_IMAGE_ABSENT: [
    'No container of the pod runs the release’s image.',
    'Run the released image, or publish a release of the new one.',
  ],
  RESTART_POLICY_DIFFERS: [
    'The Confidential Space VM has another restart policy than the release’s ContainerPolicy.',
    'Start the VM with the released restart policy.',
  ],
  ROOT_NOT_OF_LAYERS: [
    'A container’s root file system is not made from its verified layers, so the host may supply it.',
    GENERATE,
  ],
  RULES_KNOWN: [
    'The agent policy has a known rule set, which fixes each container’s image.',
    'None is needed.',
  ],
  RULES_SUPERSEDED: [
    'The agent policy has an [older rule set](manifests-and-agent-policy.md#rule-set-versions), with the gaps that the message lists.',
    'Prepare and publish the release again.',
  ],
  RULES_UNKNOWN: [
    'This version does not know the agent policy’s rules, and cannot tell what they allow.',
    'If a newer eigenx-tee wrote the policy, update. Otherwise generate the policy with `release prepare`.',
  ],
  RULES_UNREVIEWED: [
    'The rules are known by name, but nothing is known about what they enforce.',
    GENERATE,
  ],
  RULES_WITHDRAWN: [
    'The rule set has a vulnerability, so operators refuse it even in pinned initdata.',
    'Prepare and publish the release again.',
  ],
  SANDBOX_ID_OPEN: [
    'The host may choose a sandbox id that changes which mounts the policy admits.',
    GENERATE,
  ],
  SANDBOX_STORAGE: ['The host may mount more than shared memory into the sandbox.', GENERATE],
  STORAGE_UNCHECKED: ['The policy admits a storage whose content the host supplies.', GENERATE],
  SYSCTL: [
    'The pod sets a sysctl in the guest. Some sysctls let the host reach loopback ports, and so the helper.',
    'Remove the sysctl if the message mentions loopback ports. Any other sysctl needs pinned initdata.',
  ],
  TERMINAL: ['The container is attached to a terminal.', 'Remove `tty` from the container.'],
  WORKING_DIRECTORY: [
    'The command starts in this folder. If others can write there, a relative path can load their code.',
    'Use a folder of the image, and pin the initdata.',
  ],
}
