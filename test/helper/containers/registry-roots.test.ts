import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { rootCertificates } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { listRegistryRoots } from '../../../helper/containers/registry-roots.ts'
import { DISTRUSTED_ROOTS } from '../../../sdk/http/distrusted-roots.ts'
import { matcherOf, splitCertificates } from '../../../sdk/http/trust.ts'
import { type Files, writeFiles } from '../../toolkit/image/kit.ts'

const BUNDLE = '/etc/ssl/certs/ca-certificates.crt'
const dersOf = (...pems: string[]) => pems.flatMap(splitCertificates).map(({ der }) => der)
const isDistrusted = matcherOf()
const [current = '', retired = '', own = ''] = rootCertificates.filter(
  (pem) => !dersOf(pem).some(isDistrusted),
)

function baseWith(files: Files): string {
  const root = mkdtempSync(join(tmpdir(), 'eigenx-roots-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  writeFiles(root, files)
  return root
}

test('no distrusted root is listed, whether the base or Node.js has it', () => {
  const root = baseWith({ [BUNDLE]: DISTRUSTED_ROOTS.join('\n') })
  expect(dersOf(listRegistryRoots(root, [...DISTRUSTED_ROOTS, current]))).toEqual(dersOf(current))
})

test.each([
  '/usr/share/ca-certificates/mozilla/Retired.crt',
  '/usr/share/pki/ca-trust-source/ca-bundle.trust.p11-kit',
])('a root of the distribution’s %s is dropped, and the builder’s own CA stays', (path) => {
  const bundle = [current, retired, own].join('\n').replaceAll('\n', '\r\n')
  const root = baseWith({ [BUNDLE]: bundle, [path]: retired })
  expect(dersOf(listRegistryRoots(root, [current]))).toEqual(dersOf(current, own))
})

test('a CA in a file of its own stays, beside a dangling link, a folder and a blocked root', () => {
  const root = baseWith({
    '/etc/ssl/certs/company.pem': own,
    '/etc/ssl/certs/java/cacerts': '',
    '/etc/ssl/certs/ca-bundle.trust.crt': retired.replaceAll(' CERT', ' TRUSTED CERT'),
  })
  symlinkSync('absent', join(root, 'etc/ssl/certs/12345678.0'))
  expect(dersOf(listRegistryRoots(root, []))).toEqual(dersOf(own))
})

test('a base without a CA store gets the roots of Node.js', () => {
  expect(dersOf(listRegistryRoots(baseWith({})))).toContainEqual(dersOf(current)[0])
})
