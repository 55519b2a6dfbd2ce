import { expect, it } from 'vitest'
import type { ImageConfig } from '../../../policy/prepare/container.ts'
import { guestFiles } from '../../../policy/prepare/guest-config.ts'
import { parsePod } from '../../../policy/prepare/pod.ts'
import { checkPulls } from '../../../toolkit/oci/pull-checks.ts'
import { container, podYaml } from '../../policy/prepare/kit.ts'

const ECR = '123456789012.dkr.ecr.us-east-2.invalid'
const PASSWORD = 'the-password'
const PULL = { imagePullSecrets: [{ name: 'login' }] }
const auth = (host: string, username = 'me', password = PASSWORD) =>
  JSON.stringify({ auths: { [host]: { username, password } } })
const secret = (json: string) => ({
  kind: 'Secret',
  metadata: { name: 'login' },
  stringData: { '.dockerconfigjson': json },
})

type Given = {
  host?: string
  config?: ImageConfig
  pod?: object
  object?: object
  sealed?: string
  method?: string
  size?: number
}
const [PRIVATE, EXPIRES, SIZE] = ['IMAGE_PRIVATE', 'REGISTRY_LOGIN_EXPIRES', 'PULL_SECRET_SIZE']

it.each<[string, string[], Given]>([
  ['a public image', [], { config: {} }],
  ['a private image without a login', [PRIVATE], {}],
  ['an unread ECR image', [PRIVATE], { host: ECR, config: {} }],
  ['a short token', [], { pod: PULL }],
  [
    'a service account’s token',
    [],
    { object: { kind: 'ServiceAccount', metadata: { name: 'default' }, ...PULL } },
  ],
  ['a short token without room', [SIZE], { pod: PULL, size: 13_200 }],
  [
    'a pull secret on bare metal',
    [PRIVATE],
    { pod: { ...PULL, runtimeClassName: 'kata-qemu-snp' } },
  ],
  ['a pull secret for ECR', [EXPIRES, SIZE], { host: ECR, pod: PULL }],
  ['a login of unknown size', [SIZE], { host: 'r.invalid', pod: PULL }],
  ['a login of unknown size on Azure', [], { host: 'r.invalid', pod: PULL, method: 'az-snp-vtpm' }],
  [
    'a short login in the manifest',
    [],
    { host: 'r.invalid', pod: PULL, object: secret(auth('r.invalid')) },
  ],
  [
    'a long login in the manifest',
    [SIZE],
    { pod: PULL, object: secret(auth('ghcr.io', 'me', PASSWORD.repeat(200))) },
  ],
  ['a sealed token', [], { sealed: auth('ghcr.io') }],
  [
    'a sealed login that overrides the right one',
    [PRIVATE],
    { pod: PULL, sealed: auth('quay.io') },
  ],
  ['a sealed access token of Google', [EXPIRES], { sealed: auth('ghcr.io', 'oauth2accesstoken') }],
  ['an empty PAX value', ['IMAGE_LAYER_UNSUPPORTED'], { config: { emptyPaxPath: '/etc' } }],
  ['encrypted layers', ['IMAGE_ENCRYPTED'], { config: { isEncrypted: true } }],
])('a pod with %s gets the warnings %j', (_, codes, given) => {
  const {
    host = 'ghcr.io',
    config = { isPrivate: true },
    method = 'aws-snp-nitrotpm',
    sealed,
  } = given
  const digest = `@sha256:${'1'.repeat(64)}`
  const pod = podYaml({ ...given.pod }, [container({ image: `${host}/app${digest}` })])
  const findings = checkPulls({
    manifest: parsePod(`${pod}---\n${JSON.stringify(given.object ?? {})}`),
    imageConfigs: { [`${host}/app:1${digest}`]: config },
    data: {
      ...guestFiles({ broker: false, credentials: sealed !== undefined }),
      'eigenx.toml': `attestation.method = "${method}"`,
    },
    annotation: 'a'.repeat(given.size ?? 11_000),
    sealed,
  })
  expect(findings.flatMap(({ severity, code }) => (severity === 'warn' ? code : []))).toEqual(codes)
  expect(JSON.stringify(findings)).not.toContain(PASSWORD)
})
