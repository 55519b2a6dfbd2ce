/**
 * The formats of `secrets.jwe` before 0.4.0, which are only read: a compact JWE (dir, A256GCM), with
 * a public index in its header from 0.2.0 on. A personal key opens it directly, and so proves who
 * wrote it. A shared one carries its key, encrypted with age, and anybody can make such a file.
 * @module
 */
import { compactDecrypt } from 'jose'
import * as z from 'zod'
import { KEY_RESOURCE } from '../../helper/broker/resources.ts'
import { tryJson } from '../../sdk/bytes.ts'
import { type DeveloperKey, decryptWith, isKeyPair, VaultKey } from './keys.ts'
import { Lineage, NO_LINEAGE } from './lineage.ts'
import { secretNamedBy, VerificationKey, verificationKeyOf } from './references.ts'
import { digestOf } from './team.ts'
import { isIntact, type OpenVault, Texts, VaultIndex } from './vault.ts'

const Header = z.object({
  eigenx: VaultIndex.omit({ keys: true, lineage: true, unsigned: true })
    .extend({
      version: z.literal(1),
      verificationKey: VerificationKey,
      team: z.object({ recipients: z.array(z.string()), wrappedKey: z.string() }).optional(),
    })
    .optional(),
  eigenx_lineage: Lineage.default(NO_LINEAGE),
})
const Content = z.strictObject({ values: Texts, references: Texts })

/** Nothing in it is authenticated. */
export type UnsignedVersion = {
  jwe: string
  index: VaultIndex | undefined
  shared?: { recipients: string[]; wrappedKey: string } | undefined
}

/** @returns The version, or what is wrong with the line. */
export function parseUnsigned(jwe: string): UnsignedVersion | string {
  const damaged = 'it is damaged, has a merge conflict, or is from a newer version'
  const [, encoded = ''] = /^([\w-]+)\.\.[\w-]+\.[\w-]+\.[\w-]{22}$/.exec(jwe) ?? []
  const { data } = Header.safeParse(tryJson(Buffer.from(encoded, 'base64url')))
  if (data === undefined) return damaged
  if (data.eigenx === undefined) return { jwe, index: undefined }
  const { version: _, verificationKey, team, ...rest } = data.eigenx
  const keys = { [KEY_RESOURCE]: verificationKey }
  const index = { ...rest, keys, lineage: data.eigenx_lineage, unsigned: [] }
  // Swapped references would give one variable the secret of another.
  const isConsistent = Object.entries(index.references).every(
    ([name, reference]) => secretNamedBy(reference) === name.replace('eigenx:', ''),
  )
  return isConsistent && isIntact(index) ? { jwe, index, shared: team } : damaged
}

/**
 * @returns Also a digest of its key, which stayed the same until the recipients changed.
 *   `undefined` if this key does not open it, or it was tampered with.
 */
export async function openUnsigned(
  { jwe, index, shared }: UnsignedVersion,
  developer: DeveloperKey,
): Promise<(OpenVault & { keyDigest: string }) | undefined> {
  const key = shared
    ? VaultKey.safeParse(await decryptWith(developer, shared.wrappedKey)).data
    : developer.own
  // Outsiders know the public half, by which a merge matches two lines.
  if (key === undefined || !isKeyPair(key)) return undefined
  const opened = await compactDecrypt(jwe, Buffer.from(key.storage, 'hex')).catch(() => undefined)
  const content = opened && Content.safeParse(tryJson(opened.plaintext)).data
  if (content === undefined) return undefined
  const keys = { [KEY_RESOURCE]: verificationKeyOf(key) }
  const keyDigest = digestOf(`eigenx-tee/unsigned-key/v1 ${key.storage}`)
  // Only a known author can have consented to another wallet.
  const { wallet: _, ...unasked } = index?.lineage ?? NO_LINEAGE
  const verified = { references: content.references, keys, ...(shared && { lineage: unasked }) }
  return {
    content: { ...content, keys },
    seed: digestOf(`eigenx-tee/unsigned-seed/v1 ${key.storage}`),
    index: index && { ...index, ...verified, unsigned: [keyDigest] },
    keyDigest,
  }
}
