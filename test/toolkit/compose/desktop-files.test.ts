import { expect, it, vi } from 'vitest'
import * as desktop from '../../../toolkit/compose/desktop-files.ts'
import { converted, IMPORT, INIT, LOCK, PREPARE } from './follow-kit.ts'

const SOURCES = {
  'compose.yaml': 'services:\n  app: { image: a, volumes: ["./conf:/conf:ro", "./data:/data"] }\n',
  '.env': '',
  'conf/site.conf': 'workers 2',
  'data/.gitkeep': '',
}
const DROPPED = {
  'conf/.DS_Store': Buffer.from('0000000142756431ffff', 'hex'),
  'conf/._site.conf': Buffer.from('00051607ff', 'hex'),
  'conf/__MACOSX/site.conf': 'a',
  'conf/Icon\r': '',
  'conf/Thumbs.db': Buffer.from('d0cf11e0', 'hex'),
  'conf/Desktop.ini': '[.ShellClassInfo]',
  'conf/site.conf:Zone.Identifier': '[ZoneTransfer]',
  'conf/.directory': '[Dolphin]',
  'data/.DS_Store': 'a',
}

it('a desktop’s files change no conversion, before or after init', async () => {
  const app = await converted(SOURCES)
  const clean = [app.text('pod.yaml'), app.text(LOCK)]

  Object.assign(app.files, DROPPED)
  for (const command of [PREPARE, IMPORT]) expect(await app.run(command)).not.toMatch(/local files/)

  for (const { text } of [app, await converted({ ...SOURCES, ...DROPPED })])
    expect([text('pod.yaml'), text(LOCK)]).toEqual(clean)
})

it('a desktop’s file that is mounted by name is in the pod', async () => {
  const compose = 'services:\n  app: { image: a, volumes: ["./conf/.directory:/a:ro"] }\n'
  const app = await converted({ ...SOURCES, ...DROPPED, 'compose.yaml': compose })
  expect(app.pod().app?.['/a']).toBe('[Dolphin]')
})

it.each([
  ['a public file', 'conf/desktop.ini', true],
  ['a sealed file', 'conf/secrets/desktop.ini', true],
  ['a file without a lock file', 'conf/desktop.ini', false],
])('%s that an earlier version mounted stays in the pod', async (_, path, hasLock) => {
  const filter = vi.spyOn(desktop, 'isStrayDesktopFile').mockReturnValue(false)
  const app = await converted({ ...SOURCES, [path]: 'kept' }).finally(() => filter.mockRestore())
  const before = app.pod()
  expect(before.app?.[`/${path}`]).toBe('kept')

  if (hasLock) app.files['conf/other/desktop.ini'] = 'dropped'
  else delete app.files[LOCK]
  await app.run(hasLock ? IMPORT : INIT)
  await app.run(PREPARE)

  expect(app.pod()).toEqual(before)
})
