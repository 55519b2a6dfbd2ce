/** Runs `inspect --repo` on manifests, without a chain. Images 1 to 5 have provenance. @module */
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { type PrepareInput, prepareRelease } from '../../../policy/prepare/prepare.ts'
import type { SetFacts } from '../../../toolkit/inspect/chain-rows.ts'
import type { CoverageOptions } from '../../../toolkit/inspect/coverage.ts'
import { evaluateApp } from '../../../toolkit/inspect/inspect.ts'
import { conclude, type Report, summarise } from '../../../toolkit/inspect/report.ts'
import { APP_ID } from '../../helper/kit.ts'
import { APP, configOf, MASTER_PUBLIC_KEY } from '../release/kit.ts'
import { appOf, digestOf, type Env, envOf, setOf } from './kit.ts'
import { createSigstore, REPOSITORY } from './sigstore-kit.ts'
import { IMAGE, imageOf } from './workloads.ts'

export const VERSIONS = [1, 2, 3, 4, 5]
export const SEALED = 'sealed.eyJ.eyJ.signature'
export const CONFIG = `mnemonic = "derived"\n${configOf(APP_ID)}`
export const commitOf = (version: number): string => `c${version}`.repeat(20)
export const postgresOf = (version: number): string => `127.0.0.1:1/postgres@${digestOf(version)}`
export const variables = (values: Env): { env: object[] } => ({
  env: Object.entries(values).map(([name, value]) => ({ name, value })),
})

const { root, attest } = await createSigstore()
const bundles = await Promise.all(VERSIONS.map((n) => attest(digestOf(n), { 13: commitOf(n) })))
const images = [...VERSIONS.map(imageOf), postgresOf(8), postgresOf(9)]
const expected = {
  app: APP_ID,
  chainId: 31337,
  avs: APP,
  operatorSetId: 0,
  masterPublicKey: MASTER_PUBLIC_KEY,
}

export function releaseOfPod(pod: unknown, options: Partial<PrepareInput> = {}): Env {
  const { initdataToml } = prepareRelease({
    podYaml: JSON.stringify(pod, null, 1),
    files: { 'eigenx.toml': CONFIG },
    imageConfigs: Object.fromEntries(images.map((image) => [image, IMAGE])),
    allowExecProbes: true,
    ...options,
  })
  return envOf(parseInitdata(Buffer.from(initdataToml)))
}

export function releaseOf(list: object[], spec = {}, options: Partial<PrepareInput> = {}): Env {
  const containers = list.map((one, at) => ({ name: `c${at}`, image: imageOf(1), ...one }))
  const head = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' } }
  return releaseOfPod({ ...head, spec: { ...spec, containers } }, options)
}

type Options = Partial<CoverageOptions> & { set?: SetFacts; pending?: Env; encryptedEnv?: string }
type Outcome = { report: Report; title: string; open: string[]; hashes: string[]; shown: string }

export async function inspect(history: Env[], options: Options = {}): Promise<Outcome> {
  const app = appOf(history, { ...options, trust: { accepted: options.accepted, expected } })
  const used = app.releases.flatMap((one) => one.images).join()
  const input = {
    bundles: bundles.filter((_, at) => used.includes(digestOf(at + 1))),
    sigstoreRoot: root,
    repositories: [REPOSITORY],
    readImageConfig: async () => IMAGE,
    ...options,
  }
  const report = conclude({
    ...{ inspectedAt: '2027-01-01T00:00:00Z', url: null, app: APP_ID, isAppClaimed: false },
    ...{ chainId: 31337, block: 1, replacedRoots: [] },
    ...(await evaluateApp(input, options.set ?? setOf(), app, { rows: [] })),
  })
  const { reviews = [], rows } = report
  return {
    report,
    title: summarise(report).title,
    open: rows.flatMap(({ name, result }) => (result === 'passed' ? [] : name)),
    hashes: reviews.map(({ hash }) => hash),
    shown: reviews.flatMap(({ lines }) => lines.map((line) => line.join(' '))).join('\n'),
  }
}
