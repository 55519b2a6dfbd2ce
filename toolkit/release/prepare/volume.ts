/** The persistent volume in `release prepare`: its disk server, and what changed since the folder's last release. @module */
import type { EigenxConfig } from '../../../helper/config/eigenx-toml.ts'
import { makeFinding } from '../../../policy/findings.ts'
import { type ClaimRecord, listClaims } from '../../../policy/prepare/claims.ts'
import { DISK_SERVER_IMAGE } from '../../../policy/prepare/disk-server.ts'
import type { VolumeContext } from '../../../policy/prepare/persistent-volume.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import type { Finding } from '../../../policy/types.ts'
import { readDiskServer } from '../../built/programs.ts'
import { isDevnet } from '../../secrets/known-mnemonics.ts'
import type { SourceOptions } from '../../settings/prepare-options.ts'
import type { EarlierOutput } from './output.ts'

/** No cluster runs the simulator's releases, but `release prepare` expects a RuntimeClass. */
export const SIMULATED_CLASS = 'kata-qemu-coco-dev'

export const isSimulatedClass = (name: unknown): boolean =>
  (name ?? SIMULATED_CLASS) === SIMULATED_CLASS

export async function readVolumeInput(
  manifest: Manifest,
  config: EigenxConfig | undefined,
  {
    runtimeClass,
    convertVolumes,
    isSimulator,
    diskServerImage = DISK_SERVER_IMAGE,
  }: SourceOptions & { isSimulator?: boolean },
): Promise<Partial<Pick<VolumeContext, 'diskServer' | 'isSimulated'>>> {
  if (listClaims(manifest).size === 0) return {}
  return {
    diskServer: { program: await readDiskServer(), image: diskServerImage },
    // A user who converts volumes wants a block claim.
    isSimulated:
      (isSimulator === true || convertVolumes !== true) &&
      config !== undefined &&
      isDevnet(config) &&
      isSimulatedClass(runtimeClass ?? manifest.pod.runtimeClassName),
  }
}

export function checkVolume(
  earlier: EarlierOutput,
  config: EigenxConfig | undefined,
  claim: ClaimRecord | undefined,
): Finding[] {
  return [...checkApp(earlier.config, config), ...checkSize(earlier.json?.baseline?.claim, claim)]
}

/** Another app has its own releases on chain, so no plan can compare the two. */
function checkApp(earlier?: EigenxConfig, config?: EigenxConfig): Finding[] {
  if (earlier?.volume === undefined || config === undefined || earlier.appId === config.appId)
    return []
  const message = `The disks of the volume "${earlier.volume.name}" open only for the app ${earlier.appId}, which this folder held before. Give the new app its own claim, and restore a dump into it.`
  return [makeFinding('warn', 'VOLUME_OF_OTHER_APP', 'eigenx.toml#app_id', message)]
}

function checkSize(before?: ClaimRecord, after?: ClaimRecord): Finding[] {
  if (!before?.bytes || !after?.bytes || before.id !== after.id || before.bytes === after.bytes)
    return []
  const change = `The claim’s request changes from ${formatSize(before.bytes)} to ${formatSize(after.bytes)}`
  const path = 'pod.yaml#resources.requests.storage'
  if (after.bytes < before.bytes) {
    const message = `${change}, but a volume never shrinks. For a smaller size, restore a dump into a new claim.`
    return [makeFinding('warn', 'VOLUME_SIZE', path, message)]
  }
  const message = `${change}. The volume grows once Kubernetes has expanded the claim, unless a version before 0.8.0 formatted it. A StatefulSet’s claims need commands, which "deploy" prints (docs/how-to/use-a-persistent-volume.md#grow-a-volume).`
  return [makeFinding('warn', 'VOLUME_SIZE', path, message)]
}

export const formatSize = (bytes: number): string =>
  bytes % 2 ** 30 === 0 ? `${bytes / 2 ** 30}Gi` : `${Math.round(bytes / 2 ** 20)}Mi`
