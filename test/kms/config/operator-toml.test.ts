import { describe, expect, it } from 'vitest'
import { DEFAULT_SNP_POLICY } from '../../../certs/amd/policy.ts'
import { DEFAULT_TDX_POLICY } from '../../../certs/intel/policy.ts'
import { describeConfig, parseKmsConfig } from '../../../kms/config/operator-toml.ts'
import { decisionSettings } from '../../../kms/config/to-policy.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { isLoopbackHost } from '../../../sdk/loopback.ts'

const ADDRESS = `0x${'Ab'.repeat(20)}`

type Sections = Record<string, string>

const MINIMAL: Sections = {
  operator: `address = "${ADDRESS}"\nsigning_key_file = "signing.key"`,
  chain: 'chain_id = 31337\nrpc_urls = ["http://127.0.0.1:8545"]',
  contracts: [
    ...['allocation_manager', 'key_registrar', 'app_controller', 'epoch_log', 'avs'].map(
      (name) => `${name} = "${ADDRESS}"`,
    ),
    'operator_set_id = 0',
  ].join('\n'),
  store: 'path = "operator.db"\nkey_file = "store.key"',
}

/** The smallest valid file, with sections replaced or added. */
function toml(changes: Sections = {}): string {
  return Object.entries({ ...MINIMAL, ...changes })
    .map(([name, text]) => `[${name}]\n${text}\n`)
    .join('\n')
}

function refusal(text: string): { path: string; message: string } {
  try {
    parseKmsConfig(text)
  } catch (error) {
    if (!isEigenxError(error, 'CONFIG_INVALID')) throw error
    return { path: error.details.path, message: error.shortMessage }
  }
  throw new Error('the configuration was accepted')
}

describe('operator.toml', () => {
  it('needs four sections; everything else has safe defaults', () => {
    const config = parseKmsConfig(toml())
    expect(config.operator.address).toBe(ADDRESS.toLowerCase())
    expect(config.listen).toMatchObject({ host: '127.0.0.1', port: 8000, trustedProxies: [] })
    expect(config.chain).toMatchObject({ quorum: 1, finality: 'finalized' })
    expect(config.attestation).toMatchObject({
      methods: ['eigenx-snp'],
      allowSelfAssertedInitdata: false,
      selfAssertedNeedsOptIn: true,
      acceptReportDataV1: true,
      requireCrl: false,
      freshnessSeconds: 600,
    })
    expect(config.epoch).toMatchObject({ genesis: false, members: [] })
    expect(config.policy).toMatchObject({ allowDigestOnly: false, serveStoppedApps: false })
    expect(config.routes).toEqual({ appSign: false, ecdsaLegacy: false })
    expect(config.development).toEqual({})
  })

  it('is frozen all the way down', () => {
    const config = parseKmsConfig(toml())
    expect(Object.isFrozen(config)).toBe(true)
    expect(Object.isFrozen(config.attestation.methods)).toBe(true)
    expect(Object.isFrozen(config.limits.secrets)).toBe(true)
  })

  it.each<[string, Sections, string]>([
    ['an unknown key', { store: `${MINIMAL.store}\nbackup = "x"` }, 'store.backup'],
    ['a name in camelCase', { listen: 'publicUrl = "http://a"' }, 'listen.publicUrl'],
    ['an underscore too many', { listen: 'public__url = "http://a"' }, 'listen.public__url'],
    [
      'an underscore in front',
      { attestation: 'minimum_tcb = { _milan = {} }' },
      'attestation.minimum_tcb._milan',
    ],
    ['an unknown section', { extras: 'a = 1' }, 'extras'],
    ['a misspelt deep key', { limits: 'secrets = { burts = 3 }' }, 'limits.secrets.burts'],
    [
      'a short address',
      { operator: 'address = "0x12"\nsigning_key_file = "k"' },
      'operator.address',
    ],
    ['a missing key file', { store: 'path = "a"' }, 'store.key_file'],
    ['a port out of range', { listen: 'port = 70000' }, 'listen.port'],
    ['a fractional limit', { limits: 'connections = 10.5' }, 'limits.connections'],
    ['an unknown method', { attestation: 'methods = ["tpm"]' }, 'attestation.methods.0'],
    ['no method', { attestation: 'methods = []' }, 'attestation.methods'],
    [
      'a measurement of the wrong length',
      { attestation: 'measurements = [{ value = "ab" }]' },
      'attestation.measurements.0.value',
    ],
    [
      'a TCB component above 255',
      { attestation: 'minimum_tcb = { Milan = { snp = 256 } }' },
      'attestation.minimum_tcb.Milan.snp',
    ],
    [
      'an unknown product',
      { attestation: 'minimum_tcb = { Rome = {} }' },
      'attestation.minimum_tcb.Rome',
    ],
    ['no product', { attestation: 'products = []' }, 'attestation.products'],
    ['a product of old', { attestation: 'products = ["Naples"]' }, 'attestation.products.0'],
    [
      'mitigations as a number',
      { attestation: 'required_mitigations = { Turin = 3 }' },
      'attestation.required_mitigations.Turin',
    ],
    [
      'mitigations of more than 64 bits',
      { attestation: `required_mitigations = { Turin = "0x1${'0'.repeat(16)}" }` },
      'attestation.required_mitigations.Turin',
    ],
    [
      'half a chip id',
      { attestation: `chip_ids = ["${'c1'.repeat(32)}"]` },
      'attestation.chip_ids.0',
    ],
    ['a websocket RPC', { chain: 'chain_id = 1\nrpc_urls = ["ws://x"]' }, 'chain.rpc_urls.0'],
    ['no RPC', { chain: 'chain_id = 1\nrpc_urls = []' }, 'chain.rpc_urls'],
    ['more quorum than providers', { chain: `${MINIMAL.chain}\nquorum = 2` }, 'chain.quorum'],
    [
      'a quorum that two disjoint halves could reach',
      { chain: 'chain_id = 1\nrpc_urls = ["http://a", "http://b"]\nquorum = 1' },
      'chain.quorum',
    ],
    [
      'an agent on another machine',
      { operator: `${MINIMAL.operator}\nattestation_agent = "http://0.0.0.0:8006"` },
      'operator.attestation_agent',
    ],
    [
      'members that must show something without saying what',
      { epoch: 'attested = { measurements = [], since = "2026-12-18" }' },
      'epoch.attested.measurements',
    ],
    [
      'the legacy message without its method',
      { routes: 'ecdsa_legacy = true' },
      'routes.ecdsa_legacy',
    ],
  ])('refuses %s and names the field', (_name, changes, path) => {
    expect(refusal(toml(changes)).path).toBe(path)
  })

  it('restricts the product lines to exactly those listed', () => {
    expect(decisionSettings(parseKmsConfig(toml())).snp).toMatchObject(DEFAULT_SNP_POLICY)
    const attestation = [
      'products = ["Turin"]',
      'minimum_launch_tcb = { Turin = { fmc = 1, snp = 4 } }',
      'required_mitigations = { Turin = "0xffffffffffffffff" }',
      'csp_ids = ["Amazon"]',
      `chip_ids = ["${'c1'.repeat(64)}"]`,
    ].join('\n')
    expect(decisionSettings(parseKmsConfig(toml({ attestation }))).snp).toMatchObject({
      ...DEFAULT_SNP_POLICY,
      products: ['Turin'],
      minimumLaunchTcb: { Turin: { fmc: 1, bootloader: 0, tee: 0, snp: 4, microcode: 0 } },
      requiredMitigations: { Turin: 0xffff_ffff_ffff_ffffn },
      cspIds: ['Amazon'],
      chipIds: [new Uint8Array(64).fill(0xc1)],
    })
  })

  it('shows bytes and bits as the file has them when printed', () => {
    const lines = [
      `family_ids = ["${'1d'.repeat(16)}"]`,
      'required_mitigations = { Turin = "0x3" }',
    ]
    expect(describeConfig(parseKmsConfig(toml({ attestation: lines.join('\n') })))).toMatchObject({
      attestation: { familyIds: ['1d'.repeat(16)], requiredMitigations: { Turin: '0x3' } },
    })
  })

  it('accepts lists of apps, proxies and audiences', () => {
    const config = parseKmsConfig(
      toml({
        policy: 'allowed_apps = ["one", "two"]',
        listen: 'trusted_proxies = ["10.0.0.1"]',
        attestation: 'gcp = { project_id = "pods", audiences = ["ours"] }',
      }),
    )
    expect(config.listen.trustedProxies).toEqual(['10.0.0.1'])
    expect(config.attestation.gcp?.audiences).toEqual(['ours'])
    expect(decisionSettings(config).allowedApps).toEqual(new Set(['one', 'two']))
    expect(decisionSettings(parseKmsConfig(toml())).allowedApps).toBeUndefined()
  })

  it('defaults the quorum to a majority', () => {
    const urls = '["http://a", "http://b", "http://c"]'
    expect(parseKmsConfig(toml({ chain: `chain_id = 1\nrpc_urls = ${urls}` })).chain.quorum).toBe(2)
  })

  it('requires a block of the last 15 minutes, except on a devnet', () => {
    const lagOf = (chain: string) =>
      parseKmsConfig(toml({ chain: `${chain}\nrpc_urls = ["https://a"]` })).chain.maxLagSeconds
    expect(lagOf('chain_id = 1')).toBe(900)
    expect(lagOf('chain_id = 1\nmax_lag_seconds = 0')).toBe(0)
    expect(lagOf('chain_id = 31337')).toBe(0)
    expect(lagOf('chain_id = 31337\nmax_lag_seconds = 60')).toBe(60)
  })

  it('derives the epoch protocol’s timing from the poll interval', () => {
    expect(parseKmsConfig(toml({ epoch: 'poll_ms = 100' })).epoch).toMatchObject({
      postSeconds: 2,
      slotMs: 2000,
      patienceMs: 5000,
      sessionMs: 20_000,
    })
    const usual = { postSeconds: 120, slotMs: 5000, sessionMs: 60_000 }
    expect(parseKmsConfig(toml()).epoch).toMatchObject(usual)
    const quick = { postSeconds: 20, slotMs: 3000, sessionMs: 40_000 }
    expect(parseKmsConfig(toml({ epoch: 'poll_ms = 1000' })).epoch).toMatchObject(quick)
    expect(parseKmsConfig(toml({ epoch: 'post_seconds = 7' })).epoch.postSeconds).toBe(7)
  })

  it('names every wrong field at once and quotes no value', () => {
    const { message } = refusal(
      toml({ operator: 'address = "hunter2"\nsigning_key_file = 7', listen: 'port = "secret"' }),
    )
    for (const path of ['operator.address', 'operator.signing_key_file', 'listen.port'])
      expect(message).toContain(path)
    expect(message).not.toMatch(/hunter2|secret/)
  })

  it.each([
    ['text that is no TOML', 'a = = 1'],
    ['a key given twice', `${toml()}\n[store]\npath = "other"`],
    ['a prototype key', `${toml()}\n[__proto__]\nx = 1`],
    ['a file of 256 KiB and a byte', toml().padEnd(256 * 1024 + 1, '#')],
    ['nothing', ''],
  ])('refuses %s', (_name, text) => {
    expect(() => refusal(text)).not.toThrow()
  })

  it('may have 256 KiB', () => {
    expect(() => parseKmsConfig(toml().padEnd(256 * 1024, '#'))).not.toThrow()
  })

  it('shows RPC hosts only when printed', () => {
    const url = 'https://user:pass@rpc.example:8443/v3/api-key-123?token=abc'
    const chain = `chain_id = 1\nrpc_urls = ["${url}"]`
    const platform = `${chain.replace('rpc.', 'other.')}\ncontract = "${ADDRESS}"`
    const printed = JSON.stringify(
      describeConfig(parseKmsConfig(`${toml({ chain })}[[delegation]]\n${platform}`)),
    )
    expect(printed).toContain('https://rpc.example/…')
    expect(printed).toContain('https://other.example/…')
    expect(printed).not.toMatch(/api-key-123|pass|token/)
  })

  describe('delegation tenant sections', () => {
    const platform = (text = '') =>
      `[[delegation]]\nchain_id = 5\ncontract = "${ADDRESS}"\nrpc_urls = ["http://a"]\n${text}\n`
    const read = (text: string) => parseKmsConfig(toml() + text)

    it('a tenant runs no DKG and trusts no manager by default', () => {
      expect(read('').delegation).toEqual([])
      expect(read(platform()).delegation).toEqual([
        {
          chainId: 5,
          contract: ADDRESS.toLowerCase(),
          rpcUrls: ['http://a'],
          managers: [],
          genesis: false,
          reshareSeconds: 86_400,
          secretsPerMinute: 3000,
        },
      ])
      expect(read(platform() + platform().replace('= 5', '= 6')).delegation).toHaveLength(2)
    })

    it.each([
      ['the same contract twice', platform() + platform(), 'delegation.contract'],
      ['an unknown key', platform('import = true'), 'delegation.0.import'],
      ['a manager that is no app', platform('managers = ["app"]'), 'delegation.0.managers.0'],
      ['no secrets at all', platform('secrets_per_minute = 0'), 'delegation.0.secrets_per_minute'],
      ['one more than eight', platform().repeat(9), 'delegation'],
      [
        'a chain with something to lose beside a throw-away root',
        `${platform()}[development]\nsnp_roots_file = "roots.json"`,
        'development.snp_roots_file',
      ],
    ])('refuses %s', (_name, text, path) => {
      expect(refusal(toml() + text).path).toBe(path)
    })
  })
})

describe('consistency across fields of operator.toml', () => {
  const CRL_DIR = 'crl_dir = "amd"'
  const INTEL_DIR = 'tdx = { collateral_dir = "intel" }'
  const REFRESH = { collateral: 'refresh_hours = 1' }
  const BN254 = `address = "${ADDRESS}"\nsigning_key_file = "s"\nsigning_curve = "bn254"`
  const SIGNER = `web3signer_url = "http://a"\nweb3signer_public_key = "0x${'1d'.repeat(64)}"`
  const NAMED = `address = "${ADDRESS}"`
  const [KEY_URL = '', KEY_NAME = ''] = SIGNER.split('\n')
  const paravisor = (name: string) => `azure = { ${name} = ["${'1d'.repeat(48)}"] }`

  it.each<[string, Sections]>([
    ['current lists with a folder for them', { attestation: `require_crl = true\n${CRL_DIR}` }],
    ["fetching with a folder for AMD's lists", { ...REFRESH, attestation: CRL_DIR }],
    ["fetching with a folder for Intel's collateral", { ...REFRESH, attestation: INTEL_DIR }],
    ['a BN254 key with a file that pays', { operator: `${BN254}\ntransaction_key_file = "t"` }],
    ['a BN254 key with a Web3Signer that pays', { operator: `${BN254}\n${SIGNER}` }],
    ['a Web3Signer that holds the signing key', { operator: `${NAMED}\n${SIGNER}` }],
    ['a quorum of all', { chain: `${MINIMAL.chain}\nquorum = 1` }],
    [
      'the older message with its method',
      { routes: 'ecdsa_legacy = true', attestation: 'methods = ["ecdsa"]' },
    ],
    ['itself among those that it deals to', { epoch: `members = ["${ADDRESS}"]` }],
    [
      'bits that are required beside others that are refused',
      { attestation: 'platform_info = { required = ["ecc"], refused = ["smt"] }' },
    ],
    [
      'every method that there is',
      {
        attestation: `methods = ["eigenx-snp", "eigenx-tdx", "az-snp-vtpm", "az-tdx-vtpm", "ecdsa", "gcp", "intel"]
azure = { id_key_digests = ["${'1d'.repeat(48)}"], mrtds = ["${'1d'.repeat(48)}"] }
gcp = { project_id = "pods" }
intel = { project_id = "pods" }`,
      },
    ],
    [
      'Azure on SNP with the key of its paravisor',
      { attestation: `methods = ["az-snp-vtpm"]\n${paravisor('id_key_digests')}` },
    ],
    [
      'Azure on TDX with its paravisor',
      { attestation: `methods = ["az-tdx-vtpm"]\n${paravisor('mrtds')}` },
    ],
  ])('allows %s', (_name, changes) => {
    expect(() => parseKmsConfig(toml(changes))).not.toThrow()
  })

  it.each<[string, Sections, string]>([
    ['current lists without a folder', { attestation: 'require_crl = true' }, 'require_crl'],
    ['fetching without a folder', REFRESH, 'refresh_hours'],
    ['a Web3Signer without its key', { operator: `${NAMED}\n${KEY_URL}` }, 'web3signer_public_key'],
    [
      'the key of no Web3Signer',
      { operator: `${MINIMAL.operator}\n${KEY_NAME}` },
      'web3signer_public_key',
    ],
    [
      'a signing key in a file and in a Web3Signer',
      { operator: `${MINIMAL.operator}\n${SIGNER}` },
      'signing_key_file',
    ],
    ['no signing key', { operator: NAMED }, 'signing_key_file'],
    [
      'a BN254 key that a Web3Signer would have to hold',
      { operator: `${NAMED}\nsigning_curve = "bn254"\n${SIGNER}` },
      'signing_key_file',
    ],
    ...['http://u@a', 'http://:p@a', 'ws://a', 'a'].map((url): [string, Sections, string] => [
      `a Web3Signer at ${url}`,
      { operator: `${NAMED}\n${KEY_NAME}\nweb3signer_url = "${url}"` },
      'web3signer_url',
    ]),
    ...['https://u@a', 'https://:p@a', 'http://a', 'a'].map((url): [string, Sections, string] => [
      `collateral from ${url}`,
      { collateral: `amd_url = "${url}"` },
      'amd_url',
    ]),
    ['only others to deal to', { epoch: `members = ["0x${'cd'.repeat(20)}"]` }, 'members'],
    ['a BN254 key that would have to pay', { operator: BN254 }, 'transaction_key_file'],
    [
      'a bit that is required and refused',
      { attestation: 'platform_info = { required = ["ecc", "smt"], refused = ["smt"] }' },
      'platform_info.refused',
    ],
    [
      'Azure on SNP with a paravisor for TDX alone',
      { attestation: `methods = ["az-snp-vtpm"]\n${paravisor('mrtds')}` },
      'azure.id_key_digests',
    ],
    [
      'Azure on TDX with a paravisor for SNP alone',
      { attestation: `methods = ["az-tdx-vtpm"]\n${paravisor('id_key_digests')}` },
      'azure.mrtds',
    ],
    [
      'a time of day in place of a date',
      { attestation: 'tcb_floors = [{ product = "Milan", since = 07:32:00, reason = "x" }]' },
      'tcb_floors.0.since',
    ],
  ])('refuses %s', (_name, changes, path) => {
    expect(refusal(toml(changes)).path).toMatch(new RegExp(`\\.${path}$`))
  })

  it('names a field once', () => {
    const one = refusal(toml({ listen: 'port = -1' })).message
    expect(one).toMatch(/^listen\.port: (?!listen)/)
    expect(refusal(toml(REFRESH)).message).toMatch(/^collateral\.refresh_hours: /)
    expect(refusal('a = = 1').message).toBe('not valid TOML (line 1)')
  })

  it.each([
    [1, 600],
    [11_155_111, 120],
    [31_337, 30],
    [17_000, 600],
  ])('refreshes shares on chain %i every %i seconds', (chainId, seconds) => {
    const chain = `chain_id = ${chainId}\nrpc_urls = ["http://127.0.0.1:1"]`
    expect(parseKmsConfig(toml({ chain })).epoch.reshareSeconds).toBe(seconds)
  })

  it('launch rules for other guests do not apply to Azure paravisors', () => {
    const digests = ['id_key_digests', 'author_key_digests'].map(
      (name) => `${name} = ["${'1d'.repeat(48)}"]`,
    )
    const names = ['family_ids', 'image_ids'].map((name) => `${name} = ["${'1d'.repeat(16)}"]`)
    const registers = ['rtmr0', 'rtmr1', 'rtmr2', 'rtmr3', 'mr_owners', 'mr_owner_configs'].map(
      (name) => `${name} = ["${'1d'.repeat(48)}"]`,
    )
    const attestation = [
      ...digests,
      ...names,
      `measurements = [{ value = "${'1d'.repeat(48)}" }]`,
      'vmpls = [1]',
      'minimum_guest_abi = "1.51"',
      'minimum_guest_svn = 7',
      'products = ["Genoa"]',
      '[attestation.azure]',
      'minimum_guest_svn = 9',
      '[attestation.tdx]',
      ...registers,
      `measurements = [{ mrtd = "${'1d'.repeat(48)}" }]`,
      'xfam = "0x3"',
      'allow_pks = false',
      'allow_key_locker = false',
      'grace_days = 5',
    ].join('\n')
    const { snp, tdx } = decisionSettings(parseKmsConfig(toml({ attestation }))).azure
    const products = ['Genoa']
    expect(snp).toMatchObject({ ...DEFAULT_SNP_POLICY, products, minimumGuestSvn: 9 })
    expect(tdx).toMatchObject({ ...DEFAULT_TDX_POLICY, graceDays: 5 })
  })
})

describe('development options', () => {
  const FILES = ['snp_roots_file', 'tdx_roots_file'] as const
  const development = (file: string) => ({ development: `${file} = "roots"` })

  it('are allowed on a loopback devnet', () => {
    const [snp, tdx] = FILES.map((file) => parseKmsConfig(toml(development(file))).development)
    expect(snp).toEqual({ snpRootsFile: 'roots' })
    expect(tdx).toEqual({ tdxRootsFile: 'roots' })
  })

  it.each<[string, Sections]>([
    ['another chain id', { chain: 'chain_id = 1\nrpc_urls = ["http://127.0.0.1:8545"]' }],
    ['a remote RPC', { chain: 'chain_id = 31337\nrpc_urls = ["http://0.0.0.0:8545"]' }],
    [
      'one remote RPC among local ones',
      {
        chain:
          'chain_id = 31337\nrpc_urls = ["http://127.0.0.1:8545", "http://localhost:1", "https://rpc.example"]',
      },
    ],
    [
      'a host that only looks local',
      { chain: 'chain_id = 31337\nrpc_urls = ["http://127.0.0.1.example.com"]' },
    ],
    [
      'a user name that looks local',
      { chain: 'chain_id = 31337\nrpc_urls = ["http://127.0.0.1@rpc.example"]' },
    ],
    ['a public listener', { listen: 'host = "0.0.0.0"' }],
    ['an IPv6 wildcard', { listen: 'host = "::"' }],
  ])('are refused with %s', (_name, changes) => {
    for (const file of FILES)
      expect(refusal(toml({ ...development(file), ...changes })).path).toBe(`development.${file}`)
    const few = { development: 'few_operators = true' }
    expect(refusal(toml({ ...few, ...changes })).path).toBe('development.few_operators')
  })

  it.each([
    ['127.0.0.1', true],
    ['127.255.0.9', true],
    ['localhost', true],
    ['[::1]', true],
    ['::1', true],
    ['localhost.example', false],
    ['127.0.0', false],
    ['127.0.0.999', false],
    ['128.0.0.1', false],
    ['0.0.0.0', false],
    ['', false],
  ])('%s is loopback: %s', (host, expected) => {
    expect(isLoopbackHost(host)).toBe(expected)
  })
})

describe('the method eigenx-tdx in operator.toml', () => {
  const DIGEST = '7d'.repeat(48)
  const tdx = (section: string) => ({
    attestation: `methods = ["eigenx-tdx"]\n[attestation.tdx]\n${section}`,
  })
  const entry = (text: string) => tdx(`measurements = [{ ${text} }]`)

  it('has strict defaults, whether or not the section is there', () => {
    const strict = { ...DEFAULT_TDX_POLICY, collateralRefreshSeconds: 300 }
    expect(strict).toMatchObject({ statuses: ['UpToDate'], graceDays: 0, xfam: 0x6dbe7n })
    expect(decisionSettings(parseKmsConfig(toml())).tdx).toEqual(strict)
    const config = parseKmsConfig(toml(tdx('collateral_dir = "intel"')))
    expect(decisionSettings(config).tdx).toEqual({ ...strict, collateralDir: 'intel' })
  })

  it('parses measurement registers into their fields', () => {
    const bytes = (value: number) => new Uint8Array(48).fill(value)
    const registers = [0, 1, 2, 3].map((index) => `rtmr${index} = "${`a${index}`.repeat(48)}"`)
    const launch = entry(`mrtd = "${DIGEST}", ${registers.join(', ')}, enforces_initdata = true`)
    expect(decisionSettings(parseKmsConfig(toml(launch))).tdx.measurements).toEqual([
      {
        mrtd: bytes(0x7d),
        rtmr0: bytes(0xa0),
        rtmr1: bytes(0xa1),
        rtmr2: bytes(0xa2),
        rtmr3: bytes(0xa3),
        enforcesInitdata: true,
        bindsInitdata: false,
      },
    ])
    const lists = tdx(registers.join('\n').replace(/"\w+"/g, '[$&]'))
    expect(decisionSettings(parseKmsConfig(toml(lists))).tdx).toMatchObject({
      rtmr0: [bytes(0xa0)],
      rtmr1: [bytes(0xa1)],
      rtmr2: [bytes(0xa2)],
      rtmr3: [bytes(0xa3)],
    })
  })

  it.each<[string, Sections, string]>([
    ['a short MRTD', entry('mrtd = "7d"'), 'measurements.0.mrtd'],
    ['no MRTD', entry(`rtmr1 = "${DIGEST}"`), 'measurements.0.mrtd'],
    [
      'firmware alone as the whole image',
      entry(`mrtd = "${DIGEST}", enforces_initdata = true`),
      'measurements.0.enforces_initdata',
    ],
    [
      'firmware and kernel alone as the whole image',
      entry(`mrtd = "${DIGEST}", rtmr1 = "${DIGEST}", enforces_initdata = true`),
      'measurements.0.enforces_initdata',
    ],
    [
      'a deprecated covers_image that is no boolean',
      entry(`mrtd = "${DIGEST}", rtmr1 = "${DIGEST}", rtmr2 = "${DIGEST}", covers_image = 1`),
      'measurements.0.covers_image',
    ],
    ['a fifth register', entry(`mrtd = "${DIGEST}", rtmr4 = "${DIGEST}"`), 'measurements.0.rtmr4'],
    ['a feature that the verifier does not know', tdx('xfam = "0x100007"'), 'xfam'],
    ['features that are no bits', tdx('xfam = "all"'), 'xfam'],
    ['features without those that every TD has', tdx('xfam = "0xe4"'), 'xfam'],
    ['a short PPID', tdx('ppids = ["99"]'), 'ppids.0'],
    ['a short owner', tdx('mr_owners = ["99"]'), 'mr_owners.0'],
    ['revoked platforms', tdx('statuses = ["Revoked"]'), 'statuses.0'],
    ['unsupported platforms', tdx('statuses = ["NotSupported"]'), 'statuses.0'],
    ['no status', tdx('statuses = []'), 'statuses'],
    ['debuggable TDs', tdx('allow_debug = true'), 'allow_debug'],
    ['endless grace', tdx('grace_days = 366'), 'grace_days'],
    ['an upper-case FMSPC', tdx('fmspcs = ["00806F050000"]'), 'fmspcs.0'],
    [
      'seventeen components',
      tdx(`minimum_tee_tcb_svn = [${'1, '.repeat(17)}]`),
      'minimum_tee_tcb_svn',
    ],
    ['a restless folder', tdx('collateral_refresh_seconds = 0'), 'collateral_refresh_seconds'],
  ])('refuses %s', (_name, changes, path) => {
    expect(refusal(toml(changes)).path).toBe(`attestation.tdx.${path}`)
  })
})

it('the method tpm is refused with its reason', () => {
  expect(refusal(toml({ attestation: 'methods = ["tpm"]' })).message).toContain(
    'cannot be verified',
  )
})

describe('token methods in operator.toml', () => {
  const gcp = (section: string, methods = '"gcp"') => ({
    attestation: `methods = [${methods}]\n[attestation.gcp]\n${section}`,
  })
  const PROJECT = 'project_id = "pods"'

  it('need a project; the rest has defaults', () => {
    const { attestation } = parseKmsConfig(toml(gcp(PROJECT)))
    expect(attestation.gcp).toEqual({
      projectId: 'pods',
      audiences: ['https://sts.googleapis.com', 'EigenX KMS'],
      minimumSwversion: 250_300,
      refreshSeconds: 3600,
      maxAgeSeconds: 86_400,
      jwks: { url: expect.stringMatching(/^https:\/\/www\.googleapis\.com\//) },
    })
    expect(attestation.intel).toBeUndefined()
  })

  it('accept a file, a loopback URL or any https URL', () => {
    for (const line of ['jwks_file = "keys.json"', 'jwks_url = "https://a.example/certs"'])
      expect(parseKmsConfig(toml(gcp(`${PROJECT}\n${line}`))).attestation.gcp).toBeDefined()
    const local = `${PROJECT}\njwks_url = "http://127.0.0.1:9/certs"`
    expect(parseKmsConfig(toml(gcp(local))).attestation.gcp?.jwks).toEqual({
      url: 'http://127.0.0.1:9/certs',
    })
  })

  it.each<[string, Sections, string]>([
    ['no section', { attestation: 'methods = ["intel"]' }, 'attestation.intel'],
    ['no section of Google', { attestation: 'methods = ["gcp"]' }, 'attestation.gcp'],
    ['the other section', gcp(PROJECT, '"intel"'), 'attestation.intel'],
    ['no project', gcp(''), 'attestation.gcp.project_id'],
    ['an unknown key', gcp(`${PROJECT}\ndebug = true`), 'attestation.gcp.debug'],
    ['no audience', gcp(`${PROJECT}\naudiences = []`), 'attestation.gcp.audiences'],
    [
      'an image before TDX',
      gcp(`${PROJECT}\nminimum_swversion = 250299`),
      'attestation.gcp.minimum_swversion',
    ],
    [
      'keys over plain http',
      gcp(`${PROJECT}\njwks_url = "http://a.example/"`),
      'attestation.gcp.jwks_url',
    ],
    [
      'a name that begins like loopback',
      gcp(`${PROJECT}\njwks_url = "http://127.0.0.1.a.example/"`),
      'attestation.gcp.jwks_url',
    ],
    [
      'credentials in the address',
      gcp(`${PROJECT}\njwks_url = "https://u:p@a.example/"`),
      'attestation.gcp.jwks_url',
    ],
    [
      'another scheme',
      gcp(`${PROJECT}\njwks_url = "file:///etc/passwd"`),
      'attestation.gcp.jwks_url',
    ],
    [
      'two places for keys',
      gcp(`${PROJECT}\njwks_url = "https://a.example/"\njwks_file = "k"`),
      'attestation.gcp',
    ],
    [
      'keys that never age',
      gcp(`${PROJECT}\nmax_age_seconds = 0`),
      'attestation.gcp.max_age_seconds',
    ],
  ])('refuse %s', (_name, changes, path) => {
    expect(refusal(toml(changes)).path).toBe(path)
  })

  it('leave metrics off without a [metrics] section', () => {
    expect(parseKmsConfig(toml()).metrics).toBeUndefined()
    expect(parseKmsConfig(toml({ metrics: 'port = 0' })).metrics).toEqual({
      host: '127.0.0.1',
      port: 0,
    })
  })
})
