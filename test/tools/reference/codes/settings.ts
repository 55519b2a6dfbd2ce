/** Findings about eigenx.toml, eigenx.release.toml, and a deployment that differs from its release. @module */
import type { Entries } from './entry.ts'

export const SETTING_CODES: Entries = {
  APP_ID_SPELLING: [
    '`app_id` has capital letters. Keys depend on the exact spelling.',
    'Keep the capitals if the app was published with them. Otherwise write the id in lower case.',
  ],
  AWS_HELPER_IN_POD: [
    'The helper would run as a container. A container that reaches the NitroTPM could have it vouch for any attestation report.',
    'Drop `--with-helper`, and build the guest with `image podvm`.',
  ],
  AWS_METHOD_NOT_PINNED: [
    'The attestation method trusts AWS, so operators refuse it unless the release allows it.',
    'Under `[pins]`, set `methods = ["aws-snp-nitrotpm"]`.',
  ],
  CONFIG_MISSING: [
    'The pod was prepared without `eigenx.toml`. It gets no key, and the folder cannot be published.',
    'Pass `--config eigenx.toml`.',
  ],
  CONFIG_WARNING: [
    '`eigenx.toml` is valid, but has a setting that may not do what you expect.',
    'Correct the [setting](eigenx-toml.md) that the message names.',
  ],
  DISK_SERVER_DIFFERS: [
    'The manifest’s disk server does not match the pod or the release, so a pod may not find its disk.',
    'Deploy the disk server of `release/pod.yaml`. Keep its name and claim, and scale it together with the app.',
  ],
  GCP_HELPER_IN_POD: [
    'The helper would run as a container. A container that reaches Google’s vTPM could have it vouch for any attestation report.',
    'Drop `--with-helper`, and build the guest with `image podvm`.',
  ],
  GCP_METHOD_NOT_PINNED: [
    'The attestation method trusts Google, so operators refuse it unless the release allows it.',
    'Under `[pins]`, set `methods = ["gcp-snp-vtpm"]`.',
  ],
  GUESTS_NOT_PINNED: [
    'The release is not restricted to particular guests, because the network does not list the guests of one of its methods by measurement.',
    'Leave that method out of `methods` under `[pins]`.',
  ],
  GUEST_ANNOTATION: [
    'With this annotation, Kata may boot a guest of another measurement, which gets no key.',
    'Remove the annotation, and size the guest with resource limits.',
  ],
  GUEST_DIFFERS: [
    'The deployed pod selects another guest than the release expects, as by its runtime class or CPU limits. That guest may get no key.',
    'Undo the change, or prepare the release with it: see [Check a deployment](../how-to/check-a-deployment.md#remedies).',
  ],
  GUEST_IMAGE_WEAK: [
    'A helper sidecar runs in a stock guest, which does not prove its initdata. Operators refuse such a pod by default.',
    'Use a [hardened guest](../how-to/production.md), or accept the [weaker guarantee](../how-to/without-guarded-start.md#a-guest-without-a-helper).',
  ],
  GUEST_ROUTE_NEEDED: [
    'A helper sidecar needs the guest’s attestation route, which Kata’s guests close by default.',
    'Add the message’s parameter to the runtime’s `kernel_params`. Peer pods need nothing.',
  ],
  GUEST_VCPUS: [
    'The pod’s CPU limits decide the guest’s number of vCPUs, and each number has its own SEV-SNP measurement. A guest whose measurement is not listed gets no key.',
    'After a warning, change the limits, or have the operators list that measurement and run `release prepare --network FILE`.',
  ],
  INSPECT: [
    'This predicts the verdict that users will get from `inspect`. A release that exposes the key fails until the app rotates its key.',
    'Before you publish, remove any [setting that fails](../security/releases-and-verdicts.md#settings-that-fail).',
  ],
  MASTER_KEY_NOT_PINNED: [
    '`eigenx.toml` has no master public key, so each pod trusts what it reads from the chain at its start.',
    'Add the line that `release master-key` prints.',
  ],
  METHOD_NOT_PINNED: [
    'The helper uses an attestation method that the release does not allow, so the pod gets no key.',
    'Make `attestation.method` in `eigenx.toml` agree with `methods` under `[pins]`.',
  ],
  NOT_COMPARED: [
    'A part of the deployment was missing or unreadable, so a difference from the release could go unnoticed.',
    'Supply what the message names, and [check again](../how-to/check-a-deployment.md).',
  ],
  NO_TCB_GRACE: [
    'The release’s pins give TDX hosts no grace period. Operators on Intel’s early channel refuse its pods on the day that Intel publishes a fix.',
    'For a [grace period](../how-to/collateral.md#give-tdx-hosts-notice), remove `tdx_statuses` under `[pins]`, and `tcb-grace` from `refuse_marks`.',
  ],
  OPTIONS_NOT_SAVED: [
    'This run had flags that `eigenx.release.toml` lacks, so another checkout would prepare another release.',
    'Write the printed lines under `[prepare]`.',
  ],
  PIN_NOT_READ: [
    '`eigenx.toml` names no EpochLog or bootstrap server, as for operators of eigenx-kms-go. Those compare only the image’s digest, so the host chooses the command and variables.',
    'Use operators that run eigenx-tee, or [migrate yours](../how-to/migrate-from-eigenx-kms-go.md).',
  ],
  POD_DIFFERS: [
    'The deployed pod differs from the released one, as after a patch or a webhook. The guest will deny the difference.',
    'Undo the change, or put it into your manifest and release again: see [Check a deployment](../how-to/check-a-deployment.md#remedies).',
  ],
  PROJECT_NOT_PINNED: [
    'The release admits VMs of every Google Cloud project. Any customer who can forge a vTPM’s PCRs could get the app key.',
    'Under `[pins]`, set `machines` to a list with your project number.',
  ],
  PUBLIC_ENV_CHANGED: [
    '`eigenx.release.toml` replaces or removes a public value or pin that the release folder had.',
    'If you did not intend that, write the earlier value into `eigenx.release.toml`.',
  ],
  PUBLIC_ENV_KEPT: [
    'A public value or pin exists only in `release.json`, so a new release folder would lack it.',
    'Move the entry to `eigenx.release.toml`.',
  ],
  RELEASE_DIFFERS: [
    'The manifest has no pod with the release folder’s initdata. A pod with other initdata gets no key.',
    'Run `release prepare` again, publish the release, and deploy its `pod.yaml`.',
  ],
  RPC_URLS_PUBLIC: [
    '`eigenx.toml` has RPC URLs. The host and every operator can read them, including their API keys.',
    'Use `operators.bootstrap_urls`, and give commands the URLs in `EIGENX_RPC_URLS`.',
  ],
  RUNTIME_CLASS_DIFFERS: [
    'The manifest, the settings or the network file name different runtime classes. Another class may boot a guest that gets no key.',
    'Name the network’s class everywhere.',
  ],
  RUNTIME_CLASS_MISSING: [
    'The pod has no runtime class, so it starts outside a TEE and gets no key.',
    'Set `runtimeClassName`, or pass `--runtime-class`.',
  ],
  SECRET_IN_MANIFEST: [
    'The manifest holds a Kubernetes Secret, which a commit would show to every reader of the repository.',
    'Apply the Secret separately, or seal its values with `secrets set NAME`.',
  ],
  SETTING_UPDATED: [
    'The command changed `eigenx.release.toml` to follow the network file.',
    'Review the change, and commit the file.',
  ],
}
