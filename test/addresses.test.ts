/** A regression must not make a test contact another machine, so tests name no URL that leads to one. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ROOT } from './kit/child.ts'

/** A host with a dot, or an IPv6 address. Names of one label are not in the public DNS. */
const HOST = /\b(?:https?|wss?|postgres):\/\/(?:[\w:]*@)?(\[[0-9a-f:]+\]|[\w-]+(?:\.[\w-]+)+)/gi
/** This machine, and names that do not resolve (RFC 2606). */
const HARMLESS =
  /^(?:127\.[\d.]+|0\.0\.0\.0|\[::1?\])$|\.(?:example|invalid|test|localhost|example\.com)$/i

/** Hosts that the product only compares or prints, by the folder or file that may name them. */
const IDENTIFIERS: Readonly<Record<string, RegExp>> = {
  // Issuers and audiences of tokens.
  'certs/tokens/': /\.(?:googleapis|google|intel)\.com$/,
  'kit/token-issuer.ts': /\.(?:googleapis|google)\.com$/,
  'kms/config/operator-toml.test.ts': /^sts\.googleapis\.com$/,
  'cluster/components.ts': /^kubernetes\.default\.svc$/,
  // Repositories, issuers and predicate types of provenance.
  'toolkit/inspect/':
    /^(?:(?:github|example|token\.actions\.githubusercontent)\.com|(?:slsa|spdx)\.dev)$/,
  // The layer does no I/O.
  'policy/': /./,
  // Arguments of the pure `proxyFor`.
  'sdk/http/outgoing-http.test.ts': /^(?:1[01]\.1\.2\.3|\[fd00::1\])$/,
}

test('tests name no URL outside this machine, other than identifiers', () => {
  const folder = join(ROOT, 'test')
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const outside = files
    .filter((file) => /\.(?:ts|mjs)$/.test(file))
    .flatMap((file) => {
      const allowed = Object.entries(IDENTIFIERS).find(([start]) => file.startsWith(start))?.[1]
      return [...readFileSync(join(folder, file), 'utf8').matchAll(HOST)]
        .filter(([, host = '']) => !HARMLESS.test(host) && !allowed?.test(host))
        .map(([url]) => `${file}: ${url}`)
    })
  expect(outside).toEqual([])
})
