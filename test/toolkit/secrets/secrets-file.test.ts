/** Each check of a secrets file, with a line that fails only that one. */
import { bech32 } from '@scure/base'
import { identityToRecipient } from 'age-encryption'
import { describe, expect, it } from 'vitest'
import { formatSecretsFile, openSigned, parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { type DeveloperKey, referenceKeyOf } from '../../../toolkit/secrets/keys.ts'
import { type Signer, signText } from '../../../toolkit/secrets/signature.ts'
import {
  changeTeam,
  digestOf,
  parseTeamLine,
  scopeOf,
  startTeam,
  type Team,
} from '../../../toolkit/secrets/team.ts'
import {
  findUntrusted,
  knowsUnsigned,
  learnTeam,
  mergeTeams,
} from '../../../toolkit/secrets/trust.ts'
import { openUnsigned } from '../../../toolkit/secrets/unsigned.ts'
import { checkout } from '../release/kit.ts'
import { encodeUnsigned, keyIn, vaultIn } from '../release/unsigned.ts'

async function signerOf(byte: number): Promise<Signer> {
  const secret = new Uint8Array(32).fill(byte)
  const identity = bech32.encodeFromBytes('AGE-SECRET-KEY-', secret).toUpperCase()
  return { identity, recipient: await identityToRecipient(identity) }
}
const [owner, mate, outsider] = [await signerOf(1), await signerOf(2), await signerOf(3)]
const [OWNER, MATE, OUTSIDER] = [owner.recipient, mate.recipient, outsider.recipient]

const app = checkout()
await app.run('secrets set A --app-only', '1')
const vault = await vaultIn(app.files)
const scope = scopeOf(vault.index.target)

const root = startTeam(scope, [OWNER, MATE], 10)
const removal = changeTeam([root], [OWNER], owner, 20)
const invitation = changeTeam([root], [OWNER, MATE, OUTSIDER], mate, 30)
const foreign = startTeam(
  scope.replace(/.$/, (last) => (last === '0' ? '1' : '0')),
  [OWNER],
  10,
)
const signed = (signer: Signer, body: string) => `${body} signature=${signText(signer, body)}`

describe('a team line', () => {
  const known = new Map([root, removal, invitation, foreign].map((team) => [team.id, team]))
  const TIME = '2026-01-01T00:00:00.000Z'
  const lineBy = (author: string, after: string[], signer = owner, time = TIME) =>
    signed(signer, `team ${time} add=${OUTSIDER} by=${author} after=${after.join()}`)
  const honest = lineBy(OWNER, [root.id])
  const crowd = Array.from({ length: 65 }, (_, i) => ` add=age1${String(i).padStart(58, '0')}`)

  it.each([
    ['is signed by another key', lineBy(OWNER, [root.id], outsider), 'signature is invalid'],
    ['has no signature', honest.replace(/ signature.*/, ''), 'signature is invalid'],
    ['was edited', honest.replace(OUTSIDER, MATE), 'signature is invalid'],
    ['is a root that looks signed', signed(owner, root.line), 'signature is invalid'],
    ['is by that outsider', lineBy(OUTSIDER, [root.id], outsider), 'was not a recipient'],
    ['is by a removed member', lineBy(MATE, [removal.id], mate), 'was not a recipient'],
    [
      'joins a branch that removed its author',
      lineBy(MATE, [invitation.id, removal.id], mate),
      'was not a recipient',
    ],
    ['follows no known line', lineBy(OUTSIDER, [digestOf('')], outsider), 'is missing'],
    ['follows the team of another app', lineBy(OWNER, [root.id, foreign.id]), 'two apps'],
    ['has unsigned text after it', `${honest} add=${MATE}`, 'malformed'],
    ['has unsigned text before it', `team ${honest}`, 'malformed'],
    [
      'misstates its time',
      lineBy(OWNER, [root.id], owner, TIME.replace('01-01', '02-30')),
      'malformed',
    ],
    ['lists 65 recipients', `team ${TIME}${crowd.join('')} app=${scope}`, 'at most 64'],
  ])('a team line is refused if it %s', (_, line, cause) => {
    expect(parseTeamLine(line, known)).toEqual(expect.stringContaining(cause))
  })

  it('a team line is dated after its parents, so that a slow clock cannot hide a removal', () => {
    expect(changeTeam([root, invitation], [OWNER], owner, 0).time).toBe(31)
  })
})

describe('a version', async () => {
  const text = await formatSecretsFile(vault, removal, owner)
  const [, version = '', body = ''] = /^((version .*) signature=\S+)$/m.exec(text) ?? []
  const resigned = (from: string, to: string, signer = owner) =>
    text.replace(version, () => signed(signer, body.replace(from, to)))
  const { ciphertext, target } = vault.index

  it.each([
    ['is signed by another key', resigned('', '', mate), 'signature is invalid'],
    ['is by a removed member', resigned(OWNER, MATE, mate), 'its author is not a recipient'],
    ['has unsigned text after it', text.replace(version, '$& x'), 'malformed'],
    ['lacks the line of a removal', text.replace(removal.line, ''), 'is missing or was edited'],
    ['ignores a removal', resigned(removal.id, root.id), 'no version follows'],
    [
      'hides a removal between conflict markers',
      resigned(removal.id, root.id).replace(
        removal.line,
        '<<<<<<< a\n||||||| b\n$&\n=======\n>>>>>>> c',
      ),
      'no version follows',
    ],
    ['is sealed to another app', resigned(target.appId, `0x${'00'.repeat(20)}`), 'another app'],
    ['has another ciphertext than its summary', resigned(ciphertext, 'AAAA'), 'damaged'],
    ['shows reviewers another secret', text.replace('secret A', 'secret B'), 'no version has'],
    ['hides a secret from reviewers', text.replace(/^secret A.*/m, ''), 'is not listed'],
  ])('a version is refused if it %s', (_, changed, cause) => {
    expect(() => parseSecretsFile(changed, 'file')).toThrow(cause)
  })

  it('a version decrypts only for its team, and not under another author', async () => {
    const [own] = parseSecretsFile(text, 'file').signed
    const open = (change: object, { identity } = owner) =>
      openSigned({ ...Object(own), ...change }, {
        identities: [identity],
      } as unknown as DeveloperKey)
    expect((await open({}))?.content.values).toEqual({ A: '1' })
    for (const other of [open({}, mate), open({ author: MATE }), open({ team: root })])
      expect(await other).toBeUndefined()
  })
})

describe('a machine that knows the team', () => {
  const before = learnTeam(root, ['a', 'b'])
  const after = learnTeam(removal, [], before)
  const restart = (members: string[], time: number): Team => startTeam(scope, members, time)

  it('trusts no addition by an outsider or a removed member', () => {
    const planted = changeTeam([restart([OUTSIDER], 0)], [OUTSIDER, OWNER, MATE], outsider, 40)
    expect(findUntrusted(before, invitation)).toEqual([])
    expect(findUntrusted(after, invitation).sort()).toEqual([MATE, OUTSIDER].sort())
    expect(findUntrusted(after, planted)).toEqual([OUTSIDER, MATE])
    expect(mergeTeams([removal, invitation, root]).members).toEqual([OWNER])
  })

  it('lets no addition from before a removal bring that member back', () => {
    const addedAt = (time: number) => changeTeam([restart([OWNER], 0)], [OWNER, MATE], owner, time)
    expect([20, 21].map((time) => findUntrusted(after, addedAt(time)))).toEqual([[MATE], []])
    const again = learnTeam(changeTeam([addedAt(21)], [OWNER], owner, 50), [], after)
    expect(findUntrusted(learnTeam(removal, [], again), addedAt(21))).toEqual([MATE])
  })

  it('a new file that omits a member counts as that member’s removal', () => {
    const fresh = learnTeam(restart([OWNER], 40), [], before)
    expect(findUntrusted(fresh, root)).toEqual([MATE])
    expect(fresh).toMatchObject({ former: { [digestOf(MATE)]: 40 }, unsigned: [] })
  })

  it('an unsigned file is recognized only with exactly its known keys and original members', () => {
    const keys = [['a', 'b'], ['a'], ['a', 'b', 'c']]
    expect(keys.map((one) => knowsUnsigned(after, root, one))).toEqual([true, false, false])
    expect(knowsUnsigned(after, restart([OWNER], 10), ['a', 'b'])).toBe(false)
    const joined = changeTeam([root, restart([OWNER], 10)], [OWNER], owner, 0)
    expect(knowsUnsigned(after, joined, ['a', 'b'])).toBe(false)
  })
})

it('nobody can compute another person’s reference key, or the seed of an unsigned file', async () => {
  const keys = [owner, mate].map((signer) => referenceKeyOf(Object({}), signer).signing.d)
  const seeds = []
  for (const storage of ['11', '22']) {
    const own = { ...keyIn(app.files), storage: storage.repeat(32) }
    const version = { jwe: (await encodeUnsigned(vault, own)).trim(), index: undefined }
    const { seed, keyDigest } = Object(await openUnsigned(version, Object({ own })))
    seeds.push(seed, keyDigest)
  }
  expect(new Set([...keys, ...seeds]).size).toBe(6)
})
