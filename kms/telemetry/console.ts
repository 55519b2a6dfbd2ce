/** Where the operator's console lies: beside this file, and beside the chunks of a bundle. @module */
export const CONSOLE_PAGE: URL = new URL('console.html', import.meta.url)
