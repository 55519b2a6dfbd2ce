/**
 * Binds the initdata to a guest's launch, and determines how strong that binding is.
 *
 * Source: Confidential Containers initdata specification. The host puts the digest of the initdata
 * document, by its declared algorithm, into HOST_DATA (SNP, 32 bytes) or MRCONFIGID (TDX, 48
 * bytes), cut or padded with zeros. In the clouds the guest itself extends PCR 8 with
 * it. A launch that left the field zero anchored nothing; then the guest itself vouches for its
 * initdata through REPORT_DATA.
 *
 * Either binding is only as strong as what the launch measurement proves about the guest. The host
 * writes HOST_DATA, so it proves only that this initdata was named at launch. Stock images run
 * anything if no valid initdata arrives, so the policy inside it is enforced only by an image that
 * is known to refuse that. Any code in the guest can write REPORT_DATA, so it proves the initdata
 * only if the image is known to let nothing but its helper request reports.
 * @module
 */

import { bytesToHex, equalBytes, isZero } from '../../sdk/bytes.ts'
import { EigenxError } from '../../sdk/errors.ts'
import { PLATFORMS } from '../../sdk/wire/platforms.ts'
import type { InitdataBinding } from '../../sdk/wire/secrets.ts'
import type { AllowedMeasurement } from '../amd/policy.ts'
import { azureInitdataRegister } from '../azure/binding.ts'
import { type AzurePolicy, findAzureImage, isKnownParavisor, registersOf } from '../azure/policy.ts'
import type { AzureGuest } from '../azure/types.ts'
import { extendedPcr } from '../cloud-tpm/pcr.ts'
import type { CloudPolicies } from '../cloud-tpm/types.ts'
import { findCloudImage, verifierOf } from '../cloud-tpm/verifiers.ts'
import {
  type CheckLog,
  createCheckLog,
  type Inputs,
  type Rule,
  type RuleName,
} from '../evidence/checks.ts'
import { hasHardenedBoot, type ImageGuarantees, strongest } from '../evidence/images.ts'
import type { Check, CloudTpmClaims, SnpClaims, TdxClaims } from '../evidence/types.ts'
import { type AllowedTdxMeasurement, findMeasurement } from '../intel/policy.ts'
import { fitDigest, INITDATA_PCR } from './anchor.ts'

/** `digest` is by the declared algorithm over the decoded TOML. */
export type NamedInitdata = { algorithm: string; digest: Uint8Array }

export type BoundInitdata = {
  binding: InitdataBinding
  /**
   * The launch measurement is known to be one of an image that runs nothing without valid initdata.
   */
  imageEnforcesInitdata: boolean
  /** Present if that image is also listed with `hardenedBoot`. */
  imageHasHardenedBoot?: true
  /**
   * Who vouches for the initdata: `launch`, a known image started with it; `image`, a known image
   * in which nothing else can assert it; `self`, only the sender of the request.
   */
  vouchedBy: 'launch' | 'image' | 'self'
  checks: readonly Check[]
}

/** @throws INITDATA_MISMATCH when the launch anchored different initdata. */
export function bindInitdata(
  { hostData, measurement }: Pick<SnpClaims, 'hostData' | 'measurement'>,
  { algorithm, digest }: NamedInitdata,
  measurements: readonly AllowedMeasurement[],
  trace: Check[] = [],
): BoundInitdata {
  const listed = strongest(measurements.filter(({ value }) => equalBytes(value, measurement)))
  return bind(
    {
      rule: 'initdata.host-data',
      binding: 'host_data',
      value: hostData,
      expected: fitDigest(digest, hostData.length),
      inputs: { hostData },
      refusal: 'the guest was launched with other initdata',
    },
    {
      ...guaranteesOf(listed),
      inputs: { measurement, ...isListed(listed) },
    },
    algorithm,
    trace,
  )
}

/**
 * All 48 bytes count: a shorter digest is padded with zeros.
 * @throws as `bindInitdata`
 */
export function bindTdxInitdata(
  claims: Pick<TdxClaims, 'mrConfigId' | 'mrTd' | 'rtmrs'>,
  { algorithm, digest }: NamedInitdata,
  measurements: readonly AllowedTdxMeasurement[],
  trace: Check[] = [],
): BoundInitdata {
  const { mrConfigId, mrTd } = claims
  const listed = findMeasurement(claims, measurements)
  return bind(
    {
      rule: 'initdata.mr-config-id',
      binding: 'mr_config_id',
      value: mrConfigId,
      expected: fitDigest(digest, mrConfigId.length),
      inputs: { mrConfigId },
      refusal: 'the TD was launched with other initdata',
    },
    { ...guaranteesOf(listed), inputs: { mrTd, ...isListed(listed) } },
    algorithm,
    trace,
  )
}

/**
 * The agent extends PCR 8 inside the guest, so the binding holds only for a known image, and the
 * PCRs that identify the image count only under a known paravisor.
 * @throws as `bindInitdata`
 */
export function bindAzureInitdata(
  claims: AzureGuest,
  { algorithm, digest }: NamedInitdata,
  policy: AzurePolicy,
  trace: Check[] = [],
): BoundInitdata {
  const register = claims.vtpm.pcrs[INITDATA_PCR] ?? new Uint8Array()
  const expected = azureInitdataRegister(digest)
  const paravisor = isKnownParavisor(claims, policy)
  const listed = findAzureImage(claims, policy.images)
  const registers = listed === undefined ? [] : [...registersOf(listed).keys()]
  const isTrusted = paravisor && registers.length > 0
  return bind(
    {
      rule: 'initdata.pcr8',
      binding: 'pcr8',
      value: register,
      expected,
      inputs: { pcr8: register },
      refusal:
        bytesToHex(register) === WITHOUT_INITDATA
          ? 'the VM was booted without initdata'
          : 'the vTPM was extended with other initdata',
      hint: 'Start the pod with the annotation of its release, and send that initdata unchanged.',
    },
    {
      ...guaranteesOf(isTrusted ? listed : undefined),
      inputs: {
        registers: registers.join(', '),
        ...isListed(listed),
        paravisor: paravisor ? 'known' : 'unknown',
      },
    },
    algorithm,
    trace,
  )
}

/**
 * A zero PCR 8 is refused: with a cloud TPM, nothing else anchors the initdata.
 * @throws as `bindInitdata`
 */
export function bindCloudInitdata(
  { platform, pcrs }: Pick<CloudTpmClaims, 'platform' | 'pcrs'>,
  { algorithm, digest }: NamedInitdata,
  policies: CloudPolicies,
  trace: Check[] = [],
): BoundInitdata {
  const register = pcrs[INITDATA_PCR] ?? new Uint8Array()
  const listed = findCloudImage({ platform, pcrs }, policies)
  const { name, hash } = PLATFORMS[platform].cloudTpm
  return bind(
    {
      rule: verifierOf(platform).initdataRule,
      binding: 'pcr8',
      value: register,
      expected: extendedPcr(hash, digest),
      isRequired: true,
      inputs: { pcr8: register },
      refusal: isZero(register)
        ? `PCR 8 of the ${name} is zero: the guest did not measure its initdata`
        : `PCR 8 of the ${name} was extended with other initdata, or more than once`,
      hint: 'Boot an image built with `image podvm`, and send the initdata that it was started with, unchanged.',
    },
    { ...guaranteesOf(listed), binds: false, inputs: isListed(listed) },
    algorithm,
    trace,
  )
}

/**
 * PCR 8 of a peer pod whose host gave no initdata: it then creates its own initdata, without a
 * policy (cloud-api-adaptor since v0.16).
 */
const WITHOUT_INITDATA = '4b58b30becd30d16f7f60d56b32661d921ae0d3310c6a89f5d552f9bfee921a9'

/** The launch field that holds the initdata's digest, or zero if none was set. */
type Anchor = {
  rule: RuleName | Rule
  binding: Exclude<InitdataBinding, 'report_data'>
  value: Uint8Array
  expected: Uint8Array
  /** Zero is a mismatch too. */
  isRequired?: boolean
  inputs: Inputs
  refusal: string
  hint?: string
}

/** What the operator knows about the guest image. */
type Image = { enforces: boolean; binds: boolean; isHardened: boolean; inputs: Inputs }

function bind(anchor: Anchor, image: Image, algorithm: string, trace: Check[]): BoundInitdata {
  const log: CheckLog = createCheckLog(trace)
  const { value, expected, binding, refusal } = anchor
  const { hint = 'Send the initdata that the guest was started with, unchanged.' } = anchor
  const anchored = anchor.isRequired === true || !isZero(value)
  const inputs = { ...anchor.inputs, expected, algorithm }
  if (!anchored) log.skip(anchor.rule, inputs)
  else
    log.expect(
      anchor.rule,
      equalBytes(value, expected),
      inputs,
      () => new EigenxError('INITDATA_MISMATCH', refusal, { anchor: binding }, { hint }),
    )
  const { enforces, binds, inputs: known } = image
  for (const [about, holds] of [
    ['initdata.enforced-by-image', enforces],
    ['initdata.image-binds-initdata', binds],
  ] as const)
    if (holds) log.allow(about, true, known, '')
    else log.skip(about, known)
  return {
    binding: anchored ? binding : 'report_data',
    imageEnforcesInitdata: enforces,
    ...(image.isHardened && { imageHasHardenedBoot: true }),
    vouchedBy: enforces && anchored ? 'launch' : binds ? 'image' : 'self',
    checks: log.checks,
  }
}

function guaranteesOf(entry: ImageGuarantees | undefined): Omit<Image, 'inputs'> {
  const enforces = entry?.enforcesInitdata === true
  return {
    enforces,
    binds: enforces && entry.bindsInitdata === true,
    isHardened: hasHardenedBoot(entry),
  }
}

const isListed = (entry: object | undefined) => ({ listed: entry !== undefined })
