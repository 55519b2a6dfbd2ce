/** Settings of earlier versions that still parse but have no effect. @module */
import type { KmsConfig } from './operator-toml.ts'

/** @returns One message for each setting, with its upgrade step. */
export function deprecatedSettings({ attestation }: KmsConfig): string[] {
  const lists = {
    measurements: attestation.measurements,
    'tdx.measurements': attestation.tdx.measurements,
    'azure.images': attestation.azure.images,
  }
  return Object.entries(lists)
    .filter(([, entries]) => entries.some(({ coversImage }) => coversImage !== undefined))
    .map(
      ([name]) =>
        `attestation.${name}[].covers_image is deprecated and grants nothing. Run \`eigenx-tee image check\` on each image, and replace it with enforces_initdata where the check passes.`,
    )
}
