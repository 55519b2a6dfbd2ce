/** Findings about secrets. @module */
import type { Entries } from './entry.ts'

export const SECRET_CODES: Entries = {
  CDH_PLUGIN_NEEDED: [
    'A sealed value has the [provider `eigenx`](../how-to/eigenx-provider.md), so it needs a guest whose CDH has that plugin.',
    'For a guest of `image podvm` or `image extension`, use guarded start and write `sealed.NAME`.',
  ],
  KBS_SECRETS: [
    'The helper serves these secrets to the CDH on a loopback port. Except in a peer pod, every container can read them there, despite `helper_access`.',
    'Withhold a secret with `secrets set NAME --app-only`. Give a registry login only the right to pull.',
  ],
  MNEMONIC_PUBLIC: [
    'The sealed `MNEMONIC` is publicly known, so anyone can spend from the app’s wallet.',
    'Run `secrets rm MNEMONIC` to get a derived wallet, or set a private mnemonic.',
  ],
  PLAIN_CREDENTIAL: [
    'An unsealed value [looks like a credential](plain-credentials.md). The host and the operators can read it, and disclosure makes it public for ever.',
    'Seal the value with `secrets set NAME`. Replace a credential that you have already deployed.',
  ],
  REGISTRY_CREDENTIALS_UNUSED: [
    'The release has a sealed registry login that the CDH will not use, so a private image cannot be pulled with it.',
    'Make the change that the message names: see [Private registries](../how-to/private-registries.md).',
  ],
  SEALED_IN_PROBE: [
    'An exec probe or hook can get the public text `sealed.…` in place of a secret.',
    'Use guarded start, or begin the command with the check that the message prints.',
  ],
  SEALED_UNGUARDED: [
    'In a guest without the container guard, the host can make unsealing fail. The container then starts with the public text `sealed.…` as its secret.',
    'Use guarded start, or see [If unsealing fails](../how-to/without-guarded-start.md#if-unsealing-fails).',
  ],
  SEALED_VALUE_UNKNOWN: [
    'The manifest has a sealed value that the release cannot supply. As a warning: the secrets could not be listed, so the value was not checked.',
    'Run `secrets set NAME`, or delete the entry. For the wallet, write `sealed.MNEMONIC`. After a warning, pass `--key`.',
  ],
  SECRETS_NOT_LISTED: [
    '`secrets.jwe` has an older format that cannot be listed without its key, so its registry logins are not used.',
    'Pass `--key`, or run `secrets reseal` once.',
  ],
  SECRET_UNUSED: [
    'No container gets this secret as a variable or file.',
    'Add `sealed.NAME` to a container’s `env`, or run `secrets rm NAME`. The SDK’s `getSecret()` needs no entry.',
  ],
  UNSEALING_SLOW: [
    'On Azure, the CDH needs seconds for each sealed variable, which can exceed Kata’s time limit for creating a container.',
    'Use guarded start, and write each value as `sealed.NAME`.',
  ],
  VARIABLE_PLACEHOLDER: [
    'A reference such as `$PASSWORD` will not be replaced, so the program gets that text and not the secret. Or a secret has characters that its placeholder does not allow.',
    'Write `sealed.NAME` as the whole value, or follow the [rules for placeholders](../how-to/seal-secrets.md#a-secret-inside-a-url-or-a-file).',
  ],
}
