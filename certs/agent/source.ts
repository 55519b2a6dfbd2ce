/**
 * Selects the evidence source that the configuration names.
 * @module
 */

import { existsSync } from 'node:fs'
import { requestDirect } from '../../sdk/http/node-http.ts'
import { type CloudTpmPlatform, usesCloudTpm } from '../../sdk/wire/platforms.ts'
import { withGcpTpm } from './gcp-tpm.ts'
import { createNitroTpm, withNitroTpm } from './nitro-tpm.ts'
import { createAaClient, type EvidenceSource } from './rest.ts'
import { AGENT_SOCKET, createTtrpcSource } from './socket.ts'
import { createTsmFolder, TSM_FOLDER } from './tsm-folder.ts'
import { createTsmSource } from './tsm-report.ts'

type SourceChoice = {
  source: 'agent' | 'configfs-tsm'
  /** The Attestation Agent's `http://` or `unix://` URL; `undefined` selects the default. */
  aaUrl: string | undefined
  /** A method with a cloud TPM adds the TPM's evidence to each report. */
  method?: string
}

type Attester = { label: string; addTo: (source: EvidenceSource) => EvidenceSource }

const ATTESTERS: Readonly<Record<CloudTpmPlatform, Attester>> = {
  'aws-snp-nitrotpm': {
    label: 'nitro-tpm-attest',
    addTo: (source) => withNitroTpm(source, createNitroTpm()),
  },
  'gcp-snp-vtpm': { label: 'the vTPM', addTo: withGcpTpm },
}

/** A guest image sets this to `configfs-tsm` if its Attestation Agent has no attester. */
export const SOURCE_VARIABLE = 'EIGENX_EVIDENCE_SOURCE'

const UNIX = 'unix://'
const REST_URL = 'http://127.0.0.1:8006'

/** @param name - `configfs-tsm`, or the URL of an agent. */
export const sourceOf = (name: string): EvidenceSource =>
  createEvidenceSource({ source: name === 'configfs-tsm' ? name : 'agent', aaUrl: name })

export function createEvidenceSource(choice: SourceChoice): EvidenceSource {
  const source = createReportSource(choice)
  return usesCloudTpm(choice.method) ? ATTESTERS[choice.method].addTo(source) : source
}

function createReportSource(choice: SourceChoice): EvidenceSource {
  if (choice.source === 'configfs-tsm') return createTsmSource(createTsmFolder())
  const url = agentUrl(choice)
  return url.startsWith(UNIX)
    ? createTtrpcSource({ socketPath: url.slice(UNIX.length) })
    : createAaClient({ exchange: requestDirect }, { url })
}

/** Names the source for `helper doctor`. */
export function describeSource(choice: SourceChoice, exists = existsSync): string {
  const source =
    choice.source === 'configfs-tsm'
      ? `the guest’s kernel, ${TSM_FOLDER}`
      : `the Attestation Agent, ${agentUrl(choice, exists)}`
  return usesCloudTpm(choice.method) ? `${source}, and ${ATTESTERS[choice.method].label}` : source
}

/**
 * A helper beside the agent finds its socket. A helper in a container of the pod can reach only the
 * REST server.
 */
function agentUrl({ aaUrl }: SourceChoice, exists = existsSync): string {
  return aaUrl ?? (exists(AGENT_SOCKET) ? `${UNIX}${AGENT_SOCKET}` : REST_URL)
}
