/** docs/reference/checks.md names every check that a verdict can contain, and no other. */

import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { appraiseSnp, DEFAULT_SNP_POLICY, SNP_RULES } from '../certs/amd/policy.ts'
import { verifySnp } from '../certs/amd/verify.ts'
import { AZURE_RULES, appraiseAzure, DEFAULT_AZURE_POLICY } from '../certs/azure/policy.ts'
import { verifyAzureSnp, verifyAzureTdx } from '../certs/azure/verify.ts'
import { bindAzureInitdata, bindInitdata, bindTdxInitdata } from '../certs/binding/launch.ts'
import { verifierOf } from '../certs/cloud-tpm/verifiers.ts'
import { RULES as CHECKS } from '../certs/evidence/rules.ts'
import type { Check } from '../certs/evidence/types.ts'
import { appraiseTdx, DEFAULT_TDX_POLICY, TDX_RULES } from '../certs/intel/policy.ts'
import { verifyTdx } from '../certs/intel/verify.ts'
import { PLATFORM_ROWS } from '../sdk/wire/platforms.ts'
import { issue } from './certs/amd/kit.ts'
import { snpAnchors, snpVm, tdxVm } from './certs/azure/kit.ts'
import { issueTdx, tdxAuthority } from './certs/intel/kit.ts'
import { authorityOf, NOW } from './kit/snp-authority.ts'

const RULES = [
  ...[...SNP_RULES, ...TDX_RULES, ...AZURE_RULES].map(({ name }) => name),
  ...PLATFORM_ROWS.flatMap((row) =>
    row.cloudTpm
      ? [
          `release.${row.cloudTpm.id}-opt-in`,
          ...verifierOf(row.method).rules.map(({ name }) => name),
        ]
      : [],
  ),
  ...Object.keys(CHECKS).filter((name) => !name.startsWith('*')),
]
const ROOT = new URL('../', import.meta.url)
const tables = readFileSync(new URL('docs/reference/checks.md', ROOT), 'utf8')
/**
 * Rows of the tables alone: elsewhere, and in their heads, names of settings and methods look the
 * same.
 */
const documented = tables
  .split('\n')
  .filter((line) => line.startsWith('| ') && !line.startsWith('| What'))
  .flatMap((line) => [...line.matchAll(/`([a-z0-9.*-]+)`/g)].map(([, name = '']) => name))
const isDocumented = (name: string) =>
  documented.some((entry) =>
    entry.endsWith('*') ? name.startsWith(entry.slice(0, -1)) : entry === name,
  )

/** Names that a run gives, whatever their results. */
async function namesInTraces(): Promise<string[]> {
  const trace: Check[] = []
  const sha256 = { algorithm: 'sha256', digest: new Uint8Array(32) }
  const authority = await authorityOf()
  const { evidence } = await issue({}, {}, authority)
  const snp = verifySnp(evidence, authority.anchors, NOW, trace).claims
  appraiseSnp(snp, DEFAULT_SNP_POLICY, trace)
  bindInitdata(snp, sha256, [], trace)
  const { anchors } = await tdxAuthority()
  const tdx = verifyTdx(
    await issueTdx({ version: 5, tdVersion: '1.5' }),
    anchors,
    NOW,
    trace,
  ).claims
  appraiseTdx(tdx, DEFAULT_TDX_POLICY, NOW, trace)
  bindTdxInitdata(tdx, sha256, [], trace)
  const azure = verifyAzureSnp(await (await snpVm()).issue(), await snpAnchors(), NOW, trace).claims
  appraiseAzure(azure, DEFAULT_AZURE_POLICY, trace)
  bindAzureInitdata(azure, sha256, DEFAULT_AZURE_POLICY, trace)
  const vm = await tdxVm()
  verifyAzureTdx(await vm.machine.issue(), vm.authority.anchors, NOW, trace)
  return trace.map(({ name }) => name)
}

/** Names as they stand in the source: also those of checks that these runs did not come to. */
function namesInSource(): string[] {
  const filesIn = (folder: string) =>
    readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => `${folder}${file}`)
  const files = [...['certs/', 'kms/authorize/'].flatMap(filesIn), 'toolkit/cli/verify.ts']
  return files.flatMap((file) => {
    const text = readFileSync(new URL(file, ROOT), 'utf8')
    const inRules = /(?:name: |CHECK = |rule\(\s*|requireListed\(\s*trail,\s*)'([a-z0-9.-]+)'/g
    return [...text.matchAll(inRules)].map(([, name = '']) => name)
  })
}

it('docs/reference/checks.md lists every check, and no unknown one', async () => {
  const names = new Set([...(await namesInTraces()), ...namesInSource(), ...RULES])
  expect(names.size).toBeGreaterThan(100)
  expect([...names].filter((name) => !isDocumented(name))).toEqual([])
  const isKnown = (entry: string) =>
    [...names].some((name) =>
      entry.endsWith('*') ? name.startsWith(entry.slice(0, -1)) : entry === name,
    )
  expect(documented.filter((entry) => !isKnown(entry))).toEqual([])
})
