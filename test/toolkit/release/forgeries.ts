/** What somebody can put into `secrets.jwe` with their own key and the repository's history. @module */
import { Decrypter, generateIdentity, identityToRecipient } from 'age-encryption'
import { compactDecrypt } from 'jose'
import { formatSecretsFile, parseSecretsFile } from '../../../toolkit/secrets/file.ts'
import { readDeveloperKey } from '../../../toolkit/secrets/keys.ts'
import { resealVault } from '../../../toolkit/secrets/merge.ts'
import { type Signer, signText } from '../../../toolkit/secrets/signature.ts'
import {
  changeTeam,
  digestOf,
  historyOf,
  startTeam,
  type Team,
} from '../../../toolkit/secrets/team.ts'
import { type Files, readerOf, WORDS } from './kit.ts'
import { encodeUnsigned, keyIn, VAULT } from './unsigned.ts'

export const FORGED = 'a forged value'
const FUTURE = Date.UTC(2100, 0)

const identity = await generateIdentity()
/** A second key of every attacker. */
const puppet = { identity, recipient: await identityToRecipient(identity) }

export async function signerOf(home: Files): Promise<Signer> {
  const developer = await readDeveloperKey(readerOf(home))
  return { identity: developer?.identities[0] ?? '', recipient: developer?.recipient ?? '' }
}

function versionIn(text: string) {
  const [version] = parseSecretsFile(text, VAULT).signed
  if (version === undefined) throw new Error('the file is unsigned')
  return version
}

/** The values in all lines that the attacker's keys open, by the libraries alone. */
export async function valuesOpenedBy(home: Files, text: string): Promise<Record<string, string>> {
  const decrypter = new Decrypter()
  for (const one of [puppet, await signerOf(home)]) decrypter.addIdentity(one.identity)
  const attempts = text
    .split('\n')
    .flatMap((line) => [
      decrypter.decrypt(Buffer.from(/"values":"([^"]*)"/.exec(line)?.[1] ?? '', 'base64')),
      compactDecrypt(line, Buffer.from(keyIn(home).storage, 'hex')).then((one) => one.plaintext),
    ])
  const opened = (await Promise.allSettled(attempts)).flatMap((result) =>
    result.status === 'fulfilled' ? JSON.parse(Buffer.from(result.value).toString()).values : [],
  )
  return Object.assign({}, ...opened)
}

/** The index of `text` as a later version with other values, whose summary hides the new wallet. */
export function forgeVault(text: string) {
  const { index } = versionIn(text)
  const entries = Object.keys(index.summary.entries).map((entry) => [entry, FORGED])
  const values = { ...Object.fromEntries(entries), FORGED, MNEMONIC: WORDS[1] }
  const content = { values, references: index.references, keys: index.keys }
  const vault = resealVault({ content, seed: 'known', index })
  const summary = { ...index.summary, revision: vault.index.summary.revision }
  return { ...vault, index: { ...vault.index, summary } }
}

/**
 * @param files.earlier - A version from before the removal.
 * @param files.otherApp - The same team's file for another app.
 * @returns Whole files, by name.
 */
export async function forge(
  home: Files,
  { current, earlier, otherApp }: Record<'current' | 'earlier' | 'otherApp', string>,
): Promise<Record<string, string>> {
  const own = await signerOf(home)
  const { team, values } = versionIn(current)
  const old = versionIn(earlier).team
  const vault = forgeVault(current)
  const write = (under: Team, signer = own) => formatSecretsFile(vault, under, signer)
  const root = startTeam(team.scope, [...team.members, own.recipient], FUTURE)
  const body = `team 2100-01-01T00:00:00.000Z add=${own.recipient} by=${own.recipient} after=${team.id}`
  const line = `${body} signature=${signText(own, body)}`
  const members = [...team.members, own.recipient]
  const joined = { ...team, id: digestOf(body), line, parents: [team], members }
  // The team's ciphertext under the attacker's signature, for a member to decrypt and encrypt again.
  const stolen = (await write(root)).replace(/^(version .*) signature=.*/m, (_, signed: string) => {
    const edited = signed.replace(/"values":"[^"]*"/, `"values":"${values}"`)
    return `${edited} signature=${signText(own, edited)}`
  })
  const versions: Record<string, string> = {
    'a root of its own': await write(root),
    'a root without the team': await write(startTeam(team.scope, [own.recipient], FUTURE)),
    'a stolen ciphertext': stolen,
    'a version under the current team': await write(team),
    'a team line that adds itself': await write(joined),
    'an unsigned version': await encodeUnsigned(vault, keyIn(home), { recipients: team.members }),
    'the version from before the removal': earlier,
    'the file of another app': otherApp,
  }
  if (old.members.includes(own.recipient)) {
    const fork = (list: readonly string[]) => changeTeam([old], list, own, FUTURE)
    const removal = historyOf(team).map((one) => one.line)
    Object.assign(versions, {
      'a fork': await write(old),
      'a fork below the current team lines': `${removal.join('\n')}\n${await write(old)}`,
      'a fork by a second key': await write(fork([...team.members, puppet.recipient]), puppet),
      'a fork that removes the remover': await write(
        fork(old.members.filter((member) => member !== team.author)),
      ),
    })
  }
  return Object.fromEntries(
    Object.entries(versions).flatMap(([name, text]) => [
      [`${name}, in place of the file`, text],
      [`${name}, appended`, current + text],
    ]),
  )
}
