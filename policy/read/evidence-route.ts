/**
 * Can the containers of a guest have evidence made?
 *
 * Guests start `api-server-rest`, which answers a plain GET on 127.0.0.1:8006 in the network of the
 * pod. With its feature `all` or `attestation` it has evidence made over whatever 64 bytes the URL
 * names. An app that fetches URLs for its visitors then gives them evidence for an RSA key of their
 * own, and operators answer that evidence with the app's key.
 *
 * Sources: guest-components, api-server-rest/src/main.rs (the default is `resource`);
 * cloud-api-adaptor, podvm/files/etc/systemd/system/api-server-rest.service (`--features all`);
 * kata-containers, src/agent/README.md (agent.guest_components_rest_api, the default is
 * `resource`).
 * @module
 */

/**
 * Where a guest says how it starts the server, later ones above earlier ones: podVM images in a
 * unit, images with our helper in an addition to it, Kata on the command line.
 */
export const REST_SERVER_FILES: readonly string[] = [
  '/etc/systemd/system/api-server-rest.service',
  '/etc/systemd/system/api-server-rest.service.d/eigenx-helper.conf',
  '/proc/cmdline',
]

/**
 * @param text - What `REST_SERVER_FILES` hold, in their order: the last line of a kind is in force.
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
