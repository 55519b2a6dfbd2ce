/**
 * The simulated CPU vendor of a devnet: the evidence for a launched pod, and the trust anchors with
 * which operators verify it.
 *
 * Each machine boots one guest image, whose measurements the operators must list.
 * @module
 */

import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NITRO_TPM_VARIABLE } from '../../certs/agent/nitro-tpm.ts'
import { encodeSnpRoots } from '../../certs/amd/anchors.ts'
import type { CloudRoots } from '../../certs/cloud-tpm/types.ts'
import { encodeTdxRoots } from '../../certs/intel/anchors.ts'
import { encodeTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import type { Tee } from '../../certs/platforms.ts'
import { encodeCertificatePem } from '../../certs/x509/pem.ts'
import { mergeTables, type Table } from '../../kms/network/file.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import {
  type CloudTpm,
  type CloudTpmPlatform,
  type GuestPlatform,
  PLATFORM_ROWS,
  PLATFORMS,
  type PlatformRow,
  usesCloudTpm,
} from '../../sdk/wire/platforms.ts'
import { CLOUDS } from '../image/podvm/clouds.ts'
import { withEntries } from '../network/guests.ts'
import { type Amd, type AmdHost, createAmd, SIMULATED_MEASUREMENT, type VcekSource } from './amd.ts'
import { createNitro, SIMULATED_CSP_ID, SIMULATED_PCR4 } from './aws.ts'
import { createParavisor, SIMULATED_ID_KEY } from './azure.ts'
import { SIM_BOOT_RTMRS } from './boot-log.ts'
import type { Launch, Processor } from './certificates.ts'
import { createGoogle, type Google, gcpPcrs } from './gcp.ts'
import { startGcpTpm } from './gcp-tpm.ts'
import { createIntel, SIM_MRTD, SIM_PCK } from './intel.ts'
import { startNitroTpm } from './nitro-tpm.ts'
import type { ConfigOverrides } from './operators.ts'
import { launchPcrs, simulatedPcr } from './pcrs.ts'

export type SimulatedTee = PlatformRow['shortName']

export const rowOfTee = (tee: SimulatedTee): PlatformRow =>
  PLATFORM_ROWS.find(({ shortName }) => shortName === tee) ?? PLATFORMS.snp

const [rtmr0, rtmr1, rtmr2] = SIM_BOOT_RTMRS.map((value) => bytesToHex(value))
const [pcr2, pcr4, pcr11, pcr12] = [2, 4, 11, 12].map((index) => simulatedPcr('sha256', index))

/** The guest images of the simulated machines, as operator.toml lists them. */
export const SIMULATED_IMAGES = {
  snp: { value: SIMULATED_MEASUREMENT },
  tdx: { mrtd: bytesToHex(SIM_MRTD), rtmr0, rtmr1, rtmr2 },
  azure: { pcr2, pcr4, pcr11, pcr12, require_secure_boot: false },
  aws: { pcr4: SIMULATED_PCR4 },
  gcp: { pcr4 },
} satisfies Record<GuestPlatform, Table>

type Hardware = Processor & {
  nitroTpm?: (launch: Launch, userData: Uint8Array, instanceId?: string) => Promise<Uint8Array>
  /** Starts the guest's side of a cloud TPM. `env` tells the helper where it is. */
  startTpm?: (
    folder: string,
    launched: () => Launch,
  ) => Promise<{ env: Readonly<Record<string, string>>; stop: () => Promise<void> }>
  google?: Google
  vceks?: Amd['vceks']
  /** Writes the roots and collateral into `folder`. @returns The sections of operator.toml for them. */
  equip: (folder: string) => Promise<ConfigOverrides>
}

/** The result of its `equip` also enables the method, and lists the simulated image. */
export type Vendor = Hardware & {
  tee: Tee
  /** The TEE that the Attestation Agent reports. */
  agentTee: string
  /** The method that eigenx.toml and the release must name, where `auto` does not find it. */
  method?: CloudTpmPlatform
  /** A display name. */
  processor: string
}

/** Each cloud's hosts are those of its guide, at exactly their TCB floor. */
const HOSTS: Partial<Record<SimulatedTee, AmdHost>> = {
  aws: CLOUDS.aws.hosts[0],
  azure: CLOUDS.azure.hosts[1],
  gcp: CLOUDS.gcp.hosts[0],
}

const HARDWARE: Record<SimulatedTee, (now: number, vcek?: VcekSource) => Promise<Hardware>> = {
  snp: amdHardware,
  tdx: intelHardware,
  azure: async (now) =>
    underParavisor('snp', await amdHardware(now, undefined, HOSTS.azure), {
      id_key_digests: [SIMULATED_ID_KEY],
    }),
  'azure-tdx': async (now) =>
    underParavisor('tdx', await intelHardware(now), { mrtds: [SIMULATED_IMAGES.tdx.mrtd] }),
  aws: awsHardware,
  gcp: gcpHardware,
}

/** @param vcek - On AWS, any value selects a Dedicated Host, whose reports a VCEK signs. */
export async function createVendor(tee: SimulatedTee, vcek?: VcekSource): Promise<Vendor> {
  const { method, name, processor, carrier, guests } = rowOfTee(tee)
  const hardware = await HARDWARE[tee](Math.floor(Date.now() / 1000), vcek)
  const image = { ...SIMULATED_IMAGES[guests], enforces_initdata: true, hardened_boot: true }
  const served = mergeTables({ attestation: { methods: [method] } }, withEntries(guests, [image]))
  return {
    ...withSettings(hardware, async () => served),
    tee: processor,
    agentTee: carrier === 'vtpm' ? method : processor,
    ...(usesCloudTpm(method) && { method }),
    processor: processor === 'snp' ? `${name}, ${HOSTS[tee]?.processor ?? 'Milan'}` : name,
  }
}

function withSettings(hardware: Hardware, more: (folder: string) => Promise<Table>): Hardware {
  return {
    ...hardware,
    equip: async (folder) =>
      mergeTables(await hardware.equip(folder), await more(folder)) as ConfigOverrides,
  }
}

async function amdHardware(
  now: number,
  vcek?: VcekSource,
  host?: AmdHost,
  cspId?: string,
): Promise<Hardware> {
  const { attest, vceks, anchors } = await createAmd(now, vcek, cspId, host)
  return {
    attest,
    vceks,
    equip: async (folder) => {
      const roots = join(folder, 'snp-roots.json')
      await writeFile(roots, encodeSnpRoots(anchors))
      return { development: { snp_roots_file: roots } }
    },
  }
}

async function intelHardware(now: number): Promise<Hardware> {
  const intel = await createIntel(now)
  return {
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
      return {
        attestation: { tdx: { collateral_dir: collateralFolder } },
        development: { tdx_roots_file: roots },
      }
    },
  }
}

const underParavisor = (tee: Tee, hardware: Hardware, azure: Table): Hardware => ({
  ...withSettings(hardware, async () => ({ attestation: { azure } })),
  ...createParavisor(tee, hardware),
})

/** Beside a cloud TPM, the SNP report names neither the image nor the initdata. */
function besideCloudTpm(amd: Hardware, id: CloudTpm['id'], { roots }: CloudRoots): Hardware {
  return {
    ...withSettings(amd, async (folder) => {
      const path = join(folder, `${id}-roots.pem`)
      await writeFile(path, roots.map(encodeCertificatePem).join(''))
      return { development: { [`${id}_roots_file`]: path } }
    }),
    attest: ({ debug }, reportData) => amd.attest({ debug, digest: new Uint8Array() }, reportData),
  }
}

async function awsHardware(now: number, vcek?: VcekSource): Promise<Hardware> {
  const [amd, nitro] = await Promise.all([
    amdHardware(now, vcek, HOSTS.aws, vcek === undefined ? SIMULATED_CSP_ID : undefined),
    createNitro(now),
  ])
  const nitroTpm: Hardware['nitroTpm'] = (launch, userData, instanceId) =>
    nitro.attest({
      pcrs: launchPcrs('sha384', launch),
      userData,
      ...(instanceId && { instanceId }),
    })
  return {
    ...besideCloudTpm(amd, 'aws', nitro.anchors),
    nitroTpm,
    startTpm: async (folder, launched) => {
      const { program, stop } = await startNitroTpm(folder, (data) => nitroTpm(launched(), data))
      return { env: { [NITRO_TPM_VARIABLE]: program }, stop }
    },
  }
}

async function gcpHardware(now: number, vcek?: VcekSource): Promise<Hardware> {
  const [amd, google] = await Promise.all([amdHardware(now, vcek, HOSTS.gcp), createGoogle(now)])
  return {
    ...besideCloudTpm(amd, 'gcp', google.anchors),
    google,
    startTpm: (_, launched) => startGcpTpm(google, () => gcpPcrs(launched())),
  }
}
