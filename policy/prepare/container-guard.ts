/**
 * Makes a pod require the guest's container guard, or warns of what a guest without it allows.
 *
 * The requirement is in two places that the initdata pins. Each container requests a CDI device that
 * only the guard publishes, so an agent with `visible_cdi_devices` creates none without it. And
 * eigenx.toml gets a table, with which an earlier helper does not start, and a current one requests no
 * key until the guard has run. Any other agent still starts the containers, so a warning remains.
 * With guarded start, the marker (`marker.ts`) replaces the device and closes that gap.
 * @module
 */
import {
  cleanRecipient,
  describeWrongRecipient,
  isX25519Recipient,
} from '../../sdk/node/age-recipient.ts'
import { GUARD_CDI_DEVICE, GUARD_TABLE, MAX_LOG_RECIPIENTS } from '../container-guard.ts'
import { finding } from '../findings.ts'
import type { Finding } from '../types.ts'
import { CDI_VARIABLE } from '../volume-device.ts'
import type { PreparedContainer } from './container.ts'
import { isPeerPod } from './persistent-volume.ts'
import { mapContainers, type Pod } from './pod-spec.ts'
import { type Refuse, WHOLE_FILE } from './refusals.ts'
import { isSealed } from './resources.ts'

/** The fields of `prepareRelease`'s input that concern the guard. */
type PrepareInput = {
  files: Readonly<Record<string, string>>
  logsTo?: readonly string[]
  allowLogs?: boolean
  requireGuard?: boolean
  guardedStart?: boolean
  helperImage?: string
}

/** @returns The table for eigenx.toml; empty if the release does not require the guard. */
export function describeGuard(input: PrepareInput, refuse: Refuse): string {
  const recipients = [...new Set(input.logsTo?.map(cleanRecipient))].sort()
  if (!input.requireGuard && !input.guardedStart && recipients.length === 0) return ''
  if (input.helperImage !== undefined) refuse('guard-unavailable', WHOLE_FILE)
  if (input.files['eigenx.toml'] === undefined) refuse('guard-without-config', WHOLE_FILE)
  if (recipients.length > 0 && input.allowLogs === true) refuse('logs-twice', WHOLE_FILE)
  const wrong = recipients.find((recipient) => !isX25519Recipient(recipient))
  if (wrong !== undefined)
    refuse('log-recipients', WHOLE_FILE, MAX_LOG_RECIPIENTS, describeWrongRecipient(wrong))
  else if (recipients.length > MAX_LOG_RECIPIENTS)
    refuse('log-recipients', WHOLE_FILE, MAX_LOG_RECIPIENTS, `, but found ${recipients.length}`)
  const list = recipients.map((recipient) => `  ${JSON.stringify(recipient)},\n`).join('')
  return `\n[${GUARD_TABLE}]\n${list && `logs_to = [\n${list}]\n`}`
}

/** @param pod - Only its persistent volume may have set the variable so far. */
export function requestGuardDevice(pod: Pod): Pod {
  return mapContainers(pod, (container) => {
    const env = container.env ?? []
    const ofVolume = env.find(({ name }) => name === CDI_VARIABLE)
    const value = [...(ofVolume ? [ofVolume.value] : []), GUARD_CDI_DEVICE].join(':')
    const others = env.filter((one) => one !== ofVolume)
    return { ...container, env: [...others, { name: CDI_VARIABLE, value }] }
  })
}

const shellCheck = (name: string): string => `case "$${name}" in sealed.*) exit 1 ;; esac`

export function checkSealedVariables(
  pod: Pod,
  { name, env, commands: [command = [], ...probes] }: PreparedContainer,
  isGuardRequired: boolean,
  hasGuardedStart: boolean,
): Finding[] {
  const sealed = Object.keys(env).filter((variable) => isSealed(env[variable] ?? ''))
  const path = `pod.yaml#${name}.env`
  const check = (
    kind: `SEALED_UNGUARDED${'' | ':peer-pod' | ':required'}` | 'SEALED_IN_PROBE',
    commands: PreparedContainer['commands'],
  ): Finding[] => {
    const names = sealed.filter((one) =>
      commands.some((words) => !words.some((word) => word.includes(shellCheck(one)))),
    )
    const checks = names.map(shellCheck).join('; ')
    return names.length === 0 ? [] : [finding(kind, path, names.join(', '), checks)]
  }
  const unguarded = isPeerPod(pod) ? 'SEALED_UNGUARDED:peer-pod' : 'SEALED_UNGUARDED'
  const kind = isGuardRequired ? 'SEALED_UNGUARDED:required' : unguarded
  return [...check(kind, hasGuardedStart ? [] : [command]), ...check('SEALED_IN_PROBE', probes)]
}

/** For a release whose policy denies the host all output. */
export function reportDeniedLogs(pod: Pod, hasSidecar: boolean, hasGuardedStart: boolean): Finding {
  const path = 'policy.rego#policy_data.request_defaults.ReadStreamRequest'
  if (hasGuardedStart) return finding('LOGS_DENIED:guarded', path)
  const kind = hasSidecar
    ? 'LOGS_DENIED:no-guard'
    : isPeerPod(pod)
      ? 'LOGS_DENIED:peer-pod'
      : 'LOGS_DENIED'
  return finding(kind, path)
}
