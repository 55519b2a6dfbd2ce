import { expect, it, vi } from 'vitest'
import { parseEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { parseAppLabel } from '../../../toolkit/app-label.ts'
import type { Io } from '../../../toolkit/io.ts'
import { readImages } from '../../../toolkit/release/prepare/images.ts'
import { container, podYaml } from '../../policy/prepare/kit.ts'
import { checkout } from './kit.ts'

const PREPARE = 'release prepare - --config eigenx.toml --out release'

it('only --strip-comments removes comments from the initdata, and keeps the settings and the label', async () => {
  const own = checkout()
  const toml = `# A remark.\n# eigenx-tee: name=staging origin=ab\n${own.files['eigenx.toml']}`
  own.files['eigenx.toml'] = toml
  const released = async (flags: string) => {
    await own.run(PREPARE + flags, podYaml())
    return (
      parseInitdata(Buffer.from(own.files['release/initdata.toml'] ?? '')).data['eigenx.toml'] ?? ''
    )
  }
  expect(await released('')).toBe(toml)
  const stripped = await released(' --strip-comments')
  expect(stripped).not.toContain('remark')
  for (const parse of [parseEigenxToml, parseAppLabel]) expect(parse(stripped)).toEqual(parse(toml))
})

it('prepare asks whether an image is private, and reads its links only if a container has a mount', async () => {
  const readImage = vi.fn()
  for (const volumeMounts of [[], [{ name: 'v', mountPath: '/v' }]])
    await readImages({ readImage } as unknown as Io, podYaml({}, [container({ volumeMounts })]), {})
  expect(readImage.mock.calls.map(([, depth]) => depth)).toEqual([
    { links: false, access: true, folders: [] },
    { links: true, access: true, folders: [] },
  ])
})

it('prepare opens the sealed login, and warns if the login expires', async () => {
  const own = checkout()
  const auths = { 'ghcr.io': { auth: btoa('oauth2accesstoken:the-password') } }
  await own.run('secrets set default/credential/registry', JSON.stringify({ auths }))
  const output = JSON.stringify(await own.run(PREPARE, podYaml({}, [container()])))
  expect(output).toContain('expires after one hour')
  expect(output).not.toContain('the-password')
})
