import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { expandReferences } from '../../../policy/prepare/expansion.ts'
import { ADAPTOR_USER_DATA, MAX_USER_DATA } from '../../../policy/prepare/limits.ts'
import { container, FILES, type Manifest, podYaml, prepare } from './kit.ts'

/** Incompressible, and the same in every run. */
const noise = (seed: string, outputLength: number, encoding: 'hex' | 'base64url'): string =>
  createHash('shake256', { outputLength }).update(seed).digest(encoding)

const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
function sealed(name: string): Manifest {
  const header = part({ alg: 'ES256', kid: 'kbs:///eigenx/keys/release' })
  const payload = part({
    ...{ version: '0.1.0', type: 'vault', name: `kbs:///eigenx/env/${name}`, provider: 'kbs' },
    ...{ provider_settings: {}, annotations: {} },
  })
  return { name, value: `sealed.${header}.${payload}.${noise(name, 64, 'base64url')}` }
}

it('three containers with ten sealed variables fit the user data of EC2', () => {
  const names = [
    ['DB_PASSWORD', 'REDIS_URL', 'STRIPE_SECRET_KEY', 'JWT_SIGNING_KEY'],
    ['RPC_API_KEY', 'SMTP_PASSWORD', 'SENTRY_DSN'],
    ['S3_ACCESS_KEY_ID', 'S3_SECRET_ACCESS_KEY', 'WEBHOOK_TOKEN'],
  ]
  const containers = ['app', 'worker', 'backup'].map((name, index) => ({
    name,
    image: `ghcr.io/acme/${name}@sha256:${noise(name, 32, 'hex')}`,
    env: names[index]?.map(sealed),
  }))
  const image = { entrypoint: ['node', 'server.js'], env: ['NODE_VERSION=26.0.0'] }
  const addresses = ['avs_address', 'allocation_manager', 'key_registrar', 'epoch_log']
  const config = [
    `${FILES['eigenx.toml']}[chain]\nchain_id = 1`,
    `rpc_urls = ${JSON.stringify(['a', 'b', 'c'].map((n) => `https://${n}.example/${noise(n, 16, 'hex')}`))}`,
    `[operators]\nmaster_public_key = "${noise('key', 96, 'hex')}"`,
    ...addresses.map((name) => `${name} = "0x${noise(name, 20, 'hex')}"`),
  ]
  const { annotation, findings } = prepare({
    podYaml: podYaml({ automountServiceAccountToken: true }, containers),
    files: { 'eigenx.toml': config.join('\n') },
    imageConfigs: Object.fromEntries(containers.map((item) => [item.image, image])),
    allowImageSwap: true,
  })
  expect(annotation.value.length + ADAPTOR_USER_DATA).toBeLessThanOrEqual(MAX_USER_DATA.AWS)
  expect(findings.filter(({ severity }) => severity !== 'info')).toMatchObject([
    ...['app', 'worker', 'backup'].map((name) => ({
      code: 'SEALED_UNGUARDED',
      path: `pod.yaml#${name}.env`,
    })),
    { code: 'IMAGE_SWAP' },
  ])
})

describe('a pod names each limit that it exceeds', () => {
  function exceeded(kilobytes: number, spec: Manifest = {}, config = ''): string[] {
    const env = Array.from({ length: kilobytes * 2 }, (_, index) => ({
      name: `V${index}`,
      value: noise(`${index}`, 500, 'base64url'),
    }))
    const files = { 'eigenx.toml': FILES['eigenx.toml'] + config }
    return prepare({ podYaml: podYaml(spec, [container({ env })]), files })
      .findings.filter(({ code }) => code.endsWith('_TOO_LARGE'))
      .map(({ severity, code, message }) => `${severity} ${/AWS|Azure|GCP/.exec(message) ?? code}`)
  }

  it.each<[number, string[]]>([
    [0, []],
    [5, ['warn AWS']],
    [40, ['warn AWS', 'warn Azure']],
    [80, ['warn APPLY_TOO_LARGE', 'warn AWS', 'warn Azure']],
    [200, ['refuse ANNOTATIONS_TOO_LARGE', 'warn AWS', 'warn Azure', 'warn GCP']],
  ])('reports the limits exceeded by %d kB of keys', (kilobytes, expected) => {
    expect(exceeded(kilobytes)).toEqual(expected)
  })

  it('the severity of an exceeded limit depends on the target platform', () => {
    expect(exceeded(5, { runtimeClassName: 'kata-qemu-snp' })).toEqual(['info AWS'])
    expect(exceeded(15, {}, '[attestation]\nmethod = "aws-snp-nitrotpm"')).toEqual(['refuse AWS'])
  })

  it('counts the pod’s other annotations towards the size limit', () => {
    const yaml = podYaml().replace('name: demo', `annotations: { a: ${'x'.repeat(255_000)} }`)
    const codes = prepare({ podYaml: yaml }).findings.map(({ code }) => code)
    expect(codes).toContain('ANNOTATIONS_TOO_LARGE')
  })

  it('reports a policy line that is too long for Kata before 3.30', () => {
    const yaml = podYaml({}, [container({ args: ['x'.repeat(1024)] })])
    expect(prepare({ podYaml: yaml }).findings.map(({ code }) => code)).toContain('LINE_TOO_LONG')
  })
})

describe('$(NAME)', () => {
  it.each([
    ['$(A)-$(B)', 'a-$(B)'],
    ['$$(A) $$$(A) $A $', '$(A) $a $A $'],
    ['$(A', '$(A'],
    ['$(A) $( $$', 'a $( $'],
    ['$($(A)) $()', '$($(A)) $()'],
  ])('expands %s to %s', (text, expected) => {
    expect(expandReferences(text, (name) => (name === 'A' ? 'a' : undefined), 99)).toBe(expected)
  })

  it('is searched once in a text without a closing parenthesis', () => {
    const text = '$('.repeat(500_000)
    expect(expandReferences(text, () => '', text.length)).toBe(text)
  })

  const withEnv = (count: number, first: string, value: (index: number) => string) => () => {
    const others = Array.from({ length: count }, (_, at) => ({
      name: `V${at + 1}`,
      value: value(at),
    }))
    return prepare({
      podYaml: podYaml({}, [container({ env: [{ name: 'V0', value: first }, ...others] })]),
    })
  }

  it('is refused as soon as one value is too long', () => {
    expect(withEnv(60, 'abcdefgh', (at) => `$(V${at})$(V${at})`)).toThrow('app.env.V13')
  })

  it('refuses expanded values that together exceed 1 MiB', () => {
    expect(withEnv(1000, 'x'.repeat(60_000), () => '$(V0)')).toThrow('limit of 1048576')
  })
})
