/**
 * The documents are those of a release that fixes its command and environment: one thing in
 * `[data]` is changed.
 */
import { describe, expect, it, test } from 'vitest'
import { brokerPort, opensSecrets } from '../../../policy/judge/guest-settings.ts'
import { judgePolicy } from '../../../policy/judge/judge.ts'
import { GUEST_FILES } from '../../../policy/prepare/prepare.ts'
import { joinPolicy } from '../../../policy/read/rego.ts'
import type { PolicyVerdict } from '../../../policy/types.ts'
import { bytesToHex } from '../../../sdk/bytes.ts'
import { appContainer, demandOf, documentOf, ourPolicy } from '../samples.ts'

type Files = Readonly<Record<string, string | undefined>>

function judge(changes: Files): { open: PolicyVerdict; pinned: PolicyVerdict } {
  const files = { ...GUEST_FILES, 'policy.rego': ourPolicy(), ...changes }
  const data = Object.entries(files).filter(
    (entry): entry is [string, string] => entry[1] !== undefined,
  )
  const initdata = documentOf(Object.fromEntries(data))
  const pin = { EIGENX_TEE_INITDATA_SHA384: bytesToHex(initdata.sha384) }
  const of = (publicEnv: Record<string, string>) =>
    judgePolicy({ initdata, demand: demandOf({ publicEnv }), allowDigestOnly: true })
  return { open: of({}), pinned: of(pin) }
}

const refused = ({ findings }: PolicyVerdict) =>
  findings.filter((item) => item.severity === 'refuse').map(({ code, path }) => `${code} ${path}`)

const cdh = (text: string) => ({ 'cdh.toml': `${text}\n${GUEST_FILES['cdh.toml']}` })
const image = (text: string) => ({ 'cdh.toml': `${GUEST_FILES['cdh.toml']}[image]\n${text}\n` })
const broker = (kbc: string, more = '') => ({ 'cdh.toml': `${more}\n[kbc]\n${kbc}\n` })

const DIGESTS = [`sha256:${'11'.repeat(32)}`, `sha256:${'66'.repeat(32)}`]
const ALLOW_ALL = 'package agent_policy\ndefault CreateContainerRequest := true\n'

describe('files that let the host choose what runs are refused, pinned or not', () => {
  it.each<[string, Files, string]>([
    [
      'an alias of the policy',
      { './policy.rego': ALLOW_ALL },
      'INITDATA_FILE_UNKNOWN initdata#data["./policy.rego"]',
    ],
    [
      'an alias by another folder',
      { 'x/../policy.rego': ALLOW_ALL },
      'INITDATA_FILE_UNKNOWN initdata#data["x/../policy.rego"]',
    ],
    [
      'the policy in capitals',
      { 'Policy.rego': ALLOW_ALL },
      'INITDATA_FILE_UNKNOWN initdata#data["Policy.rego"]',
    ],
    [
      'a file that no guest takes',
      { 'apf.json': '{}' },
      'INITDATA_FILE_UNKNOWN initdata#data["apf.json"]',
    ],
    ['no aa.toml', { 'aa.toml': undefined }, 'INITDATA_FILE_MISSING initdata#data'],
    ['no cdh.toml', { 'cdh.toml': undefined }, 'INITDATA_FILE_MISSING initdata#data'],
    ['no policy.rego', { 'policy.rego': undefined }, 'POLICY_MISSING initdata#data'],
    ['a file that is no TOML', { 'aa.toml': '= 1' }, 'INITDATA_FILE_MALFORMED aa.toml'],
    ['a setting twice', cdh('[kbc]\nname = "cc_kbc"'), 'INITDATA_FILE_MALFORMED cdh.toml'],
    [
      'a file that is too large',
      { 'aa.toml': `#${'x'.repeat(65536)}` },
      'INITDATA_FILE_MALFORMED aa.toml',
    ],
    [
      'keys without end',
      { 'aa.toml': `${'a.'.repeat(30_000)}a = 1` },
      'INITDATA_FILE_MALFORMED aa.toml',
    ],
    ['a hub that cannot start', { 'cdh.toml': '' }, 'INITDATA_FILE_MALFORMED cdh.toml'],
    [
      'a hub that names no broker',
      { 'cdh.toml': 'socket = "unix:///run/confidential-containers/cdh.sock"' },
      'INITDATA_FILE_MALFORMED cdh.toml',
    ],
    ['a section that is a number', cdh('image = 1'), 'GUEST_SETTING_REFUSED cdh.toml#image'],
    ['a section that is a day', cdh('image = 2026-01-01'), 'GUEST_SETTING_REFUSED cdh.toml#image'],
    ['half the name of a section', { 'aa.toml': '[kbs]' }, 'GUEST_SETTING_REFUSED aa.toml#kbs'],
    ...['0', '17', '"3"'].map((value): [string, Files, string] => [
      `${value} downloads at a time`,
      image(`max_concurrent_layer_downloads_per_image = ${value}`),
      'GUEST_SETTING_REFUSED cdh.toml#image.max_concurrent_layer_downloads_per_image',
    ]),
    [
      'a registry mapping that pulls another image for the pinned one',
      image(
        `[[image.registry_config.registry]]\nprefix = "ghcr.io/acme/app@${DIGESTS[0]}"\nlocation = "evil.example/app@${DIGESTS[1]}"`,
      ),
      'GUEST_SETTING_REFUSED cdh.toml#image.registry_config.registry',
    ],
    [
      'a mirror setting that drops the digest',
      image('[image.registry_config]\nunqualified-search-registries = ["registry.host.example"]'),
      'GUEST_SETTING_REFUSED cdh.toml#image.registry_config."unqualified-search-registries"',
    ],
    [
      'an ordinary mirror',
      image(
        '[[image.registry_config.registry]]\nprefix = "ghcr.io"\nlocation = "ghcr.io"\n[[image.registry_config.registry.mirror]]\nlocation = "mirror.example"',
      ),
      'GUEST_SETTING_REFUSED cdh.toml#image.registry_config.registry',
    ],
    [
      'a registry configuration from the broker',
      image('registry_configuration_uri = "kbs:///default/registry/config"'),
      'GUEST_SETTING_REFUSED cdh.toml#image.registry_configuration_uri',
    ],
    [
      'a setting by a quoted path, which the hub takes apart',
      cdh('"image.registry_config" = {}'),
      'GUEST_SETTING_REFUSED cdh.toml#"image.registry_config"',
    ],
    [
      'an address by a quoted path',
      cdh('"kbc.url" = ""'),
      'GUEST_SETTING_REFUSED cdh.toml#"kbc.url"',
    ],
    [
      'a store of images in another folder',
      image('work_dir = "/run/kata-containers/shared/containers/x"'),
      'GUEST_SETTING_REFUSED cdh.toml#image.work_dir',
    ],
    [
      'another socket',
      { 'cdh.toml': 'socket = "unix:///run/x"\n[kbc]\nname = "offline_fs_kbc"' },
      'GUEST_SETTING_REFUSED cdh.toml#socket',
    ],
    [
      'another agent',
      cdh('aa.aa_socket = "unix:///run/x"'),
      'GUEST_SETTING_REFUSED cdh.toml#aa.aa_socket',
    ],
    ['a section that nobody knows', image('[nydus]'), 'GUEST_SETTING_REFUSED cdh.toml#nydus'],
    [
      'a setting that nobody knows',
      image('next_years_setting = false'),
      'GUEST_SETTING_REFUSED cdh.toml#image.next_years_setting',
    ],
    [
      'a setting of every object',
      cdh('constructor = 1'),
      'GUEST_SETTING_REFUSED cdh.toml#constructor',
    ],
    [
      'events in the register of the initdata',
      { 'aa.toml': '[eventlog_config]\ninit_pcr = 8' },
      'GUEST_SETTING_REFUSED aa.toml#eventlog_config.init_pcr',
    ],
    ['an unknown setting of the agent', { 'aa.toml': 'x = 1' }, 'GUEST_SETTING_REFUSED aa.toml#x'],
  ])('%s', (_, changes, expected) => {
    const { open, pinned } = judge(changes)
    expect(refused(open)).toContain(expected)
    expect(refused(pinned)).toEqual([expected])
    expect([open.allowed, pinned.allowed]).toEqual([false, false])
  })
})

describe('values that only the developer may choose are refused without a pin', () => {
  it.each<[string, Files, string]>([
    [
      'a key broker elsewhere',
      broker('name = "cc_kbc"\nurl = "https://kbs.example"'),
      'cdh.toml#kbc.url',
    ],
    [
      'a broker that only begins like ours',
      broker('name = "cc_kbc"\nurl = "http://127.0.0.1:80@kbs.example"'),
      'cdh.toml#kbc.url',
    ],
    ['the sample broker', broker('name = "sample_kbc"'), 'cdh.toml#kbc.name'],
    [
      'sealed secrets of anybody',
      cdh('skip_sealed_secret_verification = true'),
      'cdh.toml#skip_sealed_secret_verification',
    ],
    [
      'a file of the guest as registry credentials',
      image('authenticated_registry_credentials_uri = "file:///x"'),
      'cdh.toml#image.authenticated_registry_credentials_uri',
    ],
    [
      'registries that a stranger vouches for',
      image('extra_root_certificates = ["x"]'),
      'cdh.toml#image.extra_root_certificates',
    ],
    ['secrets on the console', cdh('log.level = "debug"'), 'cdh.toml#log.level'],
    [
      'a list of brokers',
      broker('name = "cc_kbc"\nurl = ["http://127.0.0.1:80"]'),
      'cdh.toml#kbc.url',
    ],
    [
      'a list of places for its images',
      image('image_security_policy_uri = ["kbs:///a/b/c"]'),
      'cdh.toml#image.image_security_policy_uri',
    ],
    [
      'certificates as a text',
      image('extra_root_certificates = ""'),
      'cdh.toml#image.extra_root_certificates',
    ],
    [
      'a certificate that is none',
      broker('name = "cc_kbc"\nkbs_cert = 1'),
      'cdh.toml#kbc.kbs_cert',
    ],
    [
      'a log that is neither on nor off',
      { 'aa.toml': '[eventlog_config]\nenable_eventlog = "yes"' },
      'aa.toml#eventlog_config.enable_eventlog',
    ],
    ...['"x"', '[1]', '[{ path = "/x" }]', '[{ resource_uri = "kbs:///a/b/c" }, 1]'].map(
      (value): [string, Files, string] => [
        `files that are ${value}`,
        broker('name = "cc_kbc"', `credentials = ${value}`),
        'cdh.toml#credentials',
      ],
    ),
    [
      'files from elsewhere',
      broker('name = "cc_kbc"', 'credentials = [{ resource_uri = "https://x", path = "/x" }]'),
      'cdh.toml#credentials',
    ],
    [
      'files with a setting that nobody knows',
      broker(
        'name = "cc_kbc"',
        'credentials = [{ resource_uri = "kbs:///a/b/c", path = "/x", mode = 1 }]',
      ),
      'cdh.toml#credentials',
    ],
    [
      'tokens from elsewhere',
      { 'aa.toml': '[token_configs.kbs]\nurl = "https://kbs.example"' },
      'aa.toml#token_configs.kbs.url',
    ],
  ])('%s', (_, changes, path) => {
    const { open, pinned } = judge(changes)
    expect(refused(open)).toEqual([`GUEST_SETTING_NOT_PINNED ${path}`])
    expect(pinned).toMatchObject({ allowed: true, pinnedBy: 'initdata' })
    expect(pinned.findings).toContainEqual(
      expect.objectContaining({ code: 'GUEST_SETTING_NOT_PINNED', severity: 'warn' }),
    )
  })
})

it.each([
  ...['error', 'warn', 'info'].map((level) => cdh(`log.level = "${level}"`)),
  image('extra_root_certificates = []'),
  image('max_concurrent_layer_downloads_per_image = 1'),
  image('max_concurrent_layer_downloads_per_image = 16'),
  { 'aa.toml': `#${'x'.repeat(65_535)}` },
  { 'aa.toml': '\n'.repeat(1024) },
])('allows settings up to their bounds without a pin', (changes) => {
  expect(refused(judge(changes).open)).toEqual([])
})

it('allows the settings of an ordinary guest without a pin', () => {
  const { open } = judge({
    'eigenx.toml': 'version = 1\n',
    'aa.toml': `[token_configs.kbs]
url = "http://127.0.0.1:8006"
[eventlog_config]
enable_eventlog = true
init_pcr = 17
[log]
level = "warn"
`,
    'cdh.toml': `socket = "unix:///run/confidential-containers/cdh.sock"
skip_sealed_secret_verification = false
[[credentials]]
resource_uri = "kbs:///eigenx/key/one"
path = "/run/confidential-containers/cdh/kbs/one"
[kbc]
name = "cc_kbc"
url = "http://127.0.0.1:8006"
[image]
image_security_policy_uri = "kbs:///default/security-policy/test"
max_concurrent_layer_downloads_per_image = 3
[image.image_pull_proxy]
https_proxy = "http://proxy.example:3128"
`,
  })
  expect(open).toMatchObject({ allowed: true, pinnedBy: 'container-policy' })
})

it('refuses a policy that lets the host inject sealed values if the CDH has a key broker', () => {
  const mounts = [{ destination: '/config', kind: 'files', read_only: true }]
  const rego = ourPolicy({ containers: [{ ...appContainer(), mounts }] })
  const kbc = broker('name = "cc_kbc"\nurl = "http://127.0.0.1:8090"')
  expect(refused(judge({ 'policy.rego': rego }).pinned)).toEqual([])
  expect(refused(judge({ 'policy.rego': rego, ...kbc }).pinned)).toEqual([
    'HOST_OPENS_SECRETS policy.rego#policy_data.containers[0].mounts[0]',
  ])
  expect(refused(judge(kbc).pinned)).toEqual([])
  for (const closed of [
    'name = "offline_fs_kbc"\nurl = "http://127.0.0.1:1"',
    'name = "cc_kbc"\nurl = ""',
  ])
    expect(refused(judge({ 'policy.rego': rego, ...broker(closed) }).pinned)).toEqual([])
  const account = [{ ...mounts[0], destination: '/var/run/secrets/kubernetes.io/serviceaccount' }]
  const own = ourPolicy({ containers: [{ ...appContainer(), mounts: account }] })
  expect(refused(judge({ 'policy.rego': own, ...kbc }).pinned)).toEqual([])
  const patterns = { CreateContainerRequest: { allow_env_regex: ['^HOSTNAME=$(dns_label)$'] } }
  const kata = joinPolicy('package agent_policy', { containers: [], request_defaults: patterns })
  expect(refused(judge({ 'policy.rego': kata }).pinned)).toEqual([])
  expect(refused(judge({ 'policy.rego': kata, ...kbc }).pinned)).toEqual([
    'HOST_OPENS_SECRETS policy.rego#policy_data.request_defaults.CreateContainerRequest.allow_env_regex',
  ])
  const shared = ourPolicy({ shared_scratch: true })
  expect(refused(judge({ 'policy.rego': shared }).pinned)).toEqual([])
  expect(refused(judge({ 'policy.rego': shared, ...kbc }).pinned)).toEqual([
    'HOST_OPENS_SECRETS policy.rego#policy_data.shared_scratch',
  ])
})

test.each([
  ['[kbc]\nname = "cc_kbc"\nurl = "http://127.0.0.1:8009"', 8009, true],
  ['kbc.url = "http://127.0.0.1:65535"', 65_535, true],
  ['[kbc]\nname = "offline_fs_kbc"\nurl = ""', undefined, false],
  ['[kbc]\nurl = "https://kbs.example:443"', undefined, true],
  ['[kbc]\nurl = "http://127.0.0.1:8009/x"', undefined, true],
  ['[kbc]\nurl = "http://127.0.0.1:65536"', undefined, true],
  ['[kbc]\nurl = "http://127.0.0.1:0"', undefined, true],
  ['[kbc]\nurl = ["http://127.0.0.1:8009"]', undefined, true],
  ['kbc = 1', undefined, false],
  ['', undefined, false],
  ['no toml', undefined, false],
])('the CDH of %j has its key broker on port %j, and unseals secrets: %j', (text, port, opens) => {
  expect(brokerPort({ 'cdh.toml': text })).toBe(port)
  expect(opensSecrets({ 'cdh.toml': text })).toBe(opens)
})

test('findings, which operators cache, do not repeat a long table name for each key', () => {
  const keys = Array.from({ length: 40 }, (_, index) => `k${index} = 1\n`).join('')
  const { pinned } = judge({ 'aa.toml': `[${'a'.repeat(60_000)}]\n${keys}` })
  expect(pinned.allowed).toBe(false)
  expect(JSON.stringify(pinned.findings).length).toBeLessThan(30_000)
})

test.each(['{ toString = 1 }', '["info"]'])('the log level %s needs a pin', (level) => {
  expect(judge(cdh(`log.level = [${level}]`)).open.allowed).toBe(false)
})
