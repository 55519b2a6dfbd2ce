/** Whether any host can satisfy both a release's pins and a threshold of operators. Pure. @module */

import { SNP_LISTS } from '../../certs/amd/crl-names.ts'
import { chooseProducts } from '../../certs/cloud-tpm/products.ts'
import type { PublishedPolicy } from '../../kms/config/published-policy.ts'
import type { Health } from '../../kms/peer/health.ts'
import { CLOUD_NUMBER, PIN_KEYS } from '../../policy/judge/release.ts'
import { DAY_SECONDS } from '../../sdk/time.ts'
import {
  GUEST_LISTS,
  PLATFORM_ROWS,
  type PlatformRow,
  rowOfMethod,
} from '../../sdk/wire/platforms.ts'
import { pinItems } from '../chain/pins.ts'
import { CLOUDS } from '../image/podvm/clouds.ts'
import type { Obstacle, OperatorFacts } from './operator-state.ts'

type PublicEnv = Readonly<Record<string, string>>
/** `undefined` stands for any value. */
type Values = readonly string[] | undefined

/** A property of a host, with the values that the platform and the release leave. */
type Property = {
  name: string
  values: Values
  /** The operators' allowlist, below `[attestation]`. */
  setting?: string
  /** Reads the allowlist, where another setting can take its place. */
  read?: (settings: PublishedPolicy['settings']) => unknown
  pin?: string
}

type Hosts = { products?: Values; signers?: Values }

/** What is known of each cloud's SEV-SNP hosts. A cloud can add hosts, so a conflict only warns. */
const CLOUD_HOSTS: Readonly<Record<NonNullable<PlatformRow['cloud']>, Hosts>> = {
  AWS: { products: CLOUDS.aws.hosts.map(({ processor }) => processor) },
  Azure: { signers: ['VCEK'] },
  GCP: { products: CLOUDS.gcp.hosts.map(({ processor }) => processor), signers: ['VCEK'] },
}
const CHIP_ID = /^[0-9a-f]{128}$/
const PPID = /^[0-9a-f]{32}$/
const HEX = /^[0-9a-f]*$/

/**
 * @param policies - Of the operators that serve the guest.
 * @returns A warning that names the first property without a value that suits everybody.
 */
export function findHostConflict(
  policies: readonly PublishedPolicy[],
  needed: number,
  method: string,
  publicEnv: PublicEnv,
): string | undefined {
  const conflict = PLATFORM_ROWS.filter((row) => row.method === method)
    .flatMap((row) => listProperties(row, publicEnv))
    .find((property) => !isSatisfiable(property, policies, needed))
  if (conflict === undefined) return undefined
  const { name, setting, pin } = conflict
  const places = [setting && `attestation.${setting}`, pin && pin in publicEnv && pin]
  return `With ${method}, no ${name} is known to suit both the release and ${needed} operators. Check ${places.filter(Boolean).join(' and ')}.`
}

/** Whether the operator lacks the collateral for every host that the platform and the release leave. */
export function findMissingCollateral(
  policy: PublishedPolicy,
  { collateral, dependencies = [] }: Health,
  method: string,
  { publicEnv, nowSeconds }: { publicEnv: PublicEnv; nowSeconds: number },
): Obstacle | undefined {
  const row = rowOfMethod(method)
  if (row === undefined || (row.processor === 'snp' && policy.settings.require_crl !== true))
    return undefined
  // Operators before 0.6.0 report only one state for all their collateral.
  if (collateral === undefined) {
    const found = dependencies.find(
      ({ kind, state }) => kind === 'collateral' && state === 'critical',
    )
    return found && { code: 'no-collateral', message: `reports: ${found.summary}` }
  }
  // TDX evidence may bring its own collateral.
  if (row.processor === 'tdx')
    return collateral.some(
      ({ kind, expiresAt }) => kind === 'tdx-collateral' && expiresAt >= nowSeconds,
    )
      ? undefined
      : { code: 'no-collateral', message: 'has no unexpired DCAP collateral' }
  const oldest = nowSeconds - DAY_SECONDS * Number(policy.settings.crl_grace_days ?? 0)
  const { processor, signer } = snpProperties(row, publicEnv)
  const hasCrl = collateral.some(({ kind, name, expiresAt }) => {
    const [product = '', key = ''] = name.split(' ')
    return (
      kind === 'amd-crl' &&
      expiresAt >= oldest &&
      admits(policy, processor, product) &&
      admits(policy, signer, key.toUpperCase())
    )
  })
  return hasCrl
    ? undefined
    : { code: 'no-crl', message: 'requires an AMD CRL, and has no unexpired one for this platform' }
}

/**
 * A host has one processor and one kind of signing key, so enough operators need the same CRL.
 * @param serving - The operators that serve the guest.
 */
export function findCrlConflict(
  serving: readonly OperatorFacts[],
  method: string,
  facts: { publicEnv: PublicEnv; nowSeconds: number; threshold: number },
): string | undefined {
  const row = rowOfMethod(method)
  if (row?.processor !== 'snp' || !serving.some(({ policy }) => policy?.settings.require_crl))
    return undefined
  const { processor, signer } = snpProperties(row, facts.publicEnv)
  const isShared = SNP_LISTS.some(({ product, kind }) => {
    const crl = `${product} ${kind}`.toLowerCase()
    const able = serving.filter(({ policy, health }) => {
      if (policy === undefined || health === undefined) return false
      const collateral = health.collateral?.filter(({ name }) => name.toLowerCase() === crl)
      return (
        admits(policy, processor, product) &&
        admits(policy, signer, kind) &&
        findMissingCollateral(policy, { ...health, collateral }, method, facts) === undefined
      )
    })
    return able.length >= facts.threshold
  })
  return isShared
    ? undefined
    : `With ${method}, no ${facts.threshold} operators have an unexpired AMD CRL for the same processor and signing key.`
}

const admits = (policy: PublishedPolicy, property: Property, value: string): boolean =>
  (property.values?.includes(value) ?? true) &&
  isSatisfiable({ ...property, values: [value] }, [policy], 1)

function isSatisfiable(
  { values, setting, read }: Property,
  policies: readonly PublishedPolicy[],
  needed: number,
): boolean {
  const lists = policies.flatMap(({ settings }) => {
    const list = read ? read(settings) : setting && settings[setting]
    return Array.isArray(list) && list.length > 0 ? [new Set(list)] : []
  })
  const missing = needed - (policies.length - lists.length)
  if (values === undefined && missing <= 0) return true
  return (values ?? lists.flatMap((list) => [...list])).some(
    (value) => lists.filter((list) => list.has(value)).length >= missing,
  )
}

const itemsOf = (text: string | undefined): Values => text?.split(',').map((item) => item.trim())

function listProperties(row: PlatformRow, env: PublicEnv): Property[] {
  const common: Property[] = []
  if (row.paravisors)
    common.push({ name: 'paravisor', values: undefined, setting: `azure.${row.paravisors}` })
  const machines = pinItems(env[PIN_KEYS.machines])
  if (machines.length > 0)
    common.push({ name: 'machine', pin: PIN_KEYS.machines, ...machinesOf(row, machines) })
  if (row.processor === 'tdx') {
    const pin = PIN_KEYS.tdxStatuses
    return [
      ...common,
      { name: 'TCB status', values: itemsOf(env[pin]), setting: 'tdx.statuses', pin },
    ]
  }
  return [...common, ...Object.values(snpProperties(row, env))]
}

function snpProperties(row: PlatformRow, env: PublicEnv): Record<'processor' | 'signer', Property> {
  const hosts: Hosts = row.cloud ? CLOUD_HOSTS[row.cloud] : {}
  const pin = PIN_KEYS.minimumSnpTcb
  const pinned = itemsOf(env[pin])?.map((floor) => floor.replace(/=.*/, ''))
  const setting = row.cloudTpm ? `${GUEST_LISTS[row.guests].path[0]}.products` : 'products'
  const processor: Property = {
    name: hosts.products
      ? `processor (${row.cloud} has ${hosts.products.join(', ')})`
      : 'processor',
    values: hosts.products?.filter((product) => pinned?.includes(product) ?? true) ?? pinned,
    setting,
    read: (settings) => chooseProducts(row.method, settings.products, settings[setting]),
    pin,
  }
  return { processor, signer: { name: 'signing key', values: hosts.signers, setting: 'signers' } }
}

/** The pinned machines that the platform's evidence can name. */
function machinesOf(row: PlatformRow, pinned: readonly string[]): Omit<Property, 'name'> {
  const matching = (form: RegExp): string[] => pinned.filter((machine) => form.test(machine))
  if (row.processor === 'tdx') return { values: matching(PPID), setting: 'tdx.ppids' }
  if (row.cloudTpm?.namesProject) return { values: matching(CLOUD_NUMBER) }
  // CSP_IDs and EC2 instances, which Azure's evidence never names.
  const names = row.paravisors ? [] : pinned.filter((machine) => !HEX.test(machine))
  return names.length > 0 ? { values: names } : { values: matching(CHIP_ID), setting: 'chip_ids' }
}
