/** A step of `npm run generate`: writes the pages of docs/reference that come from the code. @module */
import { writeFileSync } from 'node:fs'
import { PAGES, ROOT } from './pages.ts'

for (const [path, write] of Object.entries(PAGES)) writeFileSync(new URL(path, ROOT), write())
