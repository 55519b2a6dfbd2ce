/**
 * Findings and errors of `release prepare` advise its flags. A command without those flags, such as
 * `deploy`, names the setting instead. Only the wording changes: no decision reads the result. Pure.
 * @module
 */
import { PrepareTable } from './prepare-options.ts'

/** Quoted text is another command, or the user's own. */
const QUOTED_OR_FLAG =
  /"(?:[^"\\]|\\.){0,1024}"|([Pp]ass )?(?<![\w-])--([a-z][a-z-]{0,40})(=false)?/g
const SETTINGS = new Map(Object.entries(PrepareTable.shape))

export function adviseSettings(text: string): string {
  const advice = text.replace(QUOTED_OR_FLAG, (whole, verb = '', flag = '', off = '') => {
    const key = flag.replaceAll('-', '_')
    const setting = SETTINGS.get(key)
    if (setting === undefined) return whole
    const value = setting.safeParse(true).success ? ` = ${off === ''}` : ''
    return `${verb.replace('Pass', 'Set').replace('pass', 'set')}${key}${value}`
  })
  if (advice === text) return text
  return `${advice.replace(/\.$/, '')}. Such settings go under [prepare] in eigenx.release.toml.`
}
