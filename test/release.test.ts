import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { ROOT, readPackage } from '../scripts/contents.ts'
import { sbomOf } from '../scripts/sbom.ts'
import { runtimeWarning } from '../sdk/node/runtime.ts'

const folder = mkdtempSync(join(tmpdir(), 'eigenx-tee-samples-'))
afterAll(() => rmSync(folder, { recursive: true }))

test('a release is refused unless every folder of genuine samples has files', () => {
  for (const name of ['evidence', 'policy', 'measure']) mkdirSync(join(folder, name))
  for (const name of ['evidence', 'policy']) writeFileSync(join(folder, name, 'sample'), '')
  // Without PATH, the script could not start git or npm even if it went on.
  const release = (env: Record<string, string>) =>
    spawnSync(process.execPath, ['--import', 'tsx', 'scripts/release.ts'], {
      cwd: ROOT,
      env: { ...env, PATH: folder },
      encoding: 'utf8',
    })
  expect(release({ EIGENX_TEE_VECTORS: folder })).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(
      /genuine evidence samples.* Missing: measure, nitrotpm, gcp-vtpm\./,
    ),
  })
  expect(release({}).stderr).toContain('Missing: evidence, policy, measure, nitrotpm, gcp-vtpm.')
})

test('the SBOM has each package once, and says which product contains it', () => {
  const curves = readPackage('node_modules/@noble/curves')
  const forge = readPackage('node_modules/node-forge')
  const { components, dependencies } = JSON.parse(
    sbomOf([
      { name: 'a', type: 'application', packages: [curves, forge] },
      { name: 'b', type: 'library', packages: [curves] },
    ]),
  )
  expect(components).toMatchObject([
    { 'bom-ref': 'a' },
    { 'bom-ref': 'b' },
    { purl: `pkg:npm/%40noble/curves@${curves.version}`, licenses: [{ expression: 'MIT' }] },
    { purl: `pkg:npm/node-forge@${forge.version}` },
  ])
  const refs = components.map((one: { 'bom-ref': string }) => one['bom-ref'])
  expect(dependencies).toEqual([
    { ref: 'eigenx-tee', dependsOn: ['a', 'b'] },
    { ref: 'a', dependsOn: refs.slice(2) },
    { ref: 'b', dependsOn: [refs[2]] },
  ])
})

const baseImages = ['helper/deploy', 'kms/deploy', 'docs/examples/https-sidecar'].flatMap(
  (part) => {
    const dockerfile = readFileSync(join(ROOT, part, 'Dockerfile'), 'utf8')
    const stages: string[] = dockerfile.match(/(?<=^FROM .* AS )\w+/gm) ?? []
    const bases: string[] = dockerfile.match(/(?<=^FROM )\S+/gm) ?? []
    return bases.filter((name) => !stages.includes(name))
  },
)

test('all Dockerfiles start from the same image, pinned by digest', () => {
  const [first] = baseImages
  expect(baseImages).toEqual([expect.stringMatching(/@sha256:[0-9a-f]{64}$/), first, first])
})

test('the base image has a Node.js version that kms serve does not warn of', () => {
  const [, version = 'unknown'] = /^node:([\d.]+)-/.exec(baseImages[0] ?? '') ?? []
  expect(runtimeWarning(version)).toBeUndefined()
})
