/** The code samples that need no other server. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { findFreePorts } from '../../toolkit/sim/operators.ts'
import { createTestHelper, type TestHelper } from '../../toolkit/sim/testing.ts'
import { DOCUMENTS } from '../kit/documents.ts'
import { openReader, type Reader, readPage, type SampleRun, samplesIn } from './kit.ts'

const TIMEOUT_MS = 900_000
const APP_ID = `0x${'ab'.repeat(20)}`
const MNEMONIC = expect.stringMatching(/^([a-z]+ ){23}[a-z]+$/)
const ADDRESS = expect.stringMatching(/^0x\w{40}$/)
const CLIENT = "import { createClient } from 'eigenx-tee-sdk'\nconst eigenx = createClient()\n"
const [port] = await findFreePorts(1)

const PAGES: Readonly<Record<string, SampleRun & { expected: unknown }>> = {
  'README.md': { result: 'mnemonic', expected: MNEMONIC },
  'docs/how-to/incident-response.md': {
    result: '[old.address, current.address]',
    expected: [ADDRESS, ADDRESS],
  },
  'docs/how-to/key-proofs-and-attestation.md': {
    // The project's own copy of the tool, which has the Ethereum node.
    via: ['npx eigenx-tee sim --operators 2 --'],
    given: `${CLIENT}const nonce = 'a nonce'\nconst { appId, masterPublicKey } = (await eigenx.info()).origin`,
    order: [0, 1, 2, 4, 3],
    replace: [
      ["appId: '0x…', masterPublicKey: '…192 hex digits…'", 'appId, masterPublicKey'],
      ['masterPublicKey, attestation }', 'masterPublicKey, attestation, trust }'],
    ],
    result: '[isTheApps, said.price]',
    expected: [true, '41.50'],
  },
  'docs/how-to/local-development.md': {
    result: '[mnemonic, typeof attestation]',
    expected: [MNEMONIC, 'object'],
  },
  'docs/how-to/mtls-between-apps.md': {
    given: `import { text } from 'node:stream/consumers'
      const TRADER = '${APP_ID}'\nconst PRICES = TRADER\nconst LEDGER = '0x${'cd'.repeat(20)}'
      let report\nconst received = new Promise((resolve) => { report = resolve })
      const receive = (response) => report(text(response))`,
    replace: [
      ['listen(8443)', `listen(${port}, '127.0.0.1')`],
      ['prices.internal:8443', `127.0.0.1:${port}`],
      ['response.pipe(process.stdout)', 'receive(response)'],
    ],
    result: 'await received',
    expected: `hello, ${APP_ID}`,
  },
  'docs/how-to/seal-secrets.md': { result: 'typeof stop', expected: 'function' },
  'docs/how-to/troubleshooting-a-pod.md': {
    result: '[findings.length > 0, mnemonic]',
    expected: [true, MNEMONIC],
  },
  'docs/how-to/make-an-app-verifiable.md': {
    result: "await (await serve(new Request('https://app.example.com/'))).text()",
    expected: 'hello',
  },
  'docs/reference/helper-http-api.md': {
    given: `${CLIENT}import { execFileSync } from 'node:child_process'
      import { writeFileSync } from 'node:fs'
      const own = await eigenx.getKey('tls/app.example.com', { algorithm: 'rsa-3072' })
      writeFileSync('key.der', own.privateKey)
      const leafPem = String(execFileSync('openssl', 'req -x509 -key key.der -keyform der -subj /CN=app'.split(' ')))
      const intermediatePem = leafPem\nconst password = 'example'`,
    result: '[key.asymmetricKeyType, file.length > 2000]',
    expected: ['rsa', true],
  },
}

/** By servers.long.test.ts, and by the tutorial's test in package.long.test.ts. */
const RUN_ELSEWHERE = [
  'docs/how-to/https-with-the-sdk.md',
  'docs/how-to/store-data.md',
  'docs/tutorial.md',
]
/** Signatures, and the examples of doc comments. */
const GENERATED = 'docs/reference/sdk.md'

let reader: Reader
let helper: TestHelper
beforeAll(async () => {
  helper = await createTestHelper({ appId: APP_ID, secrets: { DB_PASSWORD: 'example' } })
  reader = await openReader()
}, TIMEOUT_MS)
afterAll(() => Promise.all([helper?.stop(), reader?.close()]), TIMEOUT_MS)

const follow = (markdown: string, plan: SampleRun) =>
  reader.follow(markdown, { env: { EIGENX_SIMULATOR_ENDPOINT: helper.endpoint }, ...plan })

test('every page with a code sample has a run', () => {
  const pages = DOCUMENTS.filter(
    (page) => page !== GENERATED && samplesIn(readPage(page)).length > 0,
  )
  expect(pages.sort()).toEqual([...Object.keys(PAGES), ...RUN_ELSEWHERE].sort())
})

test.each(Object.entries(PAGES))(
  'the samples of %s run after the installation that it describes',
  async (page, { expected, ...plan }) => {
    expect(await follow(readPage(page), plan)).toEqual(expected)
  },
  TIMEOUT_MS,
)

test('control: a sample fails if its page does not install what it imports', async () => {
  const page =
    '`npm install "$(eigenx-tee sdk vendor)"`\n```ts\nimport \'eigenx-tee-sdk/viem\'\n```'
  await expect(follow(page, { result: '1' })).rejects.toThrow("Cannot find package 'viem'")
})
