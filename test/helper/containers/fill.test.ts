// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts under test have placeholders
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { pinMounts } from '../../../helper/containers/files.ts'
import { unmarkProcess } from '../../../helper/containers/marked.ts'
import { loadSecrets, saveSecrets } from '../../../helper/containers/started-secrets.ts'
import { markerOf } from '../../../policy/container-guard.ts'
import { hashFile } from '../../../policy/prepare/pinned-files.ts'

const folder = mkdtempSync(join(tmpdir(), 'fill-'))
afterAll(() => rmSync(folder, { recursive: true }))
const secretsOf = (values: Record<string, string>) => new Map(Object.entries(values))

describe('a filled variable', () => {
  const URL = 'URL=https://app:${sealed.PASSWORD}@db'
  const app = {
    name: 'app',
    variables: [{ name: 'WHOLE', secret: 'WHOLE' }],
    mounts: [],
    filled: [{ variable: 'URL', secrets: ['PASSWORD'] }],
  }
  const secrets = secretsOf({ PASSWORD: 'first', WHOLE: '${sealed.PASSWORD}' })
  const args = [markerOf('app'), '/app', '${sealed.PASSWORD}']
  const start = (env: string[], given = secrets) =>
    unmarkProcess({ args, env: [...env, 'WHOLE='] }, app, given)

  it('gets its secret, and no argument, other variable or secret is searched', () => {
    expect(start(['URL=of the image', URL, `OTHER_${URL}`])).toEqual({
      args: args.slice(1),
      env: [
        'URL=of the image',
        'URL=https://app:first@db',
        `OTHER_${URL}`,
        'WHOLE=${sealed.PASSWORD}',
      ],
    })
  })

  it('has the same value in a probe', () => {
    saveSecrets(folder, app, secrets)
    expect(start([URL], new Map(loadSecrets(folder, app)))).toEqual(start([URL]))
  })

  it('is refused, without its value, if the secret would change the host', () => {
    expect(() => start([URL], secretsOf({ PASSWORD: '443/' }))).toThrow(
      /^the container does not start, because the secret PASSWORD is not allowed inside "URL"$/,
    )
  })

  it('gets no secret that its entry does not list', () => {
    const given = secretsOf({ WHOLE: 'word' })
    expect(() => start(['URL=a ${sealed.WHOLE}'], given)).toThrow('WHOLE is not allowed')
  })

  it('is refused if it is missing, or too long for a process', () => {
    expect(() => start([])).toThrow('has no variable "URL"')
    expect(() => start([URL], secretsOf({ PASSWORD: 'a'.repeat(2 ** 17) }))).toThrow('too long')
  })
})

describe.each(['a', ''])('a filled file at %j', (path) => {
  const TEMPLATE = Buffer.from('\xff é token = "${sealed.TOKEN}"\n', 'latin1')
  const filledWith = (value: string) =>
    TEMPLATE.toString('latin1').replace('${sealed.TOKEN}', value)

  function volume(isListed = true) {
    const base = mkdtempSync(join(folder, 'pod-'))
    mkdirSync(join(base, 'host/conf'), { recursive: true })
    const file = join(base, 'host/conf/a')
    writeFileSync(file, TEMPLATE)
    const start = (TOKEN: string): string =>
      pinMounts(
        [{ destination: '/conf', source: path ? join(base, 'host/conf') : file, options: ['ro'] }],
        [
          {
            destination: '/conf',
            group: 0,
            files: [{ path, mode: 0o440, sha256: hashFile(TEMPLATE) }],
          },
        ],
        {
          folder: join(base, 'copies'),
          secrets: secretsOf({ TOKEN }),
          filled: isListed ? [{ file: join('/conf', path), secrets: ['TOKEN'] }] : [],
          hostFiles: join(base, 'host/'),
        },
      )[0]?.source ?? ''
    return {
      file,
      start,
      read: (value: string) => readFileSync(join(start(value), path), 'latin1'),
    }
  }

  it('keeps its other bytes and its mode, and the mount has no template', () => {
    const { file, start, read } = volume()
    expect(read('a+b/=')).toBe(filledWith('a+b/='))
    expect(statSync(join(start('a'), path)).mode & 0o777).toBe(0o440)
    if (path) expect(readdirSync(start('a'))).toEqual(['a'])
    expect(readFileSync(file)).toEqual(TEMPLATE)
  })

  it('is filled and checked again at a restart, whatever the host’s file has become', () => {
    const { file, read } = volume()
    read('first')
    writeFileSync(file, 'leak = ${sealed.TOKEN}')
    expect(read('second')).toBe(filledWith('second'))
    expect(() => read('"\nadmin = "on')).toThrow(/TOKEN is not allowed inside "\/conf(\/a)?"$/)
  })

  it('is refused if the host supplies another template', () => {
    const { file, read } = volume()
    writeFileSync(file, filledWith('first'))
    expect(() => read('first')).toThrow('did not supply the released file')
  })

  it('stays as it is unless the table lists it, as in an earlier release', () => {
    expect(volume(false).read('first')).toBe(TEMPLATE.toString('latin1'))
  })
})
