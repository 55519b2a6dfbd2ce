/**
 * The maker of a devnet's processors: what its firmware says about a launched pod, and what
 * operators need to believe it.
 *
 * Each machine boots one known guest image; like any other, it must be known to its operators.
 * @module
 */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { encodeSnpRoots } from '../../certs/amd/anchors.ts'
import { encodeTdxRoots } from '../../certs/intel/anchors.ts'
import { encodeTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { METHODS, TEE_NAMES, type Tee } from '../../certs/platforms.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { type Amd, createAmd, SIMULATED_MEASUREMENT, type VcekSource } from './amd.ts'
import { SIM_BOOT_RTMRS } from './boot-log.ts'
import type { Processor } from './certificates.ts'
import { createIntel, SIM_MRTD, SIM_PCK } from './intel.ts'
import type { ConfigOverrides } from './operators.ts'

export type Vendor = Processor & {
  tee: Tee
  vceks?: Amd['vceks']
  /** For people. */
  processor: string
  /**
   * Writes what operators must have into `folder`. @returns The sections of operator.toml that name
   * it.
   */
  equip: (folder: string) => Promise<ConfigOverrides>
}

export function createVendor(tee: Tee, vcek?: VcekSource): Promise<Vendor> {
  const now = Math.floor(Date.now() / 1000)
  return tee === 'snp' ? amdVendor(now, vcek) : intelVendor(now)
}

async function amdVendor(now: number, vcek?: VcekSource): Promise<Vendor> {
  const amd = await createAmd(now, vcek)
  return {
    tee: 'snp',
    processor: `${TEE_NAMES.snp}, Milan`,
    attest: amd.attest,
    vceks: amd.vceks,
    equip: async (folder) => {
      const roots = join(folder, 'snp-roots.json')
      await writeFile(roots, encodeSnpRoots(amd.anchors))
      return {
        attestation: {
          methods: [METHODS.snp],
          measurements: [{ value: SIMULATED_MEASUREMENT, enforces_initdata: true }],
        },
        development: { snp_roots_file: roots },
      }
    },
  }
}

async function intelVendor(now: number): Promise<Vendor> {
  const intel = await createIntel(now)
  return {
    tee: 'tdx',
    processor: TEE_NAMES.tdx,
    attest: intel.attest,
    equip: async (folder) => {
      const roots = join(folder, 'tdx-roots.pem')
      const collateralFolder = join(folder, 'tdx-collateral')
      await mkdir(collateralFolder, { recursive: true })
      await writeFile(roots, encodeTdxRoots(intel.anchors))
      await writeFile(
        join(collateralFolder, `${bytesToHex(SIM_PCK.fmspc)}.json`),
        JSON.stringify(encodeTdxCollateral(intel.collateral)),
      )
      const [rtmr0, rtmr1, rtmr2] = SIM_BOOT_RTMRS.map((value) => bytesToHex(value))
      return {
        attestation: {
          methods: [METHODS.tdx],
          tdx: {
            collateral_dir: collateralFolder,
            measurements: [
              { mrtd: bytesToHex(SIM_MRTD), rtmr0, rtmr1, rtmr2, enforces_initdata: true },
            ],
          },
        },
        development: { tdx_roots_file: roots },
      }
    },
  }
}
