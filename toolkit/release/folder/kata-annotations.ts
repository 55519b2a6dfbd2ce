/** The annotations with which a pod may make Kata boot a guest of another measurement. Pure. @module */
import { makeFinding } from '../../../policy/findings.ts'
import { INITDATA_ANNOTATION } from '../../../policy/initdata/parse.ts'
import { isPeerPod } from '../../../policy/prepare/persistent-volume.ts'
import type { Manifest } from '../../../policy/prepare/pod.ts'
import type { Finding } from '../../../policy/types.ts'

const KATA = 'io.katacontainers.'
const hypervisor = (name: string): string => `${KATA}config.hypervisor.${name}`

const UNMEASURED = [INITDATA_ANNOTATION, `${KATA}config.runtime.create_container_timeout`]
/** TDX measures the size of the memory, in RTMR 0. */
const UNMEASURED_ON_SNP = [hypervisor('default_memory')]
/** These choose a peer pod's instance type, and leave its image as it is. */
const INSTANCE_TYPE = ['default_memory', 'default_vcpus', 'machine_type'].map(hypervisor)

type AnnotatedPod = Pick<Manifest, 'pod' | 'annotations'>

/** The pod's annotations for Kata, without those that are known to keep the measurement. */
export function listGuestAnnotations({ pod, annotations }: AnnotatedPod): string[] {
  const known = [
    ...UNMEASURED,
    ...(isPeerPod(pod) ? INSTANCE_TYPE : []),
    ...(String(pod.runtimeClassName).includes('snp') ? UNMEASURED_ON_SNP : []),
  ]
  return Object.keys(annotations).filter((name) => name.startsWith(KATA) && !known.includes(name))
}

export function warnOfAnnotation(name: string): Finding {
  return makeFinding(
    'warn',
    'GUEST_ANNOTATION',
    `metadata.annotations.${name}`,
    'With this annotation Kata may boot a guest of another measurement, which gets no key. Remove the annotation, unless you have measured the guest with it. Use resource limits to size a guest.',
  )
}
