import { expect, test } from 'vitest'
import { sourceRow } from '../../../toolkit/inspect/source.ts'
import { digestOf, says } from './kit.ts'
import { createSigstore, REPOSITORY } from './sigstore-kit.ts'

const { root, attest } = await createSigstore('v2')
const logging = (logged: object) => attest(digestOf(1), {}, undefined, logged)
const [good, other] = [await logging({}), await logging({})]
const [entry] = good.verificationMaterial.tlogEntries
if (entry === undefined) throw new Error('the mock made no log entry')

const check = async (bundle: object, repositories = [REPOSITORY]) => {
  const options = { repositories, sigstoreRoot: root, bundles: [bundle] }
  return (await sourceRow([`r.example/app@${digestOf(1)}`], true, options)).row
}
const withMaterial = (change: object) => ({
  ...good,
  verificationMaterial: { ...good.verificationMaterial, ...change },
})
const withEntry = (change: object) => withMaterial({ tlogEntries: [{ ...entry, ...change }] })
const withCheckpoint = (change: (envelope: string) => string) => {
  const { inclusionProof } = entry
  const envelope = change(inclusionProof.checkpoint.envelope)
  return withEntry({ inclusionProof: { ...inclusionProof, checkpoint: { envelope } } })
}

test('a bundle of Rekor v2 verifies, also with the signature of an unknown witness', async () => {
  expect(await check(good)).toMatchObject({ result: 'passed' })
  const witnessed = withCheckpoint((text) => `${text}— witness.example/w1 AAAAAAAAAAAA\n`)
  expect(await check(witnessed)).toMatchObject({ result: 'passed' })
})

const { tlogEntries, certificate } = other.verificationMaterial
const { signatures } = other.dsseEnvelope
test.each([
  ['another digest in its entry', await logging({ digest: 'AAAA' }), 'another envelope'],
  ['another certificate in its entry', await logging(certificate), 'another certificate'],
  ['another signature in its entry', await logging({ content: 'AAAA' }), 'signature mismatch'],
  ['the entry of another signer', withMaterial({ tlogEntries }), 'another certificate'],
  [
    'the inclusion proof of another entry',
    withEntry({ inclusionProof: tlogEntries[0]?.inclusionProof }),
    'root hash',
  ],
  ['a changed checkpoint', withCheckpoint((text) => `x${text}`), 'checkpoint signature'],
  [
    'a checkpoint whose signer is not named as a host',
    withCheckpoint((text) => text.replace(/— \S+/, '— (rekor)')),
    'no signatures',
  ],
  ['no timestamp', withMaterial({ timestampVerificationData: undefined }), 'timestamps'],
  ['another signature', { ...good, dsseEnvelope: { ...good.dsseEnvelope, signatures } }, 'invalid'],
])('a bundle of Rekor v2 with %s fails', async (_, bundle, reason) => {
  expect(await check(bundle)).toMatchObject(says('failed', reason))
})

test.each([
  ['hashedrekord 0.0.3', withEntry({ kindVersion: { kind: 'hashedrekord', version: '0.0.3' } })],
  ['SHA2_384', await logging({ algorithm: 'SHA2_384' })],
  ['more than 8', withMaterial({ tlogEntries: Array(9).fill(entry) })],
])(
  'a format that cannot be verified is unknown, and not called invalid: %s',
  async (name, bundle) => {
    const row = await check(bundle)
    expect(row).toMatchObject({ ...says('unknown', name), required: true })
    expect(row.reason).toContain('cannot verify')
    expect(row.reason).not.toContain('invalid')
  },
)

test('a log that is newer than the trust root is named as the cause', async () => {
  const bundle = withEntry({ logId: { keyId: 'AAAA' } })
  expect(await check(bundle, [])).toMatchObject(says('unknown', /log .+ not in the trust root/))
  expect(await check(bundle)).toMatchObject({ result: 'failed' })
})
