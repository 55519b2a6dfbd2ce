/** The keys that a pod does not apply, and without which a service can lose data. @module */
import type { ImageConfig } from '../../policy/prepare/container.ts'
import type { Difference } from './differences.ts'
import type { Service } from './services.ts'
import type { Node } from './yaml.ts'

/** With any other driver, Docker sends the logs elsewhere. */
const LOCAL_LOGS = /^(?:|json-file|local|none)$/

const signalOf = (name = ''): string => name.toUpperCase().replace(/^SIG/, '') || 'TERM'

/** Each key is a warning where it can lose data, and otherwise a note. */
export function reportDataKeys(
  { reader, fields }: Service,
  image: ImageConfig | undefined,
  hasVolume: boolean,
): void {
  const { stop_signal, init, domainname, oom_kill_disable, logging } = fields
  // These are read as written: a variable in one must not become a condition of later imports.
  const report = (node: Node | undefined, kind: Difference, matters: boolean): void => {
    if (node === undefined || node.text === 'false') return
    if (matters) reader.reportDifference(kind)
    else reader.ignore(node)
  }
  report(stop_signal, 'stop-signal', signalOf(stop_signal?.text) !== signalOf(image?.stopSignal))
  report(init, 'no-init', hasVolume)
  report(domainname, 'domainname', hasVolume)
  report(oom_kill_disable, 'oom-kill', hasVolume)
  report(logging, 'log-driver', !LOCAL_LOGS.test(logging?.entries?.get('driver')?.text ?? ''))
}
