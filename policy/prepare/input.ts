/** What a release is compiled from. @module */

import type { InitdataAlgorithm } from '../types.ts'
import type { ImageConfig } from './container.ts'
import type { IsTemplate } from './filled.ts'
import type { VolumeContext } from './persistent-volume.ts'
import type { Manifest } from './pod.ts'
import type { Pod } from './pod-spec.ts'

export type PrepareInput = {
  /** The Kubernetes manifest, with a pod or a workload. */
  podYaml: string
  /** Other files of `[data]`: `eigenx.toml`, and `aa.toml` or `cdh.toml` of your own. */
  files: Readonly<Record<string, string>>
  /** Which workload of the file, by its name or as `Kind/name`. @default the only one */
  workload?: string
  /** Image as written in the manifest -> its configuration. @default none */
  imageConfigs?: Readonly<Record<string, ImageConfig>>
  /** Image without a digest -> the digest that its tag has now, for the remedy. @default none */
  tagDigests?: Readonly<Record<string, string>>
  /** The container that the release is about. @default the first */
  appContainer?: string
  /** The host may read the containers' output (`kubectl logs`). @default false */
  allowLogs?: boolean
  /**
   * age recipients to whom the guest encrypts the containers' output. Implies `requireGuard`.
   * @default none
   */
  logsTo?: readonly string[]
  /**
   * The helper requests the key only in a guest that refuses containers with sealed values.
   * @default false
   */
  requireGuard?: boolean
  /**
   * Containers start only through the guest's container guard, which supplies `sealed.NAME`,
   * verifies the files of ConfigMaps, and gives each container its own image.
   * @default false
   */
  guardedStart?: boolean
  /** With `guardedStart`: the secret that a value requests. @default `NAME` for `sealed.NAME` */
  secretOf?: (value: string) => string | undefined
  /**
   * The guest admits connections only to declared and probed ports. Needs `guardedStart`.
   * @default false
   */
  declaredPortsOnly?: boolean
  /**
   * With `guardedStart`: the guard writes `localhost` and the pod's `hostAliases` into /etc/hosts.
   * @default false
   */
  pinHosts?: boolean
  /**
   * Only these containers can request keys from the helper. Needs `declaredPortsOnly`.
   * @default all
   */
  helperAccess?: readonly string[]
  /**
   * The host may run the manifest's exec probes and lifecycle hooks, at any time.
   * @default false
   */
  allowExecProbes?: boolean
  /**
   * Lets a pod with several images start on Kata 4.3 and later, where the host can run a
   * container's command on another image of the pod.
   * @default false
   */
  allowImageSwap?: boolean
  /**
   * `false`: the guest refuses a blank disk for the persistent volume instead of formatting it.
   * @default true
   */
  volumeCreate?: boolean
  /**
   * For a pod with a new claim: sets its `volumeMode` to Block, and moves the pod's disk-backed
   * emptyDirs into memory.
   * @default false
   */
  convertVolumes?: boolean
  /**
   * Names of the release's secrets. The CDH pulls images with `default/credential/registry`.
   * @default none
   */
  resources?: readonly string[]
  /**
   * Runs the helper as a container of the pod, from this image with its digest.
   * @default none: the guest has the helper
   */
  helperImage?: string
  /** The hash function of the initdata's digest. @default 'sha384' */
  algorithm?: InitdataAlgorithm
  /** Further annotations of the pod. They are not part of the initdata. @default none */
  annotations?: Readonly<Record<string, string>>
  /**
   * Changes the pod before anything is derived from it. Refusals keep the manifest's lines.
   * @default none
   */
  editPod?: (pod: Pod) => Pod
}

export type ToolkitInput = PrepareInput &
  Partial<Pick<VolumeContext, 'diskServer' | 'isSimulated'>> & {
    isTemplate?: IsTemplate
    usesImageOwners?: boolean
    /**
     * Bytes of user data that the pod's registry logins may take. With this, a pod that may not fit
     * AWS gets the short form of its initdata. Without it, only a pod that cannot fit does.
     */
    estimateLogins?: ((manifest: Manifest) => number) | undefined
  }
