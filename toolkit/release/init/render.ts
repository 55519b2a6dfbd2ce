/** The texts of a new app's eigenx.toml and eigenx.release.toml. Pure. @module */

import { stringify as stringifyToml } from 'smol-toml'
import type { KmsConfig } from '../../../kms/config/operator-toml.ts'
import type { Table } from '../../../kms/network/file.ts'
import { formatAppLabel } from '../../app-label.ts'
import { NEWEST_STRICT } from '../../chain/confirmations.ts'
import { operatorsTable } from '../../network/open.ts'
import { formatMnemonicLine } from '../../secrets/mnemonic-line.ts'
import { formatOwnerLine } from '../env/owners.ts'

const CONFIG_HEADER = `# Goes into the pod's initdata, so it is public, and a change needs a new release.
# The app's keys depend on master_public_key and on the exact spelling of app_id.
`
const LABEL_NOTE =
  '# Keep the next line: "release publish" reads it to tell this app from your others.\n'
const STRICT = `# A risky change needs its flag, for every check up to this version of eigenx-tee.\nstrict = "${NEWEST_STRICT}"\n\n`
const DISCLOSE_NOTE = '# Whether releases put the pod’s settings on chain, for users to verify.\n'
const PINS_HEADER = '# Which pods get the app key: docs/reference/release-pins.md.\n'

type NewConfig = {
  app: string
  /** Absent for an app that exists already. */
  label: Parameters<typeof formatAppLabel>[0] | undefined
  network: KmsConfig
  masterPublicKey: string
  bootstrapUrls: readonly string[]
  method: string | undefined
  hasImage: boolean
  importsMnemonic: boolean
}

export function renderConfig(config: NewConfig): string {
  const { app, network, method, hasImage } = config
  const label = config.label ? `${LABEL_NOTE}${formatAppLabel(config.label)}\n` : ''
  const head = stringifyToml({
    version: 1,
    app_id: app,
    ...(hasImage && { allow_socket_get: false }),
  })
  const wallet = formatMnemonicLine(config.importsMnemonic)
  const tables = stringifyToml({
    chain: { chain_id: network.chain.chainId },
    operators: {
      ...operatorsTable(network),
      master_public_key: config.masterPublicKey,
      bootstrap_urls: config.bootstrapUrls,
    },
    ...(method !== undefined && { attestation: { method } }),
  })
  return `${CONFIG_HEADER}${label}${head.trimEnd()}\n${wallet}\n\n${tables.trimEnd()}\n`
}

type NewSettings = {
  account: Parameters<typeof formatOwnerLine>[0] | undefined
  disclose: boolean | undefined
  pins: Table
  prepare: object
}

export function renderSettings({ account, disclose, pins, prepare }: NewSettings): string {
  const sections = { pins, ...(Object.keys(prepare).length > 0 && { prepare }) }
  return [
    account === undefined ? '' : `${formatOwnerLine(account)}\n`,
    disclose === undefined ? '' : `${DISCLOSE_NOTE}disclose = ${disclose}\n`,
    `${STRICT}${PINS_HEADER}${stringifyToml(sections).trimEnd()}\n`,
  ].join('')
}
