import type { NewSecret, SecretsFiles } from '../../secrets/edit.ts'

export type ImportOptions = SecretsFiles & {
  /** The address of the account that publishes the app. */
  owner?: string | undefined
  delivery?: NewSecret['delivery']
  /** An empty value may replace one that is not empty. */
  allowEmpty?: boolean
  /** Standard output is JSON, so the command asks nothing. */
  json?: boolean | undefined
  /** The next release is published with `--disclose`. */
  disclose?: boolean | undefined
}
