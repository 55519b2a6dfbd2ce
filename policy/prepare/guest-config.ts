/** The files of initdata that configure the Attestation Agent and the CDH. @module */

import { type PlatformRow, rowOfMethod } from '../../sdk/wire/platforms.ts'
import { finding } from '../findings.ts'
import { tryParseSettings } from '../judge/guest-settings.ts'
import type { Finding } from '../types.ts'
import { asRecord } from './resources.ts'

type Files = Readonly<Record<string, string>>

/** The secret that holds the `auth.json` of private registries. */
export const REGISTRY_CREDENTIALS = 'default/credential/registry'
const CREDENTIALS_SETTING = `authenticated_registry_credentials_uri = "kbs:///${REGISTRY_CREDENTIALS}"`
/** The KBS of the helper in the guest image. */
const BROKER = 'http://127.0.0.1:8009'

/**
 * Both files are always written, because a guest without them uses its host's. The helper needs
 * only evidence from the Attestation Agent, which requires no KBS.
 */
export function guestFiles(needs: { broker: boolean; credentials: boolean }): {
  'aa.toml': string
  'cdh.toml': string
} {
  const url = needs.broker || needs.credentials ? BROKER : ''
  return {
    'aa.toml': url === '' ? '[token_configs]\n' : `[token_configs.kbs]\nurl = "${url}"\n`,
    'cdh.toml': `socket = "unix:///run/confidential-containers/cdh.sock"
credentials = []

[kbc]
name = "${url === '' ? 'offline_fs_kbc' : 'cc_kbc'}"
url = "${url}"
${needs.credentials ? `\n[image]\n${CREDENTIALS_SETTING}\n` : ''}`,
  }
}

/** Where the CDH reads registry logins; empty if cdh.toml does not say. */
export function credentialsUri(files: Files): string {
  const { image } = asRecord(tryParseSettings(files['cdh.toml'] ?? ''))
  return String(asRecord(image).authenticated_registry_credentials_uri ?? '')
}

/** For a release that has registry credentials. */
export function checkCredentials(files: Files, hasSidecar: boolean): Finding[] {
  if (!hasSidecar && credentialsUri(files).endsWith(`/${REGISTRY_CREDENTIALS}`)) return []
  const remedy = hasSidecar
    ? 'It cannot reach a helper sidecar: use imagePullSecrets, or put the helper into the guest image.'
    : `Add ${CREDENTIALS_SETTING} to [image] of your cdh.toml.`
  return [finding('REGISTRY_CREDENTIALS_UNUSED', 'cdh.toml', REGISTRY_CREDENTIALS, remedy)]
}

/** The platform whose method eigenx.toml names. */
export function namedPlatform(files: Files): PlatformRow | undefined {
  const { attestation } = asRecord(tryParseSettings(files['eigenx.toml'] ?? ''))
  return rowOfMethod(asRecord(attestation).method)
}
