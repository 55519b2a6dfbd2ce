/**
 * Detects whether a guest lets its containers request attestation evidence.
 *
 * Guests start `api-server-rest`, which serves plain GET requests on 127.0.0.1:8006 in the pod's
 * network. With its feature `all` or `attestation`, it returns evidence for any report data in the
 * URL. An SSRF bug in the app then gives an attacker evidence for the attacker's RSA key, and with
 * it the app key.
 *
 * Sources: guest-components, api-server-rest/src/main.rs (the default is `resource`);
 * cloud-api-adaptor, podvm/files/etc/systemd/system/api-server-rest.service (`--features all`);
 * kata-containers, src/agent/README.md (agent.guest_components_rest_api, the default is
 * `resource`).
 * @module
 */

/**
 * The files that configure the server, in ascending precedence: a podVM's unit, our drop-in for
 * that unit from `add-helper` or `image podvm`, and Kata's kernel command line.
 */
export const REST_SERVER_FILES: readonly string[] = [
  '/etc/systemd/system/api-server-rest.service',
  '/etc/systemd/system/api-server-rest.service.d/eigenx-helper.conf',
  '/run/systemd/system.control/api-server-rest.service.d/eigenx-helper.conf',
  '/proc/cmdline',
]

/**
 * @param text - The contents of `REST_SERVER_FILES`, in order. The last setting of each kind
 *   applies.
 */
export function opensEvidenceRoute(text: string): boolean {
  const last = (pattern: RegExp) => [...text.matchAll(pattern)].at(-1)?.[1] ?? ''
  const command = last(/^ExecStart=(.*)$/gm)
  const parameter = last(/(?:^|\s)agent\.guest_components_rest_api=(\w+)/g)
  const server = /api-server-rest\s(.*)/.exec(command)?.[1] ?? ''
  return (
    /(?:--features|-f)[\s=]+["']?(?:all|attestation)\b/.test(server) ||
    /^(?:all|attestation)$/.test(parameter)
  )
}
