/** Sizes and names on the wire that more than one part must agree on. @module */

/** Of the field `attestation` of POST /secrets, in bytes. eigenx-kms-go 0.4.3 has the same cap. */
export const MAX_ATTESTATION_BYTES = 256 * 1024

/** A busy operator's queue ticket: sent with Retry-After, and returned with the retry. */
export const TICKET_HEADER = 'eigenx-ticket'

/** The `extra_data` of evidence that requests a delegation session; it is not valid for a key request. */
export const SESSION_LABEL = 'delegation/v1'
