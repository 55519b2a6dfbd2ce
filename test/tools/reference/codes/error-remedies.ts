/** What to do about each error. sdk/errors.ts has the meanings. @module */
import type { ErrorCode } from '../../../../sdk/errors.ts'

export const ERROR_REMEDIES: Readonly<Record<ErrorCode, string>> = {
  CONFIG_INVALID: 'Correct the field that `path` names.',
  REQUEST_INVALID: 'Correct the argument that `path` names.',
  INPUT_TOO_LARGE: 'Send less: see [Limits](limits.md).',
  RATE_LIMITED: 'Retry after `retryAfterSeconds`.',
  OVERLOADED: 'Retry after `retryAfterSeconds`. If that lasts, the operator needs more capacity.',
  TIMEOUT: 'Retry, or raise `timeoutMs`. Check the service that `what` names.',
  METHOD_DISABLED:
    'Use another method, or ask the operators to enable this one. In a pod, check [`helper_access`](../how-to/guarded-start.md#helper-access).',
  METHOD_UNKNOWN: 'Correct the method’s name, or ask the operator to upgrade.',
  METHOD_NOT_READY:
    'Retry in a minute. If that lasts, the operator must check its connection to the issuer.',
  EVIDENCE_MALFORMED:
    'Send the evidence unchanged, and check that its [format is supported](compatibility.md#evidence).',
  EVIDENCE_INVALID:
    'Do not trust this evidence. `verify --explain` shows the failed [check](checks.md).',
  EVIDENCE_NOT_ALLOWED:
    'Use a guest and a host that the [operators](../how-to/reference-values.md) and the [release](release-pins.md) allow.',
  TCB_TOO_OLD: 'Update the host’s firmware and microcode, or move the pod. Then start a new pod.',
  REPORT_DATA_MISMATCH:
    'Request new evidence for this request, with a REPORT_DATA version that the operator accepts.',
  EVIDENCE_STALE:
    'Attest again. Check that the pod’s bootstrap servers or RPC providers follow the chain.',
  EVIDENCE_REPLAYED: 'Request new evidence for each grant.',
  BINDING_TOO_WEAK: 'Use a [hardened guest](../how-to/production.md) that the operators list.',
  INITDATA_INVALID:
    'Deploy the manifest that `release prepare` wrote, with its annotation unchanged.',
  INITDATA_MISMATCH: 'Give the helper the initdata with which the pod was started, unchanged.',
  POLICY_TOO_PERMISSIVE: 'Look up each [finding](findings.md).',
  APP_ID_INVALID: 'Write `0x` and 40 hex digits.',
  APP_ID_MISMATCH: 'Use the app id exactly as the pod’s `eigenx.toml` spells it.',
  APP_UNKNOWN: 'Check the app id and the network, or publish the first release.',
  APP_NOT_RUNNING: 'Run `release status`. `release start` starts a stopped app.',
  RELEASE_NOT_FOUND:
    'Publish a release, and wait for its confirmation. With `released`, use RPC providers that keep old events.',
  RELEASE_AMBIGUOUS:
    'Wait until the confirmation is final. If the error stays, publish the release again, alone in its block.',
  RELEASE_INVALID: 'Correct what `reason` names, and publish a new release.',
  RELEASE_MISMATCH: 'Deploy the current release’s `pod.yaml`, or publish the release of this pod.',
  DELEGATION_REFUSED:
    'Check the gateway and the key in the [tenant’s contract](../how-to/delegate-decryption.md).',
  NOT_APP_CREATOR: 'Sign with the key of the app’s owner or of an admin.',
  CHAIN_UNAVAILABLE: 'Retry. If that lasts, check or replace the RPC providers.',
  CHAIN_DISAGREES: 'Retry. If that lasts, replace the provider that differs.',
  CONTRACT_UNEXPECTED: 'Check the chain id and the contract’s address.',
  OPERATOR_SET_INVALID:
    'Check the operator set’s id, and have the member [register](../how-to/join-and-leave.md) correctly.',
  CHAIN_WRITE_FAILED:
    'Check the account’s ETH and permission, and whether the transaction was mined since. Then retry.',
  COLLATERAL_UNAVAILABLE: 'The operator must [fetch the collateral](../how-to/collateral.md).',
  KEY_NOT_READY: 'Wait for the DKG. `kms status` shows its progress.',
  KEY_VERSION_NOT_FOUND: 'Check the client’s clock, and request the active version.',
  KEY_SHARE_MISSING: 'Use the other operators. This operator gets a share at the next reshare.',
  QUORUM_NOT_REACHED:
    'Read each operator’s code in `refusals`: see [Troubleshoot a pod](../how-to/troubleshooting-a-pod.md#read-the-error).',
  OPERATORS_DISAGREE: 'Retry in a minute. If that lasts, compare the operators with `kms status`.',
  KEY_MISMATCH:
    'Check that the master public key and the operators belong to one network. If the app’s wallet was meant to change, restart the app.',
  POINT_INVALID: 'Check that the public key or signature was copied whole.',
  SHARE_INVALID: 'Check that the shares are unchanged, and come from different operators.',
  CIPHERTEXT_INVALID:
    'Check the app, key generation and name for which the data was encrypted. Restore damaged data from a backup.',
  RSA_KEY_INVALID: 'Send an RSA public key of the form and size that the message names.',
  PEER_UNAUTHENTICATED: 'Run `kms doctor` on the sender, to check its registration and clock.',
  DEALING_INVALID:
    'The dealing is ignored. If that repeats, have the dealer check its node and version.',
  COMPLAINT_INVALID:
    'The complaint is ignored. If that repeats, have the sender check its node and version.',
  CANDIDATE_INVALID:
    'The output is refused. If no epoch completes, see the [runbook](../how-to/alert-runbook.md).',
  CERTIFICATE_INVALID:
    'The certificate is refused. Check that its sender belongs to the same network.',
  BODY_UNAVAILABLE: 'Check that the operators can reach each other, with `kms doctor`.',
  STORE_CORRUPT:
    'Keep the store. Check its path and key file, or [restore a backup](../how-to/back-up-and-restore.md) to another path.',
  AUDIT_LOG_BROKEN:
    'Keep the log, and compare it with an earlier [export](../how-to/audit-key-requests.md). Find out who could write it.',
  STORE_TOO_NEW: 'Run the newer version again.',
  STORE_UNAVAILABLE: 'Check the disk’s space and permissions, or the connection to the database.',
  SIGNER_FAILED: 'Check the signer’s URL, and that the signer has the operator’s key.',
  AGENT_UNREACHABLE:
    'On a laptop, start the app with `eigenx-tee sim -- COMMAND`. In a pod, [check the runtime class](../how-to/troubleshooting-a-pod.md).',
  NOT_IN_TEE:
    'Check the pod’s runtime class and the host’s hardware. On a laptop, use the simulator.',
  AGENT_PROTOCOL:
    'Check that the endpoint is the right program, and that no proxy changes its responses.',
  VERSION_UNSUPPORTED: '[Upgrade](../how-to/upgrade.md#minimum-versions) the older side.',
  TLS_CERTIFICATE_UNAVAILABLE:
    'Check the domain’s DNS and CAA records, and port 80: see [HTTPS](../how-to/https.md).',
  SEALED_VALUE: 'Do not use the value. The SDK’s `doctor()` tells why it is still sealed.',
  SECRET_NOT_FOUND: 'Run `secrets set NAME`, and deploy.',
  INTERNAL: 'Report the bug, with the process’s log.',
}
