/**
 * The root certificates with which a podVM's CDH verifies registries: the helper's own, and those that
 * the builder of the base image added. The distribution's list is left out, because it is as old as the base.
 * @module
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { defaultRoots } from '../../sdk/http/default-roots.ts'
import { matcherOf, type StoreEntry, splitCertificates } from '../../sdk/http/trust.ts'

/** The CDH reads every file of this folder, unless SSL_CERT_FILE or SSL_CERT_DIR is set. */
const STORE = 'etc/ssl/certs'
/** Where Ubuntu and Fedora keep the list from which they generate the store. */
const DISTRIBUTION = ['usr/share/ca-certificates/mozilla', 'usr/share/pki/ca-trust-source']

/** @param root - The guest's root folder. @returns A PEM bundle. */
export function listRegistryRoots(root: string, ofHelper = defaultRoots()): string {
  const read = (folder: string): StoreEntry[] =>
    readFolder(join(root, folder)).flatMap(splitCertificates)
  const shipped = new Set(DISTRIBUTION.flatMap(read).map(idOf))
  const added = read(STORE).filter((entry) => !shipped.has(idOf(entry)))
  const distrustedName = matcherOf()
  // The form TRUSTED CERTIFICATE can hold a blocked root, and the CDH does not read it.
  const kept = [...ofHelper.flatMap(splitCertificates), ...added].filter(
    ({ pem, der }) => pem.startsWith('-----BEGIN CERT') && distrustedName(der) === undefined,
  )
  return [...new Map(kept.map((entry) => [idOf(entry), `${entry.pem}\n`])).values()].join('')
}

const idOf = ({ der }: StoreEntry): string => der.toString('base64')

/** Skips folders and dangling links, as the CDH does. */
function readFolder(folder: string): string[] {
  return orNone(() => readdirSync(folder).sort()).flatMap((name) =>
    orNone(() => [readFileSync(join(folder, name), 'latin1')]),
  )
}

function orNone(read: () => string[]): string[] {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'EISDIR'].includes(Object(error).code)) return []
    throw error
  }
}
