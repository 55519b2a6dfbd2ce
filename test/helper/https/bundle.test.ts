import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { MAX_PINNED_FILE_BYTES } from '../../../policy/guard-table.ts'
import { hashFile } from '../../../policy/prepare/pinned-files.ts'
import { bundleHttpsSidecar } from '../../../scripts/bundle.ts'
import { compileExample } from '../../../scripts/https-example.ts'
import { HTTPS_SIDECAR } from '../../../scripts/https-sidecar.ts'
import { formatList, listPath } from '../../../scripts/trusted-programs.ts'
import { findSidecarVersion } from '../../../toolkit/built/https-sidecar.ts'
import { ROOT } from '../../kit/child.ts'

const { program, contents } = await bundleHttpsSidecar()

test('the HTTPS sidecar’s hash and contents are recorded (npm run generate)', () => {
  const advice = 'The sidecar has changed, so every app gets a new one. Run "npm run generate".'
  expect(findSidecarVersion(hashFile(Buffer.from(program))), advice).toBeDefined()
  expect(readFileSync(ROOT + listPath(HTTPS_SIDECAR), 'utf8')).toBe(
    formatList(HTTPS_SIDECAR, contents),
  )
})

test.each([
  ['0.8.0', 'bb6d095dfe3f97e5964ef9d4d648ea3f6e248fc5fe2e55a73ed3d42b3dcc0996'],
  ['0.9.0', '85679e286ed43c3ca588fd329a1139c5ae293121dec10d37ce0b3ee941a389e5'],
])('the HTTPS sidecar of %s is still recognised', (version, sha256) => {
  expect(findSidecarVersion(sha256)).toBe(version)
})

test('the S3 example has the sidecar’s code (npm run generate), and imports nothing else', async () => {
  const files = await compileExample()
  const own = [...files.keys()].map((path) => `./${basename(path)}`)
  expect(own).toContain('./serve.mjs')
  for (const [path, text] of files) {
    expect(readFileSync(ROOT + path, 'utf8'), path).toBe(text)
    for (const [, name] of text.matchAll(/ from "(?!node:)([^"\n]+)";/g))
      expect([...own, 'eigenx-tee-sdk', 'eigenx-tee-sdk/tls'], path).toContain(name)
  }
})

test('the HTTPS sidecar fits a ConfigMap, and names neither its folder nor a version', () => {
  expect(Buffer.byteLength(program)).toBeLessThan(MAX_PINNED_FILE_BYTES)
  expect(program).not.toContain(ROOT)
  expect(contents.files).not.toContain('sdk/version.ts')
})

test('the HTTPS sidecar can load no file', () => {
  const banner = program.slice(0, program.indexOf('\n'))
  const load = (name: string) =>
    runInNewContext(`${banner}require(name)`, { process, name, require: () => 'a file' })
  expect(load('node:os').EOL).toBe('\n')
  expect(() => load('./other.cjs')).toThrow('is not bundled')
  expect(program).not.toMatch(/(?<![.}])\bimport\(|createRequire/)
})
