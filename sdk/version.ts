/** The package's version; a test holds it equal to package.json. @module */
export const VERSION = '0.12.0'
