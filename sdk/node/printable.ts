/** Text of others for a terminal. @module */

/**
 * Text of an untrusted document as it may reach a terminal: escape sequences, invisible characters and
 * marks that reorder what follows become a visible sign. An emoji keeps its variation selector.
 */
export function printable(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Cf}\u2028\u2029]|\p{DI}(?<!\p{Extended_Pictographic}\ufe0f)/gu,
    '\ufffd',
  )
}

/** As `printable`, for a message of several lines. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n')
}
