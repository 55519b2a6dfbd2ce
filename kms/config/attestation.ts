/**
 * The section `[attestation]` of `operator.toml`: the enabled methods and their appraisal policies.
 * @module
 */

import * as z from 'zod'
import { snpOptions } from '../../certs/amd/policy.ts'
import { snpTcbFloors } from '../../certs/amd/tcb-floor.ts'
import { awsOptions } from '../../certs/aws/policy.ts'
import { azureOptions } from '../../certs/azure/policy.ts'
import { count, flag } from '../../certs/evidence/appraisal.ts'
import { gcpOptions } from '../../certs/gcp/policy.ts'
import { tdxOptions } from '../../certs/intel/policy.ts'
import { PLATFORM_ROWS } from '../../sdk/wire/platforms.ts'
import { FIXED, LIVE, path, protectedUrl } from './fields.ts'

/** Attestation methods this build can verify. */
export const KNOWN_METHODS = [
  ...PLATFORM_ROWS.map(({ method }) => method),
  'ecdsa',
  'gcp',
  'intel',
] as const

/**
 * Go operators have a method for the raw vTPM evidence of a Confidential Space guest. We refuse it:
 * we found no published reference values for its PCRs, and nothing binds the vTPM to the
 * accompanying CPU report. See docs/explanation/what-attestation-proves.md.
 */
export const TPM_METHOD = 'tpm'
export const TPM_REFUSAL = 'the method tpm is refused: its evidence cannot be verified'
export const TPM_HINT = 'A Confidential Space guest sends a token of Google (gcp) or Intel (intel).'

const method = z.enum(KNOWN_METHODS, {
  error: ({ input }) => (input === TPM_METHOD ? `${TPM_REFUSAL}. ${TPM_HINT}` : undefined),
})

/** Confidential Space tokens of one issuer. */
const tokenMethod = (issuerUrl: string) =>
  z
    .strictObject({
      projectId: z.string().min(1).max(128).meta(LIVE),
      audiences: z
        .array(z.string().min(1).max(512))
        .min(1)
        .max(8)
        .default(['https://sts.googleapis.com', 'EigenX KMS'])
        .meta(LIVE),
      minimumSwversion: count(250_300, 99_999_999).default(250_300).meta(LIVE),
      jwksUrl: protectedUrl.optional(),
      jwksFile: path.optional(),
      refreshSeconds: count(60, 86_400).default(3600),
      maxAgeSeconds: count(60, 2_592_000).default(86_400),
    })
    .refine((section) => section.jwksUrl === undefined || section.jwksFile === undefined, {
      message: 'jwks_url or jwks_file, not both',
    })
    .transform(({ jwksUrl, jwksFile, ...rest }) => ({
      ...rest,
      jwks: jwksFile === undefined ? { url: jwksUrl ?? issuerUrl } : { file: jwksFile },
    }))
    .optional()
    .meta(FIXED)

export const attestationSection = z
  .strictObject({
    methods: z.array(method).min(1).max(16).default(['eigenx-snp']).meta(FIXED),
    allowSelfAssertedInitdata: flag(false),
    selfAssertedNeedsOptIn: flag(true),
    requireHardenedBoot: flag(false),
    acceptReportDataV1: flag(true),
    freshnessSeconds: count(10, 86_400).default(600),
    ...snpOptions,
    tcbFloors: snpTcbFloors,
    vcekDir: path.optional().meta(FIXED),
    fetchVceks: flag(true),
    crlDir: path.optional().meta(FIXED),
    crlRefreshSeconds: count(10, 86_400).default(300).meta(FIXED),
    requireCrl: flag(false),
    crlGraceDays: count(0, 365).default(0),
    tdx: z
      .strictObject({
        ...tdxOptions,
        collateralDir: path.optional().meta(FIXED),
        collateralRefreshSeconds: count(10, 86_400).default(300).meta(FIXED),
      })
      .prefault({}),
    azure: z
      .strictObject({
        ...azureOptions,
        minimumGuestSvn: snpOptions.minimumGuestSvn,
      })
      .prefault({}),
    aws: z.strictObject(awsOptions).prefault({}),
    gcpVtpm: z.strictObject(gcpOptions).prefault({}),
    gcp: tokenMethod(
      'https://www.googleapis.com/service_accounts/v1/metadata/jwk/signer@confidentialspace-sign.iam.gserviceaccount.com',
    ),
    intel: tokenMethod('https://portal.trustauthority.intel.com/certs'),
  })
  .prefault({})
  .meta(LIVE)
