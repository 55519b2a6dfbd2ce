/** The checks of `kms doctor` about collateral without which a platform's pods are refused. @module */
import { readdir } from 'node:fs/promises'
import type { KmsConfig } from '../config/operator-toml.ts'
import type { Step } from '../membership/membership.ts'

/** A step for each need. It only warns while another enabled method can do without. */
export async function checkCollateral({ attestation }: KmsConfig): Promise<Step[]> {
  const methods = attestation.methods.filter((method) => method !== 'ecdsa')
  const needs = [
    {
      tee: 'tdx',
      what: 'DCAP collateral',
      key: 'tdx.collateral_dir',
      folder: attestation.tdx.collateralDir,
      suffix: '.json',
    },
    ...(attestation.requireCrl
      ? [
          {
            tee: 'snp',
            what: 'an AMD CRL',
            key: 'crl_dir',
            folder: attestation.crlDir,
            suffix: '.crl',
          },
        ]
      : []),
  ].filter(({ tee }) => methods.some((method) => method.includes(tee)))
  const found = await Promise.all(
    needs.map(async (need) => {
      const names = need.folder === undefined ? [] : await readdir(need.folder).catch(() => [])
      return { ...need, done: names.some((name) => name.endsWith(need.suffix)) }
    }),
  )
  const servesSome = methods.some((method) =>
    found.every(({ tee, done }) => done || !method.includes(tee)),
  )
  return found.map(({ done, what, key }) => ({
    done,
    optional: servesSome,
    text: `attestation.${key} has ${what}`,
    next: `Every pod is refused. Set attestation.${key} and run \`eigenx-tee kms collateral fetch\`: docs/how-to/keep-collateral-current.md.`,
  }))
}
