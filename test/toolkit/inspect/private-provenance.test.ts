import { expect, test } from 'vitest'
import { createBundleVerifier } from '../../../toolkit/inspect/sigstore.ts'
import { digestOf } from './kit.ts'
import { createSigstore, REPOSITORY } from './sigstore-kit.ts'

const [open, closed] = [await createSigstore(), await createSigstore('private')]
const [publicBundle, privateBundle] = [
  await open.attest(digestOf(1)),
  await closed.attest(digestOf(1)),
]

test('a bundle verifies under any listed trust root, and a root without logs needs only a timestamp', () => {
  for (const roots of [
    [open.root, closed.root],
    [closed.root, open.root],
  ])
    for (const bundle of [publicBundle, privateBundle])
      expect(createBundleVerifier(roots)(bundle)).toMatchObject({ repository: REPOSITORY })
})

const without = (bundle: typeof publicBundle, change: object) => ({
  ...bundle,
  verificationMaterial: { ...bundle.verificationMaterial, ...change },
})

test.each([
  ['another instance’s root', open.root, privateBundle],
  ['a root with a transparency log', { ...closed.root, tlogs: open.root.tlogs }, privateBundle],
  ['a root with a CT log', { ...closed.root, ctlogs: open.root.ctlogs }, privateBundle],
  ['no timestamp', closed.root, without(privateBundle, { timestampVerificationData: undefined })],
  [
    'no log entry beside a root without logs',
    [closed.root, open.root],
    without(publicBundle, { tlogEntries: [] }),
  ],
])('a bundle is invalid with %s', (_, roots, bundle) => {
  expect(createBundleVerifier(roots)(bundle)).toMatchObject({
    kind: 'failed',
    reason: expect.stringContaining('is invalid'),
  })
})

test.each([[[]], [[open.root, {}]]])(
  'refuses a list that is empty or has no root in it',
  (roots) => {
    expect(() => createBundleVerifier(roots)).toThrow('--sigstore-root')
  },
)
