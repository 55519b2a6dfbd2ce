/** kubectl writes several objects as one JSON text after another, which is not valid YAML. Pure. @module */
import { tryJson } from '../../../sdk/bytes.ts'

/** Puts `---` between the objects of such a stream. Returns any other text unchanged. */
export function separateJsonObjects(text: string): string {
  if (!text.trimStart().startsWith('{')) return text
  const objects: string[] = []
  let [start, depth, isInString] = [0, 0, false]
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '\\') at++
    else if (character === '"') isInString = !isInString
    else if (!isInString && character === '{') depth++
    else if (!isInString && character === '}' && --depth === 0) {
      objects.push(text.slice(start, at + 1).trim())
      start = at + 1
    }
  }
  const isStream =
    objects.length > 1 &&
    text.slice(start).trim() === '' &&
    objects.every((one) => tryJson(one) !== undefined)
  return isStream ? objects.join('\n---\n') : text
}
