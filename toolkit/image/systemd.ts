/**
 * The effective settings of an image's systemd units. Source: systemd.unit(5), systemd.syntax(7).
 * @module
 */
import type { Rootfs } from './rootfs.ts'

export const UNIT_FOLDER = '/etc/systemd/system'
/** Highest precedence first. */
const FOLDERS = [
  UNIT_FOLDER,
  '/usr/local/lib/systemd/system',
  '/usr/lib/systemd/system',
  '/lib/systemd/system',
]
const PULLS_IN = ['Wants', 'Requires', 'BindsTo', 'Upholds']

type Assignment = { key: string; value: string }

export type Unit = {
  name: string
  /** False if the unit file is missing or masked. */
  exists: boolean
  /** Every `Section.Key` that is assigned. */
  keys: readonly string[]
  /** Values of `Section.Key` since its last empty assignment. */
  values: (key: string) => string[]
  /** Units named by dependency settings such as `After`, which cannot be reset. */
  dependencies: (...kinds: string[]) => string[]
}

/** @param ignored - The file name of a drop-in to leave out. */
export function readUnit(root: Rootfs, name: string, ignored?: string): Unit {
  const names = [name, name.replace(/^([^@]*@).*\./, '$1.')]
  const paths = names.flatMap((one) => FOLDERS.map((folder) => `${folder}/${one}`))
  const file = paths.find((path) => root.has(path) || root.resolve(path) === '/dev/null')
  const assignments = [...(file === undefined ? [] : [file]), ...findDropIns(root, names, ignored)]
    .map((path) => root.text(path) ?? '')
    .flatMap(parseUnit)
  const assigned = (key: string): string[] =>
    assignments.filter((one) => one.key === key).map(({ value }) => value)
  return {
    name,
    exists: file !== undefined && Boolean(root.size(file)),
    keys: assignments.map(({ key }) => key),
    values: (key) => assigned(key).slice(assigned(key).lastIndexOf('') + 1),
    dependencies: (...kinds) =>
      kinds.flatMap((kind) => [
        ...assigned(`Unit.${kind}`).flatMap((value) => value.match(/\S+/g) ?? []),
        ...paths.flatMap((path) => root.list(`${path}.${kind.toLowerCase()}`)),
      ]),
  }
}

/** Drop-ins apply in the order of their file names, and hide those of the same name further down. */
function findDropIns(root: Rootfs, names: readonly string[], ignored?: string): string[] {
  const [name = ''] = names
  const type = name.slice(name.lastIndexOf('.') + 1)
  const prefixes = [...name.matchAll(/-/g)].map(({ index }) => `${name.slice(0, index)}-.${type}`)
  const folders = [[...names, ...prefixes.reverse()], [type]].flatMap((stems) =>
    FOLDERS.flatMap((folder) => stems.map((stem) => `${folder}/${stem}.d`)),
  )
  const found = new Map<string, string>()
  for (const folder of folders)
    for (const file of root.list(folder))
      if (/^[^.].*\.conf$/.test(file) && file !== ignored && !found.has(file))
        found.set(file, `${folder}/${file}`)
  return [...found].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, path]) => path)
}

/** Keys are `Section.Key`. Like systemd, skips lines that it cannot read. */
export function parseUnit(text: string): Assignment[] {
  const lines = text.split('\n').map((line) => line.trim())
  const uncommented = lines.filter((line) => !/^[#;]/.test(line)).join('\n')
  const assignments: Assignment[] = []
  let section = ''
  for (const line of uncommented.replaceAll('\\\n', ' ').split('\n')) {
    const equals = line.indexOf('=')
    if (line.startsWith('[')) section = line.slice(1, -1)
    else if (equals > 0)
      assignments.push({
        key: `${section}.${line.slice(0, equals).trim()}`,
        value: line.slice(equals + 1).trim(),
      })
  }
  return assignments
}

/**
 * Names of the units that booting `target` pulls in.
 * @param fires - Whether a path, socket or timer unit starts its service.
 */
export function startedBy(
  root: Rootfs,
  target: string,
  fires: (trigger: Unit) => boolean,
): ReadonlySet<string> {
  const started = new Set([target, 'basic.target', 'sysinit.target'])
  for (const name of started) {
    const unit = readUnit(root, name)
    for (const next of unit.dependencies(...PULLS_IN)) started.add(next)
    const service = name.replace(/\.(path|socket|timer)$/, '.service')
    if (service === name || !fires(unit)) continue
    started.add(
      ['Path.Unit', 'Socket.Service', 'Timer.Unit'].flatMap(unit.values).at(-1) ?? service,
    )
  }
  return started
}

export function ignoresFailure(command: string): boolean {
  return /^[@:+!]*-/.test(command)
}
