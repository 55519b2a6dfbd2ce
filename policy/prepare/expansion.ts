/**
 * Kubernetes' `$(NAME)` syntax, in linear time. Source: Kubernetes,
 * `third_party/forked/golang/expansion`.
 * @module
 */

/**
 * `$$` is `$`, and a reference that `lookUp` does not know stays as it is.
 * @returns `undefined` as soon as the result would be longer than `maxLength`.
 */
export function expandReferences(
  text: string,
  lookUp: (name: string) => string | undefined,
  maxLength: number,
): string | undefined {
  const lastCloser = text.lastIndexOf(')')
  let result = ''
  let done = 0
  for (let at = text.indexOf('$'); at >= 0; at = text.indexOf('$', done)) {
    result += text.slice(done, at)
    if (text[at + 1] === '(' && at < lastCloser) {
      done = text.indexOf(')', at) + 1
      result += lookUp(text.slice(at + 2, done - 1)) ?? text.slice(at, done)
    } else {
      done = at + (text[at + 1] === '$' ? 2 : 1)
      result += '$'
    }
    if (result.length > maxLength) return undefined
  }
  result += text.slice(done)
  return result.length > maxLength ? undefined : result
}
