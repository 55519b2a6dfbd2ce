/**
 * The documentation as a site: `npm run docs` writes it to `dist/site`. Its menu is the
 * list in docs/README.md, so that a page stands in one list only.
 * @module
 */
import { copyFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { type DefaultTheme, defineConfig } from 'vitepress'

const ROOT = join(import.meta.dirname, '../..')
const { description } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))

type Page = { text: string; link: string }
type Group = { text: string; pages: Page[] }
/** `groups` is empty if the section is a plain list. */
type Section = Group & { groups: Group[] }

/** The title that a page gives itself. */
function titleOf(link: string): string {
  return /^# (.+)$/m.exec(readFileSync(join(ROOT, link), 'utf8'))?.[1] ?? link
}

function pagesIn(markdown: string): Page[] {
  return [...markdown.matchAll(/\]\(([^)#]+\.md)/g)].map(([, path = '']) => {
    const link = new URL(path, 'site:/docs/').pathname
    return { text: titleOf(link), link }
  })
}

/** The headings of docs/README.md. Each row of a table is a group. */
function sections(): Section[] {
  return readFileSync(join(ROOT, 'docs/README.md'), 'utf8')
    .split(/^## /m)
    .slice(1)
    .map((part) => ({
      text: part.slice(0, part.indexOf('\n')),
      pages: pagesIn(part),
      groups: [...part.matchAll(/^\| ([^|]+) \| (\[.+)$/gm)].map(([, text = '', links = '']) => ({
        text,
        pages: pagesIn(links),
      })),
    }))
}

/** Only the first section starts open. The theme also opens the one with the current page. */
function sidebar(): DefaultTheme.SidebarItem[] {
  const itemsOf = (pages: Page[]): Page[] =>
    pages.map(({ text, link }) => ({ text, link: link.replace(/README\.md$/, '') }))
  return sections().map(({ text, pages, groups }, index) => ({
    text,
    collapsed: index > 0,
    items:
      groups.length === 0
        ? itemsOf(pages)
        : groups.map((group) => ({
            text: group.text,
            collapsed: index > 0,
            items: itemsOf(group.pages),
          })),
  }))
}

/** The site for programs that read text: a list, and each page as it was written. */
function writeForReaders(out: string): void {
  const lists = sections().map(
    ({ text, pages }) =>
      `## ${text}\n\n${pages.map((one) => `- [${one.text}](${one.link})`).join('\n')}\n`,
  )
  writeFileSync(join(out, 'llms.txt'), `# eigenx-tee\n\n> ${description}\n\n${lists.join('\n')}`)
  for (const { link } of sections().flatMap(({ pages }) => pages)) {
    mkdirSync(dirname(join(out, link)), { recursive: true })
    copyFileSync(join(ROOT, link), join(out, link))
  }
  cpSync(join(ROOT, 'docs/diagrams'), join(out, 'docs/diagrams'), { recursive: true })
}

/** Copies the tests that SECURITY.md links to, as `.txt` so that browsers show them. */
function writeLinkedTests(out: string): void {
  const page = readFileSync(join(ROOT, 'SECURITY.md'), 'utf8')
  for (const [, path = ''] of page.matchAll(/\]\((test\/[\w./-]+)\)/g))
    cpSync(join(ROOT, path), join(out, `${path}.txt`))
}

/** Keeps the old addresses of docs/moved-pages.json working, as HTML and as text. */
function writeRedirects(out: string): void {
  const moved: Record<string, string> = JSON.parse(
    readFileSync(join(ROOT, 'docs/moved-pages.json'), 'utf8'),
  )
  for (const [from, address] of Object.entries(moved)) {
    const [to = '', section = ''] = address.split(/(?=#)/)
    const page = relative(dirname(from), to).replace(/md$/, 'html')
    // The script keeps the fragment, with which an alert names its entry in the runbook.
    const html = `<!doctype html><meta charset="utf-8"><title>Moved</title>
<script>location.replace('${page}' + (location.hash || '${section}'))</script>
<noscript><meta http-equiv="refresh" content="0; url=${page}${section}"></noscript>
<a href="${page}${section}">This page has moved.</a>
`
    writeFileSync(join(out, from.replace(/md$/, 'html')), html)
    copyFileSync(join(ROOT, to), join(out, from))
  }
}

export default defineConfig({
  title: 'eigenx-tee',
  description,
  srcDir: '..',
  outDir: '../dist/site',
  cacheDir: '../node_modules/.vitepress',
  srcExclude: ['node_modules/**', 'test/*/**/*.md', 'policy/**', 'kms/**', 'helper/**', 'dist/**'],
  rewrites: (path) => path.replace(/README\.md$/, 'index.md'),
  markdown: {
    // GitHub's anchors, so that one link works in the repository and on the site.
    anchor: {
      slugify: (title) =>
        title
          .toLowerCase()
          .replace(/[^\p{L}\p{N}_ -]/gu, '')
          .replaceAll(' ', '-'),
    },
    config: (markdown) => {
      // `rewrites` renames the pages, but not the links to them.
      const normalize = markdown.normalizeLink
      markdown.normalizeLink = (url) =>
        normalize(
          url.replace(/^([\w./-]*)README\.md/, '$1index.md').replace(/^test\/.+\.ts$/, '$&.txt'),
        )
    },
  },
  buildEnd: ({ outDir }) => {
    writeForReaders(outDir)
    writeLinkedTests(outDir)
    writeRedirects(outDir)
  },
  themeConfig: {
    nav: [
      { text: 'getMnemonic()', link: '/docs/tutorial' },
      { text: 'Sealed secrets', link: '/docs/how-to/eigenx-provider' },
      { text: 'Operators', link: '/docs/how-to/run-an-operator' },
      { text: 'All pages', link: '/docs/' },
    ],
    sidebar: sidebar(),
    outline: 'deep',
    search: { provider: 'local' },
  },
})
