import { expect, test } from 'vitest'
import { findCopiers, hideFromBuilds } from '../../toolkit/ignore-files.ts'
import { type Files, readerOf } from './release/kit.ts'

const [GIT, DOCKER] = ['git add -A', 'COPY . .']
const both = (text: string): Files => ({ '.gitignore': text, '.dockerignore': text })

test.each([
  ['key.hex', {}, [GIT, DOCKER]],
  ['../key.hex', {}, []],
  ['../key.hex', { '../.git/HEAD': '' }, [GIT, DOCKER]],
  ['key.hex', both('\ufeff*.hex\r\n'), []],
  ['keys/key.hex', both('*.hex'), [DOCKER]],
  ['a/keys/key.hex', both('**/keys/'), []],
  ['key.hex', both('*\n!key.hex'), [GIT, DOCKER]],
  ['key.hex', { ...both('/key.hex'), '.containerignore': '# key.hex' }, [DOCKER]],
])('%s beside %j is taken by %j', async (path, files, copiers) => {
  expect(await findCopiers(readerOf(files), path)).toEqual(copiers)
})

test('a folder is added once to the ignore files of each build that contains it', async () => {
  const files: Files = {
    '.dockerignore': 'a\r\n.env',
    'app/Dockerfile': '',
    'other/Dockerfile': '',
  }
  const write = async (path: string, text: Files[string]) =>
    void Object.assign(files, { [path]: text })
  const io = { ...readerOf(files), err: () => {}, writeFile: write, rewriteFile: write }
  await hideFromBuilds(io, 'app/state')
  await hideFromBuilds(io, 'app/state')
  expect(Object.entries(files).filter(([, text]) => text)).toEqual([
    ['.dockerignore', 'a\r\n.env\r\napp/state\r\n'],
    ['app/.dockerignore', 'state\n'],
  ])
})
