/** Unpacks the tar archives in which a podVM and an Attestation Agent are published. @module */
import { spawn } from 'node:child_process'
import { appendFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { configInvalid } from '../../../sdk/errors.ts'
import { MAX_DISK_BYTES } from './disk.ts'

const TAR_FLAGS = { '.tar.xz': '-xvJOf', '.tar.gz': '-xvzOf', '.tgz': '-xvzOf', '.tar': '-xvOf' }

/**
 * Node.js cannot read xz, so this runs `tar`. No name in the archive becomes a path.
 * @param target - A new file for the contents of the archive, which has one file.
 * @returns `target`, or `path` if that is no such archive.
 * @throws EigenxError CONFIG_INVALID
 */
export async function unpackIfArchive(path: string, target: string): Promise<string> {
  const flags = Object.entries(TAR_FLAGS).find(([end]) => path.endsWith(end))?.[1]
  if (flags === undefined) return path
  writeFileSync(target, '', { flag: 'wx' })
  // tar takes a relative path with a colon for a remote file.
  const tar = spawn('tar', [flags, resolve(path)], { stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = new Promise((done) => tar.on('close', done).on('error', done))
  // tar joins the contents of all files, and lists their names on standard error, among its warnings.
  let files = 0
  createInterface({ input: tar.stderr }).on('line', (line) => {
    if (!line.endsWith('/') && !line.startsWith('tar: ')) files++
  })
  let size = 0
  for await (const chunk of tar.stdout) {
    size += chunk.length
    if (size > MAX_DISK_BYTES) throw configInvalid('podvm', `the contents of ${path} exceed 16 GiB`)
    appendFileSync(target, chunk)
  }
  if ((await ended) === 0) {
    if (files === 1) return target
    throw configInvalid('podvm', `${path} has ${files} files instead of one`, {
      hint: 'Unpack the archive yourself, and name the file to use.',
    })
  }
  throw configInvalid('podvm', `cannot unpack ${path}`, {
    hint: 'Check that the file exists and is complete, and that tar and xz or gzip are installed.',
  })
}
