/** Edits the text of a user's manifest, and proves by parsing that nothing else changed. Pure. @module */
import { isDeepStrictEqual } from 'node:util'
import {
  type ManifestEdit,
  type ManifestFile,
  parseManifestFile,
} from '../../../policy/prepare/pod.ts'
import type { YamlTree } from '../../../policy/yaml/tree.ts'
import { unlessRefused } from '../../../sdk/errors.ts'

/** A value of the manifest. `offset` turns the positions of its syntax into positions in the file. */
export type YamlPosition = { tree: YamlTree; offset: number }
export type TextEdit = { start: number; end: number; text: string }
export type ParsedText = { text: string; file: ManifestFile }

export function follow(
  from: YamlPosition | undefined,
  ...path: readonly string[]
): YamlPosition | undefined {
  const tree = path.reduce(
    (at, step) => at?.entries?.get(step)?.tree ?? at?.items?.[Number(step)],
    from?.tree,
  )
  return from && tree && { tree, offset: from.offset }
}

export const itemsOf = (list: YamlPosition | undefined): YamlPosition[] =>
  list?.tree.items?.map((tree) => ({ tree, offset: list.offset })) ?? []

export const nameAt = (place: YamlPosition): string => String(follow(place, 'name')?.tree.value)

/** @param template - A Pod, or a workload's pod template. */
export const listContainers = (
  { documents }: ManifestFile,
  template: Pick<ManifestEdit, 'document' | 'path'>,
): YamlPosition[] =>
  ['containers', 'initContainers'].flatMap((list) =>
    itemsOf(follow(documents[template.document], ...template.path, 'spec', list)),
  )

/**
 * @param edits - They do not overlap.
 * @param intended - The new values. An alias of a changed value changes with it.
 * @returns `undefined` unless the edited text holds exactly the intended values.
 */
export function editManifest(
  { text, file }: ParsedText,
  edits: readonly TextEdit[],
  intended: ReadonlyMap<YamlTree, unknown>,
): string | undefined {
  const sorted = edits.toSorted((a, b) => a.start - b.start)
  const parts = sorted.map((edit, at) => text.slice(sorted[at - 1]?.end, edit.start) + edit.text)
  const edited = parts.join('') + text.slice(sorted.at(-1)?.end)
  const rebuild = (tree: YamlTree): unknown => {
    if (intended.has(tree)) return intended.get(tree)
    if (tree.entries === undefined) return tree.items?.map(rebuild) ?? tree.value
    return Object.fromEntries([...tree.entries].map(([key, entry]) => [key, rebuild(entry.tree)]))
  }
  const found = unlessRefused(() => parseManifestFile(edited))?.documents.map(({ value }) => value)
  const expected = file.documents.map(({ tree }) => rebuild(tree))
  return isDeepStrictEqual(found, expected) ? edited : undefined
}
