/** Which containers' images the plan's `image` lines account for. Those lines name no container. Pure. @module */
import { repositoryOf } from '../../../policy/image.ts'
import type { Initdata } from '../../../policy/types.ts'
import { toWorkload } from '../../assessment/workload.ts'
import type { Change, SettingPath } from '../../chain/changes.ts'

/**
 * A removed and an added image of one repository read as "the new version replaces the old one".
 * They account for that repository's containers only if each of those makes exactly that change.
 */
export function listShownImages(
  before: Initdata,
  after: Initdata,
  lines: readonly Change[],
): SettingPath[] {
  const [old, next] = [readImages(before), readImages(after)]
  const names = [...new Set([...old.keys(), ...next.keys()])]
  const isShown = (name: string): boolean => {
    const [from = '', to = ''] = [old.get(name), next.get(name)]
    const isOfRepository = (image = ''): boolean => repositoryOf(image) === repositoryOf(from)
    const hasLine = (action: Change['action'], image: string): boolean =>
      lines.some(
        (one) =>
          one.subject === 'image' &&
          one.action === action &&
          image.endsWith(`@${one.name}`) &&
          isOfRepository(one.detail),
      )
    const users = names.filter(
      (one) => isOfRepository(old.get(one)) || isOfRepository(next.get(one)),
    )
    return (
      isOfRepository(to) &&
      hasLine('remove', from) &&
      hasLine('add', to) &&
      users.every((one) => old.get(one) === from && next.get(one) === to)
    )
  }
  return names.filter(isShown).map((name) => ['containers', name, 'image'])
}

const readImages = (initdata: Initdata): Map<string, string> =>
  new Map(toWorkload(initdata).containers.map(({ name, image }) => [name, image]))
