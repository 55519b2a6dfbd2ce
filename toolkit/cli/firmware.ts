/** `image firmware`. @module */

import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bytesToHex } from '@noble/hashes/utils.js'
import { printable } from '../../sdk/node/printable.ts'
import { sha256 } from '../../sdk/node/sha256.ts'
import {
  compile,
  inspectToolchain,
  PACKAGES,
  type Run,
  runner,
  SOURCE,
} from '../image/firmware/build.ts'
import { FIRMWARE_BUILDS, FIRMWARE_FILE } from '../image/firmware/known.ts'
import {
  type ExitCode,
  type Io,
  makeOutputFolder,
  readInput,
  systemReason,
  UsageError,
} from '../io.ts'

const GUIDE = 'docs/how-to/your-own-hosts.md#build-the-firmware'
const SHOWN_LINES = 20

type Options = { out: string; source?: string }

export async function buildFirmware(io: Io, options: Options): Promise<ExitCode> {
  const stop = new AbortController()
  void io.interrupted().then(() => stop.abort())
  const run = runner(stop.signal)
  const given = options.source === undefined ? undefined : await readSource(io, options.source)
  const { missing, differences } = await inspectToolchain(run)
  if (missing.length > 0)
    throw new UsageError(
      `cannot find ${missing.join(', ')} in /usr/bin. On Debian 12, run: apt-get install ${PACKAGES}`,
    )
  for (const difference of differences)
    io.err(printable(`Warning: The build uses ${difference}, so it will probably differ.`))
  if (!/^[\w./+-]+$/.test(tmpdir()))
    throw new UsageError(`edk2 cannot be built in ${tmpdir()}: set TMPDIR to a path without blanks`)
  await makeOutputFolder(io, options.out)

  const scratch = fs.mkdtempSync(join(tmpdir(), 'eigenx-firmware-'))
  try {
    const [tarball, tree] = [join(scratch, 'source.tar.xz'), join(scratch, 'edk2')]
    if (given === undefined) await download(io, run, tarball)
    else fs.writeFileSync(tarball, given)
    fs.mkdirSync(tree)
    io.err('Building. This takes a few minutes.')
    const built = await compile(run, tarball, tree)
    if (built instanceof Uint8Array) return saveFirmware(io, built, options.out)
    if (stop.signal.aborted) io.err('Interrupted.')
    else {
      for (const line of built.output.trimEnd().split('\n').slice(-SHOWN_LINES))
        io.err(printable(line))
      io.err(`The build failed. It needs these packages of Debian 12: ${PACKAGES}.`)
    }
    return 1
  } finally {
    fs.rmSync(scratch, { recursive: true, force: true, maxRetries: 10 })
  }
}

async function readSource(io: Io, path: string): Promise<Uint8Array> {
  const bytes = await readInput(io, path, { field: 'the source of edk2', maxBytes: SOURCE.bytes })
  if (bytesToHex(sha256(bytes)) !== SOURCE.sha256)
    throw new UsageError(`${path} is not ${SOURCE.url}, whose SHA-256 is ${SOURCE.sha256}`)
  return bytes
}

/** Through apt's own client, which knows the machine's proxy. */
async function download(io: Io, run: Run, file: string): Promise<void> {
  io.err(`Downloading ${SOURCE.url}`)
  const { isOk, output } = await run(
    ['/usr/lib/apt/apt-helper', 'download-file', SOURCE.url, file, `SHA256:${SOURCE.sha256}`],
    // biome-ignore lint/style/noProcessEnv: for http_proxy
    { env: process.env },
  )
  if (!isOk) {
    const reason = /^E: (.*)/m.exec(output)?.[1] ?? output.trim()
    throw new UsageError(`cannot download the source (${reason}): pass the file with --source`)
  }
  await readSource(io, file)
}

/** A build with an unknown hash never gets the name that the Kata drop-in expects. */
export function saveFirmware(
  io: Io,
  firmware: Uint8Array,
  out: string,
  expected = FIRMWARE_BUILDS.at(-1),
): ExitCode {
  const hash = bytesToHex(sha256(firmware))
  const file = join(out, hash === expected ? FIRMWARE_FILE : 'not-reproduced.fd')
  try {
    // Renames, because a guest may be starting from the old file.
    fs.writeFileSync(`${file}.new`, firmware)
    fs.renameSync(`${file}.new`, file)
  } catch (cause) {
    throw new UsageError(`cannot write ${file}: ${systemReason(cause)}`)
  }
  io.out(printable(`Wrote ${file}`))
  io.out(`SHA-256  ${hash}`)
  io.out(
    hash === expected
      ? 'Reproduced the released firmware.'
      : `Not reproduced: the released firmware has the SHA-256 ${expected}. Build on Debian 12 for amd64: see ${GUIDE}.`,
  )
  return hash === expected ? 0 : 1
}
