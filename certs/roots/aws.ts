/** The AWS Nitro root, embedded. It signs for NitroTPM and for Nitro Enclaves alike. @module */
import type { RootCertificate } from './amd.ts'
import roots from './aws.json' with { type: 'json' }

export const AWS_ROOTS: readonly RootCertificate[] = roots
