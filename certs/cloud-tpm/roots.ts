/** The roots that a verifier of a cloud TPM trusts. Never read from evidence. @module */
import { configInvalid } from '../../sdk/errors.ts'
import { byCloudTpm, type CloudTpm } from '../../sdk/wire/platforms.ts'
import { parsePemChain } from '../x509/pem.ts'
import type { CloudAnchors, CloudRoots } from './types.ts'

/** Two roots during a rotation, and one to spare. */
const ROOTS_LIMIT = 3

/** @throws CONFIG_INVALID */
export function parseCloudRoots({ id, vendor }: CloudTpm, pem: string): CloudRoots {
  const roots = parsePemChain(pem, ROOTS_LIMIT)
  if (roots === undefined)
    throw configInvalid(
      `${id}_roots`,
      `${vendor} roots must be one to ${ROOTS_LIMIT} PEM certificates`,
    )
  return { roots }
}

/** The clouds' roots, without the other members of `anchors`. */
export const cloudAnchorsOf = (anchors: CloudAnchors): CloudAnchors =>
  byCloudTpm(({ id }) => [id, anchors[id]])
