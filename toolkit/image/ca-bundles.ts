/** Finds distrusted roots in an image's CA stores, which the CDH uses for registries. @module */
import { matcherOf, splitCertificates } from '../../sdk/http/trust.ts'
import type { Rootfs } from './rootfs.ts'

/** Of Debian, Ubuntu, Alpine, Fedora, Azure Linux and SUSE. */
const FILES = [
  '/etc/ssl/cert.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
]
const FOLDERS = ['/etc/ssl/certs', '/etc/pki/tls/certs']

/** @returns One warning for each root found. */
export function checkCaBundles(root: Rootfs): string[] {
  const listed = FOLDERS.flatMap((folder) => root.list(folder).map((name) => `${folder}/${name}`))
  const distrustedName = matcherOf()
  const found = new Map<string, string[]>()
  for (const path of new Set([...FILES, ...listed].map((name) => root.resolve(name))))
    for (const { pem, der } of splitCertificates(root.text(path) ?? '')) {
      // Blocklists use this form, too. The bundles made from it are checked instead.
      const name = pem.includes('TRUSTED') ? undefined : distrustedName(der)
      if (name !== undefined) found.set(name, [...(found.get(name) ?? []), path])
    }
  return [...found].map(
    ([name, paths]) =>
      `The image trusts the compromised root CA "${name}" (${paths.join(', ')}), so the host can impersonate registries to the guest. Rebuild it with current ca-certificates.`,
  )
}
