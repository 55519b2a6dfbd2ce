/** Writes a conversion into pod.yaml, and keeps the user's edits of that file. @module */
import { dirname, join } from 'node:path'
import { parsePod } from '../../../../policy/prepare/pod.ts'
import { printableLines } from '../../../../sdk/node/printable.ts'
import type { Conversion } from '../../../compose/convert.ts'
import { type Lock, manifestOf } from '../../../compose/lock.ts'
import type { Conflict } from '../../../compose/merge.ts'
import { describeOverrides, mergeManifest, shortenPath } from '../../../compose/merge-manifest.ts'
import { type Io, rewriteInput, rewriteText, UsageError, writeOutput } from '../../../io.ts'
import { type Notice, note, tellUser, warning } from '../../../notices.ts'
import type { PrepareTable } from '../../../settings/prepare-options.ts'
import { readSettingsText, settingsPath } from '../../../settings/settings.ts'
import { setTomlValue } from '../../../toml-edit.ts'
import { DEFAULT_MANIFEST } from '../../prepare/deployment.ts'
import { listTcpPorts } from '../../prepare/https-port.ts'

const MAX_SHOWN = 200
const MAX_LISTED = 50

type Update = {
  /** The path of the app's eigenx.toml. */
  config: string
  /** The Compose file's name. */
  file: string
  lock: Lock | undefined
  /** The text of pod.yaml, if the file exists. */
  manifest: string | undefined
  conversion: Conversion
  prepare: PrepareTable
}

/** @throws UsageError for a conflict */
export async function updateManifest(io: Io, update: Update): Promise<void> {
  const { config, file, lock, manifest, conversion } = update
  const path = join(dirname(config), DEFAULT_MANIFEST)
  await allowExecProbes(io, update)
  if (manifest === undefined) return writeOutput(io, path, conversion.manifest)
  const base = lock && manifestOf(lock)
  const merged = mergeManifest({ base, ours: manifest, theirs: conversion.manifest })
  const say = (notice: Notice): void => tellUser(io, notice)
  if (merged.conflicts.length > 0) {
    const lines = merged.conflicts.slice(0, MAX_LISTED).map((one) =>
      // Without a lock file, nothing says that the local file is the one that was public.
      lock === undefined && one.path.startsWith('ConfigMap')
        ? `- ${one.path}: the mounted file has another text. If that text is private, do not copy it: restore the lock file, and list the file under "secrets"`
        : describe(one, path, file),
    )
    throw new UsageError(
      printableLines(
        [
          `${path} and ${file} ${lock ? 'have both been edited' : 'disagree'}, so nothing was changed:`,
          ...lines,
          'Write the value that you want into both files, and repeat the command.',
        ].join('\n'),
      ),
    )
  }
  if (lock === undefined && merged.kept.length > 0)
    say(note(`only ${path} has these, and they stay: ${listPaths(merged.kept)}.`))
  if (lock === undefined && merged.added.length > 0)
    say(warning(`${path} lacked these, and gets them from ${file}: ${listPaths(merged.added)}.`))
  for (const { ours, theirs } of merged.replacedImages)
    say(
      theirs === undefined
        ? warning(
            `${ours} leaves ${path} with its service. If you only renamed the service, pass that image to "deploy --image" again.`,
          )
        : note(`${file} has the new image ${theirs}, which replaces ${ours} in ${path}.`),
    )
  describeOverrides(path, merged.text, conversion.manifest).forEach(say)
  if (merged.text === manifest) return
  checkHttpsPort(update, [manifest, merged.text])
  await rewriteText(io, path, merged.text)
  // A dry run or a refused release writes nothing.
  say({ level: 'detail', text: `The conversion of ${file} has changes for ${path}.` })
}

const listPaths = (paths: readonly string[]): string => paths.map(shortenPath).join(', ')

/** Of two long values, it shows the part where they begin to differ. */
function describe({ path, ours, theirs }: Conflict, manifest: string, compose: string): string {
  const [left = '', right = ''] = [ours, theirs].map((one) => JSON.stringify(one) ?? 'nothing')
  // The user has replaced a password with a secret, so the source's text may hold a new password.
  if (left.includes('sealed.') && !right.includes('sealed.') && theirs !== undefined)
    return `- ${shortenPath(path)}: ${manifest} has ${left.slice(0, MAX_SHOWN)}, and ${compose} gives a new text without a secret`
  let same = 0
  while (same < left.length && left[same] === right[same]) same++
  const start = Math.max(left.length, right.length) > MAX_SHOWN ? Math.max(0, same - 40) : 0
  const cut = (text: string): string =>
    `${start > 0 ? '…' : ''}${text.slice(start, start + MAX_SHOWN)}${text.length > start + MAX_SHOWN ? '…' : ''}`
  return `- ${shortenPath(path)}: ${manifest} has ${cut(left)}, and ${compose} gives ${cut(right)}`
}

/** The sidecar would forward to a port on which nothing listens, and the new port would be open without TLS. */
function checkHttpsPort({ config, file, prepare }: Update, texts: readonly string[]): void {
  const { https, https_port: port, workload } = prepare
  if (https === undefined || port === undefined) return
  const [before = [], after = []] = texts.map((text) =>
    listTcpPorts(parsePod(text, workload, () => {}).pod),
  )
  if (before.includes(port) && after.some((one) => !before.includes(one)) && !after.includes(port))
    throw new UsageError(
      printableLines(
        `${file} no longer publishes port ${port}, which the HTTPS sidecar serves, so nothing was changed. Set https_port in ${settingsPath(config)} to the app’s new port.`,
      ),
    )
}

/** The plan shows the new permission of the host, and asks for its flag. */
async function allowExecProbes(
  io: Io,
  { config, lock, conversion, prepare }: Update,
): Promise<void> {
  if (!conversion.hasExecProbes || lock?.hasExecProbes || prepare.allow_exec_probes !== undefined)
    return
  const path = settingsPath(config)
  const text = (await readSettingsText(io, path)) ?? ''
  // If the file cannot be edited, `release prepare` names the setting.
  const edited = setTomlValue(text, ['prepare', 'allow_exec_probes'], true)
  if (edited === undefined) return
  await rewriteInput(io, path, edited)
  io.err(`Added allow_exec_probes = true to ${path}.`)
}
