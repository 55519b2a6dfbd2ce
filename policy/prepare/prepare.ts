/**
 * Compiles a pod manifest and the guest's configuration files into everything that a
 * release needs: the policy.rego with our rules, the initdata document, the annotation, and the
 * values to put on chain.
 *
 * Offline and deterministic: the same input gives the same bytes. An image's defaults (entrypoint,
 * variables, working directory, user) are not known offline, so they must be in the manifest or in
 * the supplied image configuration. A command is never guessed.
 * @module
 */

import { bytesToHex, utf8ToBytes } from '../../sdk/bytes.ts'
import { inputTooLarge } from '../../sdk/errors.ts'
import {
  encodeInitdata,
  INITDATA_ANNOTATION,
  parseInitdata,
  stringifyInitdata,
} from '../initdata/parse.ts'
import { parseAnnotation, shortenInitdata } from '../initdata/short-form.ts'
import { brokerPort } from '../judge/guest-settings.ts'
import { judgePolicy } from '../judge/judge.ts'
import { PIN_KEYS } from '../judge/release.ts'
import { joinPolicy, MAX_POLICY } from '../read/rego.ts'
import { EIGENX_RULES } from '../rule-sets/eigenx/rules.ts'
import type { Finding, Initdata, PolicyVerdict, ReleaseDemand } from '../types.ts'
import { writeNewYaml } from '../yaml/write.ts'
import { type Draft, draftRelease } from './draft.ts'
import { guestFiles } from './guest-config.ts'
import type { PrepareInput, ToolkitInput } from './input.ts'
import { checkSizes, longestLine, MAX_POLICY_LINE, needsShortForm } from './limits.ts'
import { parsePod } from './pod.ts'
import { createRefusalReport } from './refusals.ts'

export type { PrepareInput }

export type PreparedRelease = {
  /** The manifest's file with the annotation, to be deployed as it is. */
  podYaml: string
  policyRego: string
  initdataToml: string
  /** SHA-384 of the document, lower-case hex. */
  initdataSha384: string
  /** For a pod that does not fit AWS otherwise, in the short form, which `describeInitdata` reads. */
  annotation: { name: string; value: string }
  /**
   * The entries for the release's publicEnv. The initdata determines everything that runs, so
   * nothing else is pinned. Go operators even refuse the pods of a release with a ContainerPolicy.
   */
  pins: Readonly<Record<string, string>>
  imageDigest: string
  /** The image's repository, `ghcr.io/org/app`; empty if the pod pulls it from several. */
  registry: string
  /** Variables that the CDH unseals with keys from the helper; `path` as in a refusal. */
  sealed: readonly { path: string; value: string }[]
  /** Includes the findings that an operator reports for this release's key requests. */
  findings: readonly Finding[]
}

/** Of a pod without sealed values. */
export const GUEST_FILES = guestFiles({ broker: false, credentials: false })

/**
 * @throws EigenxError CONFIG_INVALID, which names every field that has to change; INPUT_TOO_LARGE
 */
export function prepareRelease(input: PrepareInput): PreparedRelease {
  const { manifest: _manifest, claim: _claim, ...prepared } = prepareWithManifest(input)
  return prepared
}

/** Like `prepareRelease`, but also returns the rewritten manifest and its PersistentVolumeClaim. */
export function prepareWithManifest(
  input: ToolkitInput,
): PreparedRelease & Pick<Draft, 'manifest' | 'claim'> {
  const { draft, policyRego } = compilePolicy(input)
  const { manifest, files, app } = draft

  const initdataToml = stringifyInitdata({
    algorithm: input.algorithm ?? 'sha384',
    data: { ...files, 'policy.rego': policyRego },
  })
  const fullForm = encodeInitdata(utf8ToBytes(initdataToml))
  // AWS limits a VM's user data, which holds both the initdata and the pod's registry logins.
  const loginsSize = input.estimateLogins?.(manifest)
  const isShort = needsShortForm(fullForm, files, loginsSize)
  const annotation = {
    name: INITDATA_ANNOTATION,
    value: isShort ? toShortForm(fullForm) : fullForm,
  }

  // Parse the output again, so that the pin covers the initdata as an operator reads it.
  const { initdata, pins, verdict } = describeInitdata(utf8ToBytes(annotation.value))
  // Sealed values are listed only if the guest asks the helper's key broker for their keys.
  const usesHelperBroker = brokerPort(files) !== undefined

  return {
    podYaml: writePodYaml(draft, annotation, input.annotations),
    manifest,
    claim: draft.claim,
    policyRego,
    initdataToml,
    initdataSha384: bytesToHex(initdata.sha384),
    annotation,
    pins,
    imageDigest: app?.imageDigest ?? '',
    registry: findAppRegistry(draft),
    sealed: usesHelperBroker ? draft.sealed : [],
    findings: [
      ...draft.findings,
      ...checkSizes(manifest, annotation, policyRego, files, isShort),
      ...verdict.findings,
    ],
  }
}

function compilePolicy(input: ToolkitInput): { draft: Draft; policyRego: string } {
  // `refuse` only collects, so that one error lists every field that has to change.
  const { refuse, throwIfRefused } = createRefusalReport()
  const parsed = parsePod(input.podYaml, input.workload, refuse)
  const draft = draftRelease(parsed, input, refuse)
  const policyRego = joinPolicy(EIGENX_RULES, draft.data)
  if (longestLine(policyRego) > MAX_POLICY_LINE)
    refuse('line-too-long', 'spec.containers', MAX_POLICY_LINE)
  throwIfRefused(draft.manifest.lineOf)

  if (policyRego.length > MAX_POLICY) {
    const message = `the policy exceeds ${MAX_POLICY} characters`
    throw inputTooLarge('config', 'policy.rego', MAX_POLICY, message)
  }
  return { draft, policyRego }
}

function toShortForm(annotationValue: string): string {
  const initdata = parseInitdata(utf8ToBytes(annotationValue))
  return encodeInitdata(shortenInitdata(initdata).toml)
}

function writePodYaml(
  { manifest, edits, added }: Draft,
  initdataAnnotation: PreparedRelease['annotation'],
  otherAnnotations: ToolkitInput['annotations'],
): string {
  const { document, path } = manifest.template
  const annotationEdits = Object.entries(otherAnnotations ?? {}).map(([name, value]) => ({
    document,
    path: [...path, 'metadata', 'annotations', name],
    value,
  }))

  const edited = manifest.write(manifest.pod, initdataAnnotation, [...edits, ...annotationEdits])
  return [edited, ...added.map(writeNewYaml)].join('---\n')
}

/** @returns An empty string if the pod pulls the app's image from several repositories. */
function findAppRegistry({ app, containers }: Draft): string {
  if (app === undefined) return ''
  const withAppImage = containers.filter(({ imageDigest }) => imageDigest === app.imageDigest)
  return withAppImage.every(({ registry }) => registry === app.registry) ? app.registry : ''
}

export type InitdataDescription = {
  initdata: Initdata
  pins: Readonly<Record<string, string>>
  /** An operator's findings about the initdata, for a release that pins it. */
  verdict: PolicyVerdict
}

/**
 * The pins of existing initdata, and the findings that remain under those pins. The short form is
 * described as the initdata that a podVM makes of it.
 * @throws EigenxError INITDATA_INVALID
 */
export function describeInitdata(received: Uint8Array): InitdataDescription {
  const initdata = parseAnnotation(received)
  const initdataSha384 = bytesToHex(initdata.sha384)
  const demand: ReleaseDemand = {
    imageDigest: '',
    additionalImages: [],
    initdataSha384: [initdataSha384],
    minBinding: undefined,
    containerPolicy: { args: [], cmdOverride: [], env: {}, envOverride: {}, restartPolicy: '' },
  }
  const verdict = judgePolicy({ initdata, demand, allowDigestOnly: false })
  return { initdata, pins: { [PIN_KEYS.initdata]: initdataSha384 }, verdict }
}
