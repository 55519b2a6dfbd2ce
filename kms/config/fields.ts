/** Field types that several sections of `operator.toml` use. @module */
import * as z from 'zod'
import { isSecureUrl } from '../../sdk/loopback.ts'

/**
 * Marks an option that SIGHUP reloads, or a section whose options it reloads unless they are
 * `FIXED`.
 */
export const LIVE = { reload: true }
export const FIXED = { reload: false }

export const address = z
  .string()
  .regex(/^0x[0-9a-fA-F]{40}$/, 'expected 0x and 40 hex digits')
  .transform((text): `0x${string}` => `0x${text.slice(2).toLowerCase()}`)
export const host = z.string().min(1).max(255)
export const path = z.string().min(1).max(4096).meta({ format: 'path' })

const url = (isValid: (text: string) => boolean, message: string) =>
  z
    .string()
    .max(2048)
    .refine((text) => isHttpUrl(text) && isValid(text), message)
    .meta({ format: 'URL' })
export const httpUrl = url(() => true, 'expected an http or https URL')
/** A URL that is safe to print, because it has no credentials. */
export const plainUrl = url(
  (text) => !hasCredentials(text),
  'expected an http or https URL without credentials',
)
/** For sources of keys and collateral: requires TLS, except on loopback. */
export const protectedUrl = url(
  (text) => !hasCredentials(text) && isSecureUrl(text),
  'expected an https URL without credentials (http on loopback only)',
)

/** Secrets are configured as file paths, so the URL must have no password. */
export const databaseUrl = z
  .string()
  .max(2048)
  .regex(
    /^postgres(ql)?:\/\/(?!([^/@:]*:[^/@]*@|.*[?&]password=))/i,
    'expected postgres://user@host/database without a password',
  )
  .meta({ format: 'URL' })

function isHttpUrl(text: string): boolean {
  if (!URL.canParse(text)) return false
  const { protocol } = new URL(text)
  return protocol === 'http:' || protocol === 'https:'
}

function hasCredentials(url: string): boolean {
  const { username, password } = new URL(url)
  return username !== '' || password !== ''
}
