/**
 * Evidence on AWS: the SNP report, and a NitroTPM document for it from AWS's `nitro-tpm-attest`.
 *
 * A document over an attacker's report would lend the attacker this image's identity. So documents
 * are available only through `collect`, which fetches the report itself.
 * @module
 */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { equalBytes } from '../../sdk/bytes.ts'
import { EigenxError, isEigenxError } from '../../sdk/errors.ts'
import { awsUserData } from '../aws/binding.ts'
import { DOCUMENT_LIMIT, parseNitroDocument } from '../aws/document.ts'
import { AWS_METHOD } from '../platforms.ts'
import { protocolError } from './evidence.ts'
import type { EvidenceSource } from './rest.ts'

export const NITRO_TPM_ATTEST = '/usr/local/bin/nitro-tpm-attest'
/** For the simulator. Initdata comes from the host, so it cannot name the program. */
export const NITRO_TPM_VARIABLE = 'EIGENX_NITRO_TPM_ATTEST'
const SOURCE = 'nitro-tpm-attest'
const TIMEOUT_MS = 10_000

/** @throws EigenxError AGENT_UNREACHABLE, AGENT_PROTOCOL, TIMEOUT */
export type NitroTpm = (userData: Uint8Array) => Promise<Uint8Array>

export type NitroTpmOptions = { program?: string; device?: string; timeoutMs?: number }

export function withNitroTpm(source: EvidenceSource, attest: NitroTpm): EvidenceSource {
  return {
    ...source,
    collect: async (reportData, carrier) => {
      const evidence = await source.collect(reportData, carrier)
      if (evidence.tee !== 'snp')
        throw protocolError(`${AWS_METHOD} needs an SEV-SNP report`, {
          hint: 'Run the pod on an EC2 instance with SEV-SNP, or change attestation.method in eigenx.toml.',
        })
      const userData = awsUserData(evidence.report)
      const nitroTpm = await attest(userData)
      checkDocument(nitroTpm, userData)
      return { ...evidence, tee: AWS_METHOD, nitroTpm }
    },
  }
}

function checkDocument(bytes: Uint8Array, expected: Uint8Array): void {
  try {
    const { pcrs, userData = new Uint8Array() } = parseNitroDocument(bytes)
    if (pcrs === undefined) throw broken('its document is not from a NitroTPM')
    if (!equalBytes(userData, expected)) throw broken('its document has other user_data')
  } catch (cause) {
    if (!isEigenxError(cause) || isEigenxError(cause, 'AGENT_PROTOCOL')) throw cause
    throw broken(cause.shortMessage, { cause })
  }
}

/** Shared by all sources of this process: only one program at a time can open /dev/tpm0. */
let last: Promise<unknown> = Promise.resolve()

export function createNitroTpm(options: NitroTpmOptions = {}): NitroTpm {
  const {
    // biome-ignore lint/style/noProcessEnv: the helper's environment is part of the measured image
    program = process.env[NITRO_TPM_VARIABLE] || NITRO_TPM_ATTEST,
    device = '/dev/tpm0',
    timeoutMs = TIMEOUT_MS,
  } = options
  return (userData) => {
    const document = last.then(() =>
      withFile(userData, (file) => run(file, { program, device, timeoutMs })),
    )
    last = document.catch(() => undefined)
    return document
  }
}

/** The program takes only a path, and Node's pipes are sockets, which /dev/stdin cannot open. */
async function withFile<T>(content: Uint8Array, use: (file: string) => Promise<T>): Promise<T> {
  const unwritable = (cause: unknown): never => {
    throw broken(`its input cannot be written to ${tmpdir()}`, { cause })
  }
  const folder = await mkdtemp(join(tmpdir(), 'eigenx-nitrotpm-')).catch(unwritable)
  try {
    const file = join(folder, 'user-data')
    await writeFile(file, content, { mode: 0o600 }).catch(unwritable)
    return await use(file)
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

function run(file: string, options: Required<NitroTpmOptions>): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const settings = {
      encoding: 'buffer',
      env: {},
      timeout: options.timeoutMs,
      killSignal: 'SIGKILL',
      maxBuffer: DOCUMENT_LIMIT,
    } as const
    execFile(options.program, ['--user-data', file], settings, (error, stdout, stderr) => {
      if (error === null) resolve(new Uint8Array(stdout))
      else reject(explain(error, stderr.toString(), options))
    })
  })
}

function explain(
  { code, killed, signal }: { code?: unknown; killed?: boolean; signal?: unknown },
  stderr: string,
  { program, device, timeoutMs }: Required<NitroTpmOptions>,
): EigenxError {
  if (code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER')
    return broken(`it wrote more than ${DOCUMENT_LIMIT} bytes`)
  if (typeof code === 'string')
    return unreachable(
      `${program} cannot be started (${code})`,
      'Build the guest image with `eigenx-tee image add-helper --nitro-tpm-attest FILE`. The helper must run in the image, not in a container.',
    )
  if (killed)
    return new EigenxError('TIMEOUT', `${SOURCE} made no document within ${timeoutMs} ms`, {
      what: SOURCE,
      afterMs: timeoutMs,
    })
  // The TSS logs first; the program's own error comes last.
  const output = stderr
    .replace(/[^\x21-\x7e]+/g, ' ')
    .trim()
    .slice(-300)
  const failure = `it ended with ${signal ?? `exit code ${code}`}${output === '' ? '' : `: ${output}`}`
  if (!existsSync(device))
    return unreachable(
      `this guest has no ${device}; ${SOURCE}: ${failure}`,
      'Register the AMI with TPM support v2.0 and UEFI boot, and use an instance type that has a NitroTPM.',
    )
  return broken(failure, {
    hint: `It needs its TSS libraries, sole access to ${device}, and an empty TPM owner password.`,
  })
}

const unreachable = (message: string, hint: string): EigenxError =>
  new EigenxError('AGENT_UNREACHABLE', message, { endpoint: SOURCE }, { hint })

const broken = (reason: string, more: { hint?: string; cause?: unknown } = {}): EigenxError =>
  protocolError(reason, { ...more, source: SOURCE })
