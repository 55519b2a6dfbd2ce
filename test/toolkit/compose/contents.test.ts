// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders
import { describe, expect, it } from 'vitest'
import { IMPORT, INIT, PREPARE, strictApp } from './follow-kit.ts'
import { app, convert, obstaclesOf } from './kit.ts'

const MOUNT = app('volumes: [./a:/etc/a]')
const SECRET = app('secrets: [a]', 'secrets: { a: { file: ./a } }')
const ENV = { '.env': 'KEY=example-value\nlower=example-other\nEIGENX_PRIVATE_KEY=1' }
const OLDER = { strict: '0.9' }
const inline = (text: string) => app('configs: [a]', `configs: { a: { content: '${text}' } }`)

describe('a placeholder', () => {
  it.each([
    'key: "${sealed.KEY}"\r\n',
    '\ufeffkey = ${sealed.KEY}',
    'const key = `${sealed.lower}`',
    'key: ${sealed.typo}',
    'rule: Header(`X-Key`, `${sealed.key}`)',
    'const key = `${sealed.TYPO}`',
  ])('in the public file %j is left to the guard', (a) => {
    expect(convert(MOUNT, { ...ENV, a }).object('ConfigMap').data).toEqual({ a })
    const older = convert(MOUNT, { ...ENV, a }, OLDER)
    expect(older.object('ConfigMap').data).toBeUndefined()
    expect(older.said).toMatch(/warning: .*strict = "0.10"/)
  })

  it.each([
    [MOUNT, 'key: ${sealed.KEY:-hidden}', 'malformed'],
    [MOUNT, 'key: ${sealed.api-key}', 'malformed'],
    [MOUNT, '${sealed.MNEMONIC}', 'never filled'],
    [MOUNT, '${sealed.EIGENX_PRIVATE_KEY}', 'controls the app'],
    [MOUNT, 'sealed.KEY\n', 'is sealed'],
    [SECRET, 'hidden\nkey: ${sealed.KEY}', '${sealed.KEY} in line 2'],
    [SECRET, 'key: ${sealed.hidden}', 'is sealed'],
    [inline('${KEY} $${sealed.KEY}'), '', 'write ${KEY}'],
    [inline('${KEY} $${sealed.TYPO}'), '', 'is sealed'],
    [app('env_file: a'), "B=hidden\nC='${sealed.B}'", 'write ${B}'],
    [app('command: run $${sealed.KEY}'), '', 'write ${KEY}'],
  ])('that would stay text stops the conversion, or warns an older app: %#', (text, a, cause) => {
    const said = obstaclesOf(text, { ...ENV, a }).join()
    expect(said).toContain(cause)
    expect(said).not.toContain('hidden')
    expect(convert(text, { ...ENV, a }, OLDER).said).toMatch(
      /warning: .*the (public )?text .*sealed\./,
    )
  })

  it('is sealed by init without --env-file, and keeps its value if .env lacks it', async () => {
    const folder = strictApp({ 'compose.yaml': MOUNT, ...ENV, a: 'key: ${sealed.KEY}' })
    await folder.run('init --compose compose.yaml')
    folder.files['.env'] = 'OTHER=1'
    expect(await folder.run(IMPORT)).toContain('.env lacks KEY')
    expect(folder.pod().app?.['/etc/a']).toBe('key: example-value')
  })

  it('does not get another source’s secret of the same name', async () => {
    const folder = strictApp({
      'compose.yaml': app('volumes: [./a:/etc/a]\nenv_file: b'),
      a: '',
      b: 'KEY=of-b',
    })
    await folder.run(INIT)
    Object.assign(folder.files, ENV, { a: 'key: ${sealed.KEY}' })
    expect(await folder.refused(IMPORT)).toContain('Rename the variable')
    for (const path of ['.env', 'a']) folder.edit(path, 'KEY', 'OWN')
    await folder.run(IMPORT)
    expect(folder.pod().app?.['/etc/a']).toBe('key: example-value')
  })

  it('is not confused with JavaScript', async () => {
    const a =
      '#!/usr/bin/env node\nlog(`${sealed.length} of\n${sealed.box.size} ${a ? `${sealed.map(f)}` : ""}`)'
    const folder = strictApp({ 'compose.yaml': MOUNT, ...ENV, a })
    await folder.run(INIT)
    expect(await folder.run(PREPARE)).not.toContain('VARIABLE_PLACEHOLDER')
    expect(folder.pod().app?.['/etc/a']).toBe(a)
    const page = (text: string) =>
      convert(app('volumes: [./a:/a.js]'), { ...ENV, a: text }).object('ConfigMap')
    expect(page('`${sealed.box}`').data).toBeUndefined()
    for (const text of ['`${sealed.lower}`', '`${sealed.TYPO}`', '"${sealed.typo}"'])
      expect(page(text).binaryData).toBeUndefined()
    expect(convert(SECRET, { a }).secrets.get('A')).toBe(a)
  })
})

it.each([
  ['#!/bin/sh\r\nexec app\r\n', 'other', 'CRLF', true],
  ['#!/usr/bin/env bash\r\n', 'bash /a', 'CRLF', true],
  ['#!/usr/bin/python\r\n', './a', 'CRLF', true],
  ['#!/usr/bin/python\r\n', 'python /a', 'CRLF', false],
  ['\ufeff#!/bin/sh\n', '/a', 'BOM', true],
])('the script %j, with the command %s and %s, is refused: %s', (a, command, cause, isRefused) => {
  const text = app(`volumes: [./a:/a]\ncommand: ${command}`)
  expect(obstaclesOf(text, { a }).join().includes(cause)).toBe(isRefused)
  expect(convert(text, { a }, OLDER).said).toContain(cause)
  expect(obstaclesOf(text, { a: '#!/bin/sh\nprintf "\r\n"' })).toEqual([])
})

it.each(['#!/bin/sh\r\n', 'key: ${sealed.KEY}'])(
  'strict = "0.10" refuses an older conversion of %j',
  async (a) => {
    const folder = strictApp({ 'compose.yaml': MOUNT, ...ENV, a })
    folder.edit('eigenx.release.toml', '0.10', '0.9')
    await folder.run(INIT)
    folder.files.a = a.replace('\r', '')
    folder.edit('eigenx.release.toml', '0.9', '0.10')
    expect(await folder.refused(PREPARE)).toContain('init --compose')
    await folder.run(INIT)
    await folder.run(PREPARE)
  },
)

it.each([
  [MOUNT, 'resolver 127.0.0.11;', true],
  [SECRET, 'nameserver docker 127.0.0.11:53', true],
  [inline('resolver 127.0.0.11'), '', true],
  [app('env_file: a'), 'RESOLVER=127.0.0.11', true],
  [app('command: proxy --dns 127.0.0.11'), '', true],
  [MOUNT, 'listen 127.0.0.110;', false],
])('Docker’s DNS address gets a warning: %#', (text, a, isWarned) => {
  expect(/warning: .*127\.0\.0\.11/.test(convert(text, { a }).said)).toBe(isWarned)
})
