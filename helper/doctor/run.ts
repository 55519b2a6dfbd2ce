/** `helper doctor` with the real files, agent and chain. @module */
import { readFile } from 'node:fs/promises'
import { randomBytes } from '@noble/hashes/utils.js'
import { createEvidenceSource } from '../../certs/agent/source.ts'
import { REST_SERVER_FILES } from '../../policy/read/evidence-route.ts'
import type { DoctorReport } from '../../sdk/client/types.ts'
import { requestBytes } from '../../sdk/http/node-http.ts'
import { printable } from '../../sdk/node/printable.ts'
import { type PodConfig, readPodConfig } from '../config/initdata-file.ts'
import { trustedSource } from '../identity/anchored.ts'
import { createQuorumViewer } from '../quorum/read-chain.ts'
import type { HealthResponse } from '../schemas.ts'
import { diagnose, isHealthy } from './doctor.ts'
import type { DoctorFinding } from './finding.ts'
import { describeHealth, examineHelper } from './helper.ts'

export async function runDoctor(options: {
  initdata?: readonly string[]
  json: boolean
}): Promise<{ text: string; healthy: boolean }> {
  // biome-ignore lint/style/noProcessEnv: it looks for variables that were not unsealed
  const running = await examineHelper(requestBytes, process.env)
  const pod = await diagnosePod(() => readPodConfig(options.initdata))
  const findings = [...pod, ...running]
  const healthy = isHealthy(findings)
  return {
    text: options.json
      ? JSON.stringify({ healthy, findings }, null, 2)
      : findings.flatMap(formatFinding).join('\n'),
    healthy,
  }
}

/** For the `Doctor` route of the running helper. */
export async function reportOnHelper(
  pod: PodConfig,
  health: () => HealthResponse,
): Promise<DoctorReport> {
  const findings = [...(await diagnosePod(async () => pod)), ...describeHealth(health())]
  return { healthy: isHealthy(findings), findings }
}

function diagnosePod(readPod: () => Promise<PodConfig>): Promise<readonly DoctorFinding[]> {
  return diagnose({
    readPod,
    connect: ({ config }) => ({
      evidence: createEvidenceSource(trustedSource(config)),
      viewQuorum: createQuorumViewer(config),
    }),
    readRestServer: async () => {
      const read = (path: string) => readFile(path, 'utf8').catch(() => '')
      return (await Promise.all(REST_SERVER_FILES.map(read))).join('\n')
    },
    rng: randomBytes,
    now: () => Date.now(),
  })
}

/** File names and errors may quote what the host wrote: no control characters reach a terminal. */
function formatFinding({ subject, state, text, hint }: DoctorFinding): string[] {
  const line = `${state.padEnd(4)}  ${subject.padEnd(9)}  ${printable(text)}`
  return hint === undefined ? [line] : [line, `${' '.repeat(17)}${printable(hint)}`]
}
