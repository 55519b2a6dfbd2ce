import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { pinMounts } from '../../../helper/containers/files.ts'
import { admitsImageSwap, findImage, unmarkProcess } from '../../../helper/containers/marked.ts'
import {
  encodeMessage,
  MAX_MESSAGE_BYTES,
  OciProcess,
  OciSpec,
  parseBody,
  parseHeader,
} from '../../../helper/containers/messages.ts'
import { SECRETS_ROUTE } from '../../../helper/containers/paths.ts'
import { json } from '../../../helper/http.ts'
import type { EnvironmentValue } from '../../../helper/identity/environment.ts'
import type { AppIdentity } from '../../../helper/identity/identity.ts'
import { findSecret, listSecretNames } from '../../../helper/keys/secrets.ts'
import { withSecretsRoute } from '../../../helper/socket/secrets-route.ts'
import { markerOf } from '../../../policy/container-guard.ts'
import { MAX_PINNED_FILE_BYTES, type PinnedFile } from '../../../policy/guard-table.ts'
import { parseInitdata } from '../../../policy/initdata/parse.ts'
import { PIN_KEYS } from '../../../policy/judge/release.ts'
import { hashFile } from '../../../policy/prepare/pinned-files.ts'
import { encode } from '../../boot/marked-agent.ts'
import { container, podYaml, prepare } from '../../policy/prepare/kit.ts'

const folder = mkdtempSync(join(tmpdir(), 'marked-'))
afterAll(() => rmSync(folder, { recursive: true }))
const secrets = new Map([['TOKEN', 'a secret\n']])
const sealed = (value: string): EnvironmentValue => ({ value, sealed: true })
const open = (value: string): EnvironmentValue => ({ value, sealed: false })

describe('the agent’s messages', () => {
  it('re-encoding a message preserves 64-bit numbers, digits in text and unknown fields', () => {
    const text = String.raw`{"args":["\\","\"18446744073709551615"],"env":["A=é"],"rlimits":[18446744073709551615,-9223372036854775807,1.5]}`
    expect(encodeMessage(parseBody(OciProcess, Buffer.from(text)))).toEqual(encode(text))
  })

  it.each([
    ['another type', encode('{}', 2).subarray(0, 8)],
    ['no body', encode('')],
    ['a missing byte', encode('{}').subarray(0, 7)],
  ])('a header with %s is refused', (_, header) => {
    expect(() => parseHeader(header)).toThrow(/does not know$/)
  })

  it('an oversized or malformed message is refused without quoting it', () => {
    const header = encode('a'.repeat(MAX_MESSAGE_BYTES + 1)).subarray(0, 8)
    expect(() => parseHeader(header)).toThrow(/does not know$/)
    for (const text of ['{"env":"A=a secret"}', '{"env":["A=a secret', '{"env":["\xff"]}'])
      expect(() => parseBody(OciProcess, Buffer.from(text, 'latin1'))).toThrow(/does not know$/)
  })
})

describe('a process', () => {
  const app = { name: 'app', variables: [{ name: 'A', secret: 'TOKEN' }], mounts: [] }
  const args = [markerOf('app'), '/app']

  it('gets the trimmed secret after the image’s own value of that name', () => {
    expect(unmarkProcess({ args, env: ['A=default', 'A=', 'AB='] }, app, secrets)).toEqual({
      args: ['/app'],
      env: ['A=default', 'A=a secret', 'AB='],
    })
  })

  it.each([
    ['is missing', new Map(), /did not supply "TOKEN"$/],
    ['has a NUL byte', new Map([['TOKEN', 'a\0b']]), /NUL byte in "A"$/],
  ])('a process whose secret %s is refused', (_, secrets, message) => {
    expect(() => unmarkProcess({ args, env: ['A='] }, app, secrets)).toThrow(message)
  })

  it.each([
    [[markerOf('proxy'), '/app'], ['A='], 'lacks the marker'],
    [[markerOf('app')], ['A='], 'lacks the marker'],
    [args, [], 'no empty variable'],
    [args, ['A=', 'A=chosen'], 'no empty variable'],
  ])('a process with args %j and env %j is refused', (args, env, message) => {
    expect(() => unmarkProcess({ args, env }, app, secrets)).toThrow(message)
  })
})

it('the image is that of the engine whose annotation the policy checked', () => {
  const [first, second] = ['a', 'b'].map((digit) => `ghcr.io/app@sha256:${digit.repeat(64)}`)
  const both = { 'io.kubernetes.cri.image-name': first, 'io.kubernetes.cri-o.ImageName': second }
  const imageOf = (annotations: object) =>
    findImage(OciSpec.parse({ root: { path: '/' }, process: {}, annotations }))
  expect(imageOf({ ...both, 'io.kubernetes.cri-o.ContainerType': '' })).toBe(first)
  expect(imageOf({ ...both, 'io.kubernetes.cri-o.ContainerType': 'container' })).toBe(second)
  expect(() => imageOf({ 'io.kubernetes.cri.image-name': 'app:latest' })).toThrow('no image digest')
})

describe('a pinned mount', () => {
  const FILE = { path: 'a', mode: 0o440, sha256: hashFile(Buffer.from('released')) }

  /** A folder as kubelet writes it. */
  function volume(group = 0) {
    const base = mkdtempSync(join(folder, 'pod-'))
    const source = join(base, 'host/conf')
    mkdirSync(join(source, '..2027'), { recursive: true })
    symlinkSync('..2027', join(source, '..data'))
    symlinkSync('..data/a', join(source, 'a'))
    const file = join(source, '..2027/a')
    writeFileSync(file, 'released')
    const pin = (files: PinnedFile[] = [FILE], changes = {}, others: OciSpec['mounts'] = []) =>
      pinMounts(
        [{ destination: '/conf', source, options: ['rbind', 'ro'], ...changes }, ...others],
        [{ destination: '/conf', group, files }],
        { folder: join(base, 'copies'), secrets, hostFiles: join(base, 'host/') },
      )[0]?.source ?? ''
    return { source, file, pin }
  }

  it('has the released bytes and mode, no extra file and no later write', () => {
    const { source, file, pin } = volume()
    writeFileSync(join(source, 'extra'), '')
    const copy = pin()
    expect(pin()).toBe(copy)
    writeFileSync(file, 'changed')
    expect(readdirSync(copy)).toEqual(['a'])
    expect(readFileSync(join(copy, 'a'), 'utf8')).toBe('released')
    expect(statSync(join(copy, 'a')).mode & 0o7777).toBe(0o440)
  })

  it.runIf(process.getuid?.() === 0)('a pinned file belongs to the pod’s fsGroup', () => {
    expect(statSync(join(volume(7).pin(), 'a')).gid).toBe(7)
  })

  it('a pinned mount without files is an empty folder', () => {
    expect(readdirSync(volume().pin([]))).toEqual([])
  })

  it.each(['a', ''])(
    'a restart has its own release’s file %j after the host’s has changed',
    (path) => {
      const { source, file, pin } = volume()
      const start = () => join(pin([{ ...FILE, path }], { source: path ? source : file }), path)
      start()
      writeFileSync(file, 'the next release')
      expect(readFileSync(start(), 'utf8')).toBe('released')
      rmSync(file)
      const copy = start()
      chmodSync(copy, 0o640)
      writeFileSync(copy, 'a damaged copy')
      expect(start).toThrow('did not supply')
    },
  )

  it('a pinned mount with a subPath is a copy of one file', () => {
    const { file, pin } = volume()
    const copy = pin([{ ...FILE, path: '' }], { source: file })
    writeFileSync(file, 'changed')
    expect(readFileSync(copy, 'utf8')).toBe('released')
  })

  it('has a secret in place of the host’s file, and mount points for volumes inside', () => {
    const { source, pin } = volume()
    const inner = { destination: '/conf/inner', source, options: [] }
    const copy = pin([{ path: 'a', mode: 0o400, secret: 'TOKEN' }], {}, [inner])
    expect(readFileSync(join(copy, 'a'), 'utf8')).toBe('a secret\n')
    expect(readdirSync(join(copy, 'inner'))).toEqual([])
  })

  it.each<[string, (path: string) => unknown]>([
    ['a changed byte', (path) => writeFileSync(path, 'releasee')],
    ['an added byte', (path) => writeFileSync(path, 'released\n')],
    ['a missing file', () => undefined],
    ['a folder', mkdirSync],
    ['a FIFO', (path) => execFileSync('mkfifo', [path])],
    ['a link to a device', (path) => symlinkSync('/dev/zero', path)],
  ])('a pinned mount is refused with %s', (_, replace) => {
    const { file, pin } = volume()
    rmSync(file)
    replace(file)
    expect(() => pin()).toThrow('did not supply the released file "/conf/a"')
  })

  it('a pinned mount is refused with an oversized file', () => {
    const { file, pin } = volume()
    const bytes = Buffer.alloc(MAX_PINNED_FILE_BYTES + 1)
    writeFileSync(file, bytes)
    expect(() => pin([{ ...FILE, sha256: hashFile(bytes) }])).toThrow('released file')
  })

  it.each([{ destination: '/other' }, { source: folder }])(
    'a pinned mount with another destination or source is refused, case %#',
    (changes) => {
      expect(() => volume().pin([FILE], changes)).toThrow('no volume of the host')
    },
  )
})

describe('the helper', () => {
  const PHRASE = `${'abandon '.repeat(11)}about`
  const env = ['TOKEN', 'MNEMONIC'].map((name) => ({ name, value: `sealed.${name}` }))
  const { initdataToml, initdataSha384 } = prepare({
    podYaml: podYaml({}, [container({ env })]),
    guardedStart: true,
  })

  async function request(
    changes: Record<string, EnvironmentValue | undefined>,
    method = 'POST',
    header = 'true',
    path = `${SECRETS_ROUTE}app`,
  ) {
    const entries = {
      [PIN_KEYS.initdata]: open(`${'0'.repeat(96)},${initdataSha384}`),
      TOKEN: sealed('a token'),
      MNEMONIC: sealed(` ${PHRASE}\n`),
      UNLISTED: sealed('unlisted'),
      ...changes,
    }
    const get = async () =>
      ({ environment: new Map(Object.entries(entries)) }) as unknown as AppIdentity
    const others = { maxBodyBytes: 0, handle: async () => json('no such route', 404) }
    const app = withSecretsRoute(others, parseInitdata(Buffer.from(initdataToml)), { get })
    const { body } = await app.handle({
      method,
      path,
      query: new URLSearchParams(),
      header: () => header,
      body: '',
    })
    return JSON.parse(body)
  }

  it('gives the guard the container’s secrets and the wallet', async () => {
    expect(await request({})).toEqual([
      ['TOKEN', 'a token'],
      ['MNEMONIC', PHRASE],
    ])
  })

  it.each([undefined, open('0'.repeat(96)), sealed(initdataSha384)])(
    'gives no secret unless the release pins the initdata, case %#',
    async (pin) => {
      expect(await request({ [PIN_KEYS.initdata]: pin })).toMatch('does not pin')
    },
  )

  it('gives no public value in place of a secret', async () => {
    expect(await request({ TOKEN: open('public') })).toMatch(/^SECRET_NOT_FOUND/)
  })

  it('requires POST and the SDK’s header', async () => {
    expect([await request({}, 'GET'), await request({}, 'POST', '')]).toEqual([
      'no such route',
      'no such route',
    ])
  })

  it.each([`${SECRETS_ROUTE}other`, '/other/secrets/app'])(
    'gives no secret at %s',
    async (path) => {
      expect(await request({}, 'POST', 'true', path)).toBe('no such route')
    },
  )

  it.each([
    ['a sealed value of the exact name', sealed('exact'), sealed(btoa('other'))],
    ['a public value of the CDH', undefined, open(btoa('public'))],
    ['a value of the CDH that is not base64', undefined, sealed('!')],
    ['a value of the CDH that is not UTF-8', undefined, sealed(btoa('\xff'))],
  ])('takes no secret from the CDH’s name with %s', (_, exact, ofCdh) => {
    const environment = new Map([['eigenx/env/A', ofCdh]])
    if (exact) environment.set('A', exact)
    expect(findSecret(environment, 'A')).toBe(exact)
  })

  it('finds a secret of the CDH by its name, before a public value and never as the wallet', () => {
    const value = sealed(Buffer.from('é').toString('base64'))
    const environment = new Map([
      ['A', open('public')],
      ['eigenx/env/A', value],
      ['eigenx/env/B', value],
      ['eigenx/env/MNEMONIC', value],
    ])
    expect(findSecret(environment, 'A')).toEqual(sealed('é'))
    expect(findSecret(environment, 'eigenx/env/A')).toEqual(value)
    expect(listSecretNames(environment).filter((name) => !name.includes('/'))).toEqual(['A', 'B'])
  })
})

it('a policy that cannot be read counts as admitting an image swap', () => {
  expect(admitsImageSwap('package agent_policy')).toBe(true)
})
