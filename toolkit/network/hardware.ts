/** The hardware policy that measurements files give a new network, and the gaps of a network's policy. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import { PRODUCTS, SNP_TCB_COMPONENTS } from '../../certs/amd/tcb-floor.ts'
import { chooseProducts } from '../../certs/cloud-tpm/products.ts'
import { mergeTables, type Table } from '../../kms/network/file.ts'
import {
  GUEST_LISTS,
  PLATFORM_ROWS,
  PLATFORMS,
  type PlatformRow,
} from '../../sdk/wire/platforms.ts'
import { MILAN_ON_AZURE } from '../image/podvm/clouds.ts'
import { listAt, settingAt } from './guests.ts'

const productsSetting = ({ cloudTpm, guests }: PlatformRow): string =>
  cloudTpm ? `${GUEST_LISTS[guests].path[0]}.products` : 'products'
const valueAt = (table: Table, name: string): unknown => settingAt(table, ...name.split('.'))

/** Below `[attestation]`. */
export const HARDWARE_SETTINGS: readonly string[] = [
  ...new Set(PLATFORM_ROWS.map(productsSetting)),
  ...PRODUCTS.flatMap((product) =>
    SNP_TCB_COMPONENTS.map((part) => `minimum_tcb.${product}.${part}`),
  ),
  'platform_info.required',
]

/** @returns The change of a document that admits the processors and TCBs of all files. */
export function hardwareOf(files: readonly Table[]): Table {
  return HARDWARE_SETTINGS.reduce((result: Table, name) => {
    // A floor that leaves out a component admits any level of it.
    const floor = /^minimum_tcb\.\w+/.exec(name)?.[0]
    const values = files
      .filter((file) => valueAt(file, floor ?? name) !== undefined)
      .map((file) => valueAt(file, name))
    if (values.length === 0 || values.includes(undefined)) return result
    const value = values.reduce((a, b) => widen(name, a, b))
    const attestation = name.split('.').reduceRight((inner, key) => ({ [key]: inner }), value)
    return mergeTables(result, { attestation })
  }, {})
}

function widen(name: string, a: unknown, b: unknown): unknown {
  if (typeof a === 'number' && typeof b === 'number') return Math.min(a, b)
  // No setting takes a table, so the check of the network file names this one.
  if (!Array.isArray(a) || !Array.isArray(b)) return {}
  return name.endsWith('products') ? [...new Set([...a, ...b])] : a.filter((one) => b.includes(one))
}

/** The settings of `hardware` that restrict the file's guests, although the file does not have them. */
export function findImposedHardware(
  file: Table,
  rows: readonly PlatformRow[],
  hardware: Table,
): string[] {
  const names = rows
    .filter((row) => row.processor === 'snp')
    .flatMap((row) => {
      const own = productsSetting(row)
      const products = chooseProducts(row.method, 'products', valueAt(hardware, own) && own)
      return [products, 'platform_info.required']
    })
  const imposed = HARDWARE_SETTINGS.filter(
    (name) => names.includes(name) && valueAt(file, name) === undefined,
  )
  return describeHardware(hardware, imposed)
}

/** The file's hardware settings that the network has already. */
export const findSharedHardware = (file: Table, network: Table): string[] =>
  HARDWARE_SETTINGS.filter((name) => isDeepStrictEqual(valueAt(file, name), valueAt(network, name)))

export const describeHardware = (
  network: Table,
  names: readonly string[] = HARDWARE_SETTINGS,
): string[] =>
  names.flatMap((name) => {
    const value = valueAt(network, name)
    return value === undefined ? [] : `${name}=${JSON.stringify(value)}`
  })

/**
 * @param before - The earlier file, if operators may run already.
 * @returns Warnings about what operators lack to verify the network's TDX guests.
 */
export function findMissingTdxSettings(network: Table, before: Table | undefined): string[] {
  if (!admitsTdx(network)) return []
  const { fmspcs = [], refresh_hours: hours } = Object(network.collateral)
  const guide = 'See docs/how-to/collateral.md#collateral-for-a-tdx-network.'
  if (before !== undefined)
    return admitsTdx(before)
      ? []
      : [
          `existing operators refuse TDX pods until their operator.toml has attestation.tdx.collateral_dir, collateral.fmspcs and collateral.refresh_hours. ${guide}`,
        ]
  if (fmspcs.length === 0)
    return [
      `operators will refuse TDX pods, because they do not know which DCAP collateral to fetch. Name your hosts’ FMSPCs, for example with --set 'collateral.fmspcs=["00806f050000"]'. ${guide}`,
    ]
  return hours === 0
    ? [
        `with collateral.refresh_hours = 0, operators must run "kms collateral fetch" before they start, and again within every 30 days. ${guide}`,
      ]
    : []
}

const admitsTdx = (network: Table): boolean =>
  PLATFORM_ROWS.some(
    ({ processor, method }) => processor === 'tdx' && listAt(network, 'methods').includes(method),
  )

/** @returns Warnings about processors on which an attacker can avoid the network's TCB floors. */
export function findOpenProcessors(network: Table): string[] {
  if (listAt(network, 'chip_ids').length > 0) return []
  const floored: unknown[] = PRODUCTS.filter(
    (product) =>
      settingAt(network, 'minimum_tcb', product) !== undefined ||
      listAt(network, 'tcb_floors').some((floor) => Object(floor).product === product),
  )
  const methods = [settingAt(network, 'methods') ?? PLATFORMS.snp.method].flat()
  const common = settingAt(network, 'products') ?? PRODUCTS
  const rows = PLATFORM_ROWS.filter(
    (row) => row.processor === 'snp' && methods.includes(row.method),
  )
  return rows.flatMap((row) => {
    const setting = productsSetting(row)
    const listed = [chooseProducts<unknown>(row.method, common, valueAt(network, setting))].flat()
    const open = PRODUCTS.filter(
      (product) => listed.includes(product) && !floored.includes(product),
    )
    const warnings: string[] = []
    if (floored.length > 0 && open.length > 0)
      warnings.push(
        `${row.method} admits ${open.join(' and ')} at any TCB, so an attacker can avoid the floor for ${floored.join(' and ')}. List only your hosts’ processors in attestation.${setting}, and give each a floor in attestation.minimum_tcb.`,
      )
    if (row.paravisors && listed.includes('Milan'))
      warnings.push(
        `${row.method} admits Milan. ${MILAN_ON_AZURE} See docs/how-to/azure.md#move-from-milan-to-genoa.`,
      )
    return warnings
  })
}
