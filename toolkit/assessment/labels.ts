/**
 * The text of a review is a stored format: users keep its hash in their alert jobs. So never reword a
 * label, a phrase below, or the form of a line's value. `test/fixtures/reviews` has the known answers.
 * Text that only explains a line belongs in `inspect/review-text.ts`, outside the hash.
 * @module
 */

export const LABELS = [
  ...(['container', 'pod', 'image', 'command', 'directory'] as const),
  ...(['user', 'capability', 'restrictions'] as const),
  ...(['variable', 'variable removed', 'set to the commit', 'sealed', 'secrets'] as const),
  ...(['public value', 'public value set to the commit'] as const),
  ...(['host sets', 'host fills in', 'host may run'] as const),
  ...(['file of the host', 'files of the host', 'names a file of the host'] as const),
  ...(['empty volume', 'persistent volume', 'volume over code', 'one volume at'] as const),
  ...(['pinned mount', 'pinned file', 'undisclosed file', 'sealed file', 'content'] as const),
  ...(['variable with secrets', 'file with secrets', 'known file'] as const),
  ...(['wallet', 'wallet in variable', 'wallet in file'] as const),
  ...(['wallet replaced in', 'wallet not yet in', 'RPC provider', 'EpochLog'] as const),
  ...(['rule set', 'sysctl', 'logs', 'container guard'] as const),
  ...(['eigenx.toml', 'aa.toml', 'cdh.toml'] as const),
] as const
export type Label = (typeof LABELS)[number]

/** A line that a hash covers. */
export type Line = readonly [label: Label, value: string]

export const PHRASES = {
  wholePod: 'all containers',
  sourceUnknown: 'source unknown; can obtain the app key',
  secrets: 'encrypted to the app; the owner chooses them, and they override public values',
  readableLogs: 'the host can read them',
  noGuard: 'not required, so the host may be able to leave variables sealed',
  importedMnemonic:
    'The wallet and TLS key come from a mnemonic that its author knows. Is that acceptable?',
  possibleMnemonic:
    'The secrets may hold a mnemonic that its author knows, for the wallet and TLS key. Is that acceptable?',
  noMasterKey: 'No master public key is pinned, so these sources choose it. Do you trust them?',
} as const
