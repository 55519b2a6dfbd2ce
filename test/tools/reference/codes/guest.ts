/** Findings about a guest image and its kernel command line. @module */
import type { Entries } from './entry.ts'

export const GUEST_CODES: Entries = {
  AGENT_ENVIRONMENT: [
    'A guest service has a variable that replaces the agent policy, or skips the verification of sealed secrets.',
    'Remove the variable from the unit.',
  ],
  AGENT_WITHOUT_POLICY: [
    'kata-agent was built without policy support, and allows every request of the host.',
    'Build kata-agent with `AGENT_POLICY=yes`.',
  ],
  ANCHOR_NOT_ENFORCED: [
    'The guest can apply other initdata than its attestation evidence names.',
    'Meet the [anchor’s conditions](../how-to/custom-guests.md#check-an-image), as `image add-helper` does.',
  ],
  CMDLINE_UNREADABLE: [
    'The kernel command line has a form that the kernel may read differently than the check does.',
    'Pass one line of printable ASCII, without what the message names.',
  ],
  DEFAULT_POLICY_ALLOWS: [
    'The image’s default agent policy may allow requests before the initdata replaces it.',
    'Install a default policy that denies every request.',
  ],
  DEFAULT_POLICY_UNKNOWN: [
    'The default agent policy is not in the image, so it is not measured.',
    'Install a default policy that denies every request.',
  ],
  EVIDENCE_FOR_EVERYBODY: [
    'Any container, and any SSRF bug in one, can request attestation reports and so get the app key.',
    'Limit `api-server-rest` to the feature `resource`.',
  ],
  HOST_DISK: [
    'A unit or mount can use disks that the VM’s launcher attaches.',
    'Run `image add-helper` again, and remove your own units and mounts that use a disk.',
  ],
  HOST_INPUT: [
    'A systemd generator or SysRq acts on input of the VM’s launcher.',
    'Remove the file that the finding names, and run `image add-helper` again.',
  ],
  HOST_SHELL: [
    'A debug console, an autologin or a login service lets the host run commands in the guest.',
    'Remove that setting or unit.',
  ],
  HOST_WRITES_FILES: [
    'The host can write the agent’s configuration, or any file through cloud-init.',
    'Put the agent’s configuration into the image, and disable cloud-init.',
  ],
  PARAMETER_MISSING: [
    'The kernel command line lacks a parameter that the guest’s integrity needs.',
    'Add the parameter that the message prints.',
  ],
  PARAMETER_REPEATED: [
    'A kernel parameter occurs twice, so one value can override the other.',
    'Remove one of the two.',
  ],
  PARAMETER_UNKNOWN: ['A kernel parameter is not known to be safe.', 'Remove the parameter.'],
  PARAMETER_VALUE: [
    'A kernel parameter has an unexpected value, or the command line is too long.',
    'Set the value that the message expects. If the message names an old disk, build that disk again.',
  ],
  PCR_8_OPTIONAL: [
    'The guest ignores a failure to measure its initdata into PCR 8.',
    'Remove the `-` before the unit’s command.',
  ],
  STARTS_BEFORE_INITDATA: [
    'A guest service starts even if the initdata could not be provisioned.',
    'Add the provisioning unit to the service’s `Requires=` and `After=`.',
  ],
  STARTS_WITHOUT_INITDATA: [
    'The guest keeps booting if its initdata is invalid.',
    'Set `FailureAction=poweroff`, and remove any `-` before the command of `ExecStart`.',
  ],
}
