/** The commands that a reader of the production guide types for a cloud. @module */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cloud } from '../../../toolkit/image/podvm/clouds.ts'
import { ROOT } from '../../kit/child.ts'

const page = (name: string): string => readFileSync(join(ROOT, `docs/how-to/${name}.md`), 'utf8')

/** The cloud's steps, and the step of the production guide to which they refer. */
export function guideOf(cloud: Cloud): string {
  const common = page('production')
    .split(/^## /m)
    .find((step) => step.startsWith('3. '))
  return `${page(cloud).split('## Private images')[0]}${common}`
}

/** Without the shell's own `export` and `echo`. */
export function commandsOf(cloud: Cloud): string[] {
  return [...guideOf(cloud).matchAll(/```(?:ba)?sh\n([^`]*)```/g)]
    .flatMap(([, text = '']) =>
      text
        .replace(/^echo "[^"]*"/m, 'echo ')
        .replaceAll('\\\n', '')
        .trim()
        .split('\n'),
    )
    .filter((line) => !/^(?:export|echo) /.test(line))
}
