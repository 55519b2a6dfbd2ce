/** Validates a measurements file before it is merged, so that an error names that file. Pure. @module */
import { attestationSection } from '../../kms/config/attestation.ts'
import { inCamelCase, snakeCase } from '../../kms/config/operator-toml.ts'
import { NetworkSection, type Table } from '../../kms/network/file.ts'
import { configInvalid } from '../../sdk/errors.ts'

/**
 * @param added - What the file adds to a network file.
 * @throws EigenxError CONFIG_INVALID
 */
export function checkGuestFields({ network = {}, attestation = {} }: Table, path: string): void {
  const issues = {
    network: NetworkSection.partial().safeParse(network).error?.issues[0],
    // Only the entries of lists: other settings may come from the network file.
    attestation: attestationSection
      .safeParse(inCamelCase(attestation))
      .error?.issues.find((issue) => issue.path.some((step) => typeof step === 'number')),
  }
  for (const [section, issue] of Object.entries(issues)) {
    if (issue === undefined) continue
    const keys = issue.code === 'unrecognized_keys' ? issue.keys.slice(0, 1) : []
    const field = [section, ...issue.path, ...keys].map((step) => snakeCase(String(step))).join('.')
    throw configInvalid(
      field,
      `${path}: ${field}: ${keys.length > 0 ? 'unknown field' : issue.message}`,
    )
  }
}
