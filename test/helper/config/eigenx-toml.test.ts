import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { parseEigenxToml, parseStoredEigenxToml } from '../../../helper/config/eigenx-toml.ts'
import { trustedSource } from '../../../helper/identity/anchored.ts'
import { isEigenxError } from '../../../sdk/errors.ts'
import { testProperty } from '../../kit/property.ts'

const APP = '0x1111111111111111111111111111111111111111'
const MPK = 'ab'.repeat(96)

type Table = Record<string, Record<string, unknown> | string | number>

/** The agreed form of the file. */
function fullDocument(): {
  top: Record<string, unknown>
  chain: Record<string, unknown>
  operators: Record<string, unknown>
  attestation: Record<string, unknown>
} {
  return {
    top: { version: 1, app_id: APP },
    chain: { chain_id: 31337, rpc_urls: ['http://127.0.0.1:8545'], quorum: 1 },
    operators: {
      avs_address: '0x2222222222222222222222222222222222222222',
      operator_set_id: 3,
      allocation_manager: '0x3333333333333333333333333333333333333333',
      key_registrar: '0x4444444444444444444444444444444444444444',
      epoch_log: '0x5555555555555555555555555555555555555555',
    },
    attestation: { method: 'eigenx-snp', report_data: 'v2', aa_url: 'http://127.0.0.1:8006' },
  }
}

function lines(table: Record<string, unknown>): string {
  return Object.entries(table)
    .map(([key, value]) => `${key} = ${JSON.stringify(value)}`)
    .join('\n')
}

function toml(document: ReturnType<typeof fullDocument>): string {
  const { top, ...tables } = document
  return [
    lines(top),
    ...Object.entries(tables)
      .filter(([, table]) => Object.keys(table).length > 0)
      .map(([name, table]) => `[${name}]\n${lines(table)}`),
  ].join('\n')
}

function changed(change: (document: ReturnType<typeof fullDocument>) => void): string {
  const document = fullDocument()
  change(document)
  return toml(document)
}

function pathOfRefusal(text: string): string {
  try {
    parseEigenxToml(text)
  } catch (error) {
    if (isEigenxError(error, 'CONFIG_INVALID')) return error.details.path
    throw error
  }
  return 'accepted'
}

describe('eigenx.toml with tables', () => {
  test('every field of eigenx.toml is parsed', () => {
    expect(parseEigenxToml(toml(fullDocument()))).toEqual({
      appId: APP,
      isStack: false,
      isTest: false,
      chain: { chainId: 31337, rpcUrls: ['http://127.0.0.1:8545'], quorum: 1 },
      operators: {
        avs: '0x2222222222222222222222222222222222222222',
        operatorSetId: 3,
        allocationManager: '0x3333333333333333333333333333333333333333',
        keyRegistrar: '0x4444444444444444444444444444444444444444',
        epochLog: '0x5555555555555555555555555555555555555555',
        appController: undefined,
        masterPublicKey: undefined,
        single: undefined,
      },
      attestation: {
        method: 'eigenx-snp',
        reportData: 'v2',
        source: 'agent',
        aaUrl: 'http://127.0.0.1:8006',
      },
      warnings: [],
    })
  })

  test('keeps the spelling of the app id, because the key is derived from it', () => {
    const mixed = '0xAbCdEf0000000000000000000000000000000001'
    const text = changed(({ top }) => {
      top.app_id = mixed
    })
    expect(parseEigenxToml(text).appId).toBe(mixed)
  })

  test('falls back to report data v1 only if the file names no version', () => {
    const text = changed(({ attestation }) => {
      delete attestation.report_data
    })
    expect(parseEigenxToml(text).attestation.reportData).toBe('auto')
  })
})

test.each(['unix:///run/agent.sock', undefined])('an agent is reached at %s', (written) => {
  const text = changed(({ attestation }) => {
    if (written === undefined) delete attestation.aa_url
    else attestation.aa_url = written
  })
  expect(parseEigenxToml(text).attestation.aaUrl).toBe(written)
})

test('a guest without an agent gets evidence from its kernel', () => {
  const text = changed(({ attestation }) => {
    delete attestation.aa_url
    attestation.source = 'configfs-tsm'
  })
  expect(parseEigenxToml(text).attestation.source).toBe('configfs-tsm')
})

test.each([
  [undefined, 'auto'],
  ['auto', 'auto'],
  ['eigenx-snp', 'eigenx-snp'],
  ['eigenx-tdx', 'eigenx-tdx'],
])('the method %s is read as %s', (written, read) => {
  const text = changed(({ attestation }) => {
    if (written === undefined) delete attestation.method
    else attestation.method = written
  })
  expect(parseEigenxToml(text).attestation.method).toBe(read)
})

test('without a stated quorum a majority of the providers must agree', () => {
  const quorumOf = (count: number) =>
    parseEigenxToml(
      changed(({ chain }) => {
        delete chain.quorum
        chain.rpc_urls = Array.from({ length: count }, (_, i) => `http://127.0.0.1:${8545 + i}`)
      }),
    ).chain?.quorum
  expect([1, 2, 3, 4, 5].map(quorumOf)).toEqual([1, 2, 2, 3, 3])
})

describe('the flat form of the Go helper', () => {
  const flat: Table = {
    stack_id: APP,
    avs_address: '0x2222222222222222222222222222222222222222',
    operator_set_id: 0,
    rpc_url: 'http://127.0.0.1:8545',
    allocation_manager: '0x3333333333333333333333333333333333333333',
    key_registrar: '0x4444444444444444444444444444444444444444',
    master_public_key: MPK,
  }

  test('the flat form is parsed with its aliases, and defaults to mainnet and report data v1', () => {
    const config = parseEigenxToml(lines(flat))
    expect(config.appId).toBe(APP)
    expect(config.isStack).toBe(true)
    expect(config.chain).toEqual({ chainId: 1, rpcUrls: ['http://127.0.0.1:8545'], quorum: 1 })
    expect(config.attestation.reportData).toBe('v1')
    expect(config.operators.masterPublicKey).toBe(MPK)
  })

  test('ignores platform_internal_api_key, and warns without quoting it', () => {
    const config = parseEigenxToml(lines({ ...flat, platform_internal_api_key: 'hunter2' }))
    expect(config.warnings).toHaveLength(1)
    expect(JSON.stringify(config)).not.toContain('hunter2')
  })

  test('accepts kms_url only with a pinned master public key', () => {
    const single = {
      app_id: APP,
      avs_address: flat.avs_address,
      kms_url: 'https://kms.example:8000',
    }
    expect(pathOfRefusal(lines(single))).toBe('kms_url')
    const config = parseEigenxToml(lines({ ...single, master_public_key: MPK }))
    expect(config.operators.single).toEqual({
      url: 'https://kms.example:8000',
      address: '0x0000000000000000000000000000000000000001',
    })
    expect(config.chain).toBeUndefined()
  })
})

describe('a configuration that would let a third party choose the key is refused', () => {
  test.each<[string, (d: ReturnType<typeof fullDocument>) => void, string]>([
    ['no pin and no log', (d) => delete d.operators.epoch_log, 'operators.epoch_log'],
    [
      'an unencrypted provider whose name only looks like loopback',
      (d) => (d.chain.rpc_urls = ['http://127.0.0.1.evil.example']),
      'chain.rpc_urls',
    ],
    [
      'a method that helpers do not have',
      (d) => (d.attestation.method = 'gcp'),
      'attestation.method',
    ],
    [
      'report data of version 1 for a vTPM',
      (d) => Object.assign(d.attestation, { method: 'az-tdx-vtpm', report_data: 'v1' }),
      'attestation.report_data',
    ],
    [
      'a socket without a path',
      (d) => (d.attestation.aa_url = 'unix://agent.sock'),
      'attestation.aa_url',
    ],
    [
      'a socket whose name is too long',
      (d) => (d.attestation.aa_url = `unix:///${'a'.repeat(107)}`),
      'attestation.aa_url',
    ],
    [
      'an agent beside the kernel',
      (d) => (d.attestation.source = 'configfs-tsm'),
      'attestation.aa_url',
    ],
    [
      'an attestation agent elsewhere',
      (d) => (d.attestation.aa_url = 'http://agent.invalid'),
      'attestation.aa_url',
    ],
    ['another scheme', (d) => (d.chain.rpc_urls = ['file:///etc/passwd']), 'chain.rpc_urls.0'],
    ['a quorum of more than there are', (d) => (d.chain.quorum = 2), 'chain.quorum'],
    [
      'a quorum that two halves could both have',
      (d) => {
        d.chain.rpc_urls = ['https://a.example', 'https://b.example']
      },
      'chain.quorum',
    ],
    [
      'one provider counted twice',
      (d) => {
        d.chain.rpc_urls = ['https://a.example', 'https://a.example']
        d.chain.quorum = 2
      },
      'chain.rpc_urls',
    ],
    [
      'a CA pin that is no fingerprint',
      (d) => (d.chain.rpc_urls = ['https://a.example#ca=ab']),
      'chain.rpc_urls',
    ],
    ['an unknown key', (d) => (d.operators.kms_override = 'x'), 'operators'],
    ['an unknown table', (d) => (d.top.debug = true), 'eigenx.toml'],
    ['another version of the file', (d) => (d.top.version = 2), 'version'],
    ['an app id that is no address', (d) => (d.top.app_id = 'my-app'), 'app_id'],
    ['no app id', (d) => delete d.top.app_id, 'app_id'],
    ['two app ids', (d) => (d.top.stack_id = APP), 'stack_id'],
    ['two AVS addresses', (d) => (d.top.avs_address = d.operators.avs_address), 'avs_address'],
    ['no chain', (d) => (d.chain = {}), 'chain.rpc_urls'],
    [
      'no allocation manager',
      (d) => delete d.operators.allocation_manager,
      'operators.allocation_manager',
    ],
    ['a short pin', (d) => (d.operators.master_public_key = 'ab'), 'operators.master_public_key'],
  ])('%s', (_, change, path) => {
    expect(pathOfRefusal(changed(change))).toBe(path)
  })

  test.each([undefined, MPK])(
    'a single or plain http remote provider is refused outside tests (pin %s)',
    (pin) => {
      const answer = (rpcUrls: readonly string[], test: boolean) =>
        pathOfRefusal(
          changed((d) => {
            Object.assign(d.chain, { rpc_urls: rpcUrls, quorum: rpcUrls.length })
            if (pin !== undefined) d.operators.master_public_key = pin
            if (test) d.top.test = true
          }),
        )
      for (const [urls, read] of [
        [['https://a.example'], 'chain.rpc_urls'],
        [['http://a.example'], 'chain.rpc_urls'],
        [['http://a.example', 'https://b.example'], 'chain.rpc_urls'],
        [['http://127.0.0.1.evil.example', 'https://b.example'], 'chain.rpc_urls'],
        [['https://a.example', 'https://b.example'], 'accepted'],
        [['http://127.0.0.1:8545'], 'accepted'],
      ] as const) {
        expect(answer(urls, false)).toBe(read)
        expect(answer(urls, true)).toBe('accepted')
      }
    },
  )

  test('a remote kms_url with plain http is refused outside tests', () => {
    const document = { app_id: APP, avs_address: APP, master_public_key: MPK }
    const at = (kms_url: string, more = {}) =>
      pathOfRefusal(lines({ ...document, kms_url, ...more }))
    expect(at('http://kms.example')).toBe('kms_url')
    expect(at('http://kms.example', { test: true })).toBe('accepted')
    expect(at('http://127.0.0.1:8000')).toBe('accepted')
    expect(at('http://127.0.0.1:8000', { app_controller: APP })).toBe('operators.app_controller')
  })

  test('duplicate keys and oversized files are refused', () => {
    expect(pathOfRefusal(`app_id = "${APP}"\napp_id = "${APP}"`)).toBe('eigenx.toml')
    expect(pathOfRefusal(`# ${'x'.repeat(70_000)}`)).toBe('eigenx.toml')
  })
})

testProperty([fc.string({ maxLength: 400 })])('any text is read or refused', (text) => {
  expect(pathOfRefusal(text)).not.toBe('accepted')
})

type Change = (document: ReturnType<typeof fullDocument>) => void

describe('bootstrap_urls', () => {
  const bootstrapped = (change: Change = () => {}): string =>
    changed((d) => {
      d.chain = { chain_id: 1 }
      d.operators = {
        avs_address: APP,
        master_public_key: MPK,
        bootstrap_urls: ['https://a.example/'],
      }
      change(d)
    })

  test('bootstrap_urls replace RPC providers and contract addresses', () => {
    expect(parseEigenxToml(bootstrapped())).toMatchObject({
      chain: { chainId: 1, rpcUrls: [] },
      operators: { bootstrapUrls: ['https://a.example'] },
    })
  })

  test.each<[string, Change]>([
    ['without a pin', (d) => delete d.operators.master_public_key],
    ['beside rpc_urls', (d) => (d.chain.rpc_urls = ['https://a.example', 'https://b.example'])],
    ['beside kms_url', (d) => (d.top.kms_url = 'https://a.example')],
    ['beside stack_id', (d) => (d.top = { stack_id: APP })],
    ['over plain http', (d) => (d.operators.bootstrap_urls = ['http://a.example'])],
    ['with credentials', (d) => (d.operators.bootstrap_urls = ['https://u:p@a.example'])],
    ['when empty', (d) => (d.operators.bootstrap_urls = [])],
    ['beyond 16', (d) => (d.operators.bootstrap_urls = Array(17).fill('https://a.example'))],
  ])('bootstrap_urls are refused %s', (_, change) => {
    expect(pathOfRefusal(bootstrapped(change))).toMatch(/^operators\.bootstrap_urls/)
  })
})

test.each(['localhost', 'LOCALHOST', '%6cocalhost'])('the name %s is never resolved', (host) => {
  const text = changed((d) => {
    d.attestation.aa_url = `http://${host}:8006`
    d.chain.rpc_urls = [`http://${host}:8545`]
  })
  expect(parseEigenxToml(text)).toEqual(parseEigenxToml(toml(fullDocument())))
})

test('URLs of one host are refused where that provider would choose the key or the environment', () => {
  const oneHost = (change: Change): string =>
    changed((d) => {
      d.chain.rpc_urls = ['https://a.example/1', 'https://A.example.:444/2', 'https://b.example']
      d.chain.quorum = 2
      d.operators.master_public_key = MPK
      change(d)
    })
  expect(pathOfRefusal(oneHost((d) => delete d.operators.master_public_key))).toBe('chain.rpc_urls')
  const goOperators = oneHost((d) => {
    delete d.operators.epoch_log
    d.operators.app_controller = APP
  })
  expect(pathOfRefusal(goOperators)).toBe('chain.rpc_urls')
  expect(parseEigenxToml(oneHost(() => {})).warnings).toEqual([expect.stringContaining('one host')])
})

describe('deprecated spellings', () => {
  test('deprecated spellings give the same configuration, with warnings', () => {
    const text = changed((d) => {
      d.chain = { chain_id: 31337, rpc_url: 'http://127.0.0.1:8545' }
      d.top.epoch_log = d.operators.epoch_log
      delete d.operators.epoch_log
    })
    expect(parseEigenxToml(text)).toEqual({
      ...parseEigenxToml(toml(fullDocument())),
      warnings: [expect.stringContaining('rpc_urls'), expect.stringContaining('epoch_log')],
    })
  })

  test.each(['https://a.example', 'http://a.example'])(
    'the single provider %s still parses in a stored release, and the upgrade step is named',
    (rpc_url) => {
      const text = changed((d) => (d.chain = { chain_id: 1, rpc_url }))
      expect(() => parseEigenxToml(text)).toThrow('operators.bootstrap_urls')
      expect(parseStoredEigenxToml(text).warnings.join()).toContain('operators.bootstrap_urls')
    },
  )
})

test.each([
  ['quorum = 1', 'quorum = ', 6],
  ['quorum = 1', '# quorum = 1\nquorum = 2', 7],
  ['chain_id', 'chainid', 4],
  ['["http', '["ftp', 5],
  ['avs_address', '# avs_address', 7],
])('the error after replacing %j with %j names line %i', (before, after, line) => {
  const text = toml(fullDocument()).replace(before, after)
  expect(() => parseEigenxToml(text)).toThrow(new RegExp(`\\(line ${line}\\b`))
})

test('aa_url cannot replace the guest’s own Attestation Agent', () => {
  const config = parseEigenxToml(toml(fullDocument()))
  expect(trustedSource(config, () => true).aaUrl).toBeUndefined()
  expect(trustedSource(config, () => false).aaUrl).toBe('http://127.0.0.1:8006')
})
