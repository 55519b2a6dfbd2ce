/** Whether a pod names the RuntimeClass that boots the network's guests. Pure. @module */
import { makeFinding, quote } from '../../../policy/findings.ts'
import type { Finding } from '../../../policy/types.ts'

type Classes = {
  /** `flag` overrides `stored`, which overrides `manifest`. */
  flag: string | undefined
  stored: string | undefined
  manifest: unknown
  /** If the network file is at hand. Otherwise `stored` stands for it. */
  network: string | undefined
  /** Of eigenx.release.toml. */
  path: string
}

export function checkPodRuntimeClass({
  flag,
  stored,
  manifest,
  network,
  path,
}: Classes): Finding[] {
  const warn = (code: string, message: string): Finding[] => [
    makeFinding('warn', code, 'spec.runtimeClassName', message),
  ]
  const used = flag ?? stored ?? manifest
  if (!used)
    return warn(
      'RUNTIME_CLASS_MISSING',
      'Without a runtime class the cluster starts the pod outside a TEE, where it gets no key. Set runtimeClassName, or pass --runtime-class, such as kata-qemu-snp-runtime-rs, kata-qemu-tdx-runtime-rs or kata-remote.',
    )
  const expected = network ?? stored
  if (expected !== undefined && used !== expected)
    return warn(
      'RUNTIME_CLASS_DIFFERS',
      `The pod uses ${quote(String(used))}, but ${network === undefined ? path : 'the network file'} names "${expected}". Another class may boot a guest that has no helper or is not pinned, where the pod gets no key.`,
    )
  if (flag === undefined && manifest && manifest !== used)
    return warn(
      'RUNTIME_CLASS_DIFFERS',
      `The manifest names ${quote(String(manifest))}, but the prepared pod uses "${used}" from ${path}. Correct one of them.`,
    )
  return []
}
