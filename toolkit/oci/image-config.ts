/** An image's configuration (OCI image specification 1.1, config.md), as tools print it. @module */

import * as z from 'zod'
import { quote } from '../../policy/findings.ts'
import type { ImageConfig } from '../../policy/prepare/container.ts'
import { asRecord } from '../../policy/prepare/resources.ts'
import { configInvalid } from '../../sdk/errors.ts'
import { describeMismatch } from '../../sdk/node/documents.ts'

const list = z.array(z.string()).nullish()
const text = z.string().nullish()
const Settings = z.looseObject({
  Entrypoint: list,
  Cmd: list,
  Env: list,
  WorkingDir: text,
  User: text,
  StopSignal: text,
  Volumes: z.record(z.string(), z.unknown()).nullish(),
})
const Document = z.looseObject({
  architecture: text,
  Architecture: text,
  os: text,
  Os: text,
  config: Settings.nullish(),
  Config: Settings.nullish(),
})

/** Every member that OCI or Docker give the `config` object. */
const SETTINGS: ReadonlySet<string> = new Set([
  ...Object.keys(Settings.shape),
  'ExposedPorts',
  'Labels',
  'StopTimeout',
  'ArgsEscaped',
  'Healthcheck',
  'Shell',
  'OnBuild',
  'Image',
  'Hostname',
  'Domainname',
  'MacAddress',
  'NetworkDisabled',
  'Tty',
  'AttachStdin',
  'AttachStdout',
  'AttachStderr',
  'OpenStdin',
  'StdinOnce',
  'Memory',
  'MemorySwap',
  'CpuShares',
])

/**
 * Reads an OCI configuration, its `config` object alone, or the output of `docker image inspect`.
 * Any other JSON is refused: it would pass for an image without entrypoint and user.
 * @throws EigenxError CONFIG_INVALID
 */
export function parseImageConfig(json: unknown, source: string): ImageConfig {
  const document: unknown = Array.isArray(json) && json.length === 1 ? json[0] : json
  const { data, error } = Document.safeParse(document)
  const settings = data && findSettings(data)
  if (data === undefined || settings === undefined)
    throw configInvalid(
      source,
      `${source}: not the JSON of an image configuration: ${error ? describeMismatch(error, document) : describeOther(data)}`,
      {
        hint: 'Use the output of `skopeo inspect --config`, `crane config` or `docker image inspect`.',
      },
    )
  const platform = `${data.os || data.Os || 'linux'}/${data.architecture || data.Architecture || 'amd64'}`
  if (platform !== 'linux/amd64')
    throw configInvalid(source, `${source}: the image is for ${platform.slice(0, 40)}`, {
      hint: 'SEV-SNP and TDX guests need another architecture: build with --platform linux/amd64.',
    })
  const exposedPorts = listExposed(settings.ExposedPorts)
  return {
    entrypoint: settings.Entrypoint ?? [],
    cmd: settings.Cmd ?? [],
    env: settings.Env ?? [],
    workingDir: settings.WorkingDir ?? '',
    user: settings.User ?? '',
    ...(settings.StopSignal && { stopSignal: settings.StopSignal }),
    ...(exposedPorts.length > 0 && { exposedPorts }),
    volumes: Object.keys(settings.Volumes ?? {}),
  }
}

/** No runtime acts on these keys, so a malformed one is skipped. The default protocol is TCP. */
function listExposed(ports: unknown): string[] {
  const named = Object.keys(asRecord(ports)).map((key) =>
    key.includes('/') ? key.toLowerCase() : `${key}/tcp`,
  )
  return [...new Set(named)].filter((port) => /^\d{1,5}(?:-\d{1,5})?\/(?:tcp|udp|sctp)$/.test(port))
}

/** Why `findSettings` found none. */
function describeOther(document: z.infer<typeof Document>): string {
  if ('HostConfig' in document) return 'it describes a container'
  if ('layers' in document || 'manifests' in document) return 'it is a manifest or an index'
  const { error } = Settings.safeParse(document)
  if (error) return describeMismatch(error, document)
  const unknown = Object.keys(document).find((name) => !SETTINGS.has(name))
  return `it has the member ${quote(unknown ?? '')}, and no settings under "config"`
}

function findSettings(document: z.infer<typeof Document>): z.infer<typeof Settings> | undefined {
  const nested = document.config ?? document.Config
  // A manifest's `config` is a descriptor, and a container's has its own command and variables.
  if (nested) return 'digest' in nested || 'HostConfig' in document ? undefined : nested
  if ('rootfs' in document || 'config' in document) return {}
  const isBare = Object.keys(document).every((name) => SETTINGS.has(name))
  return isBare ? Settings.safeParse(document).data : undefined
}
