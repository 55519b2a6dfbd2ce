/**
 * Gives a podVM the files that process-user-data would have written for the full form of its initdata.
 * Nothing has read or measured those files yet, and the guest powers off if this fails.
 * @module
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseInitdata } from '../../policy/initdata/parse.ts'
import { expandInitdata } from '../../policy/initdata/short-form.ts'
import { bytesToHex } from '../../sdk/bytes.ts'
import { unlessRefused } from '../../sdk/errors.ts'
import { findInitdata, initdataUnusable } from './find-initdata.ts'

/**
 * Changes nothing unless the initdata is in the short form.
 * @throws EigenxError CONFIG_INVALID, INPUT_TOO_LARGE
 */
export async function expandInitdataFiles(folder = '/run/peerpod'): Promise<void> {
  const path = (name: string): string => join(folder, name)
  const [found] = await findInitdata([path('initdata')]).catch(() => [])
  const short = found && unlessRefused(() => parseInitdata(found.bytes))
  if (short === undefined) return
  const full = expandInitdata(short)
  if (full === short) return
  // aa.toml and cdh.toml stay, so they must come from the bytes that were parsed here.
  if ((await readFile(path('initdata.digest'), 'utf8')) !== bytesToHex(short.digest))
    throw initdataUnusable('process-user-data has decoded other initdata')
  await writeFile(path('policy.rego'), full.data['policy.rego'] ?? '')
  await writeFile(path('initdata'), full.received)
  await writeFile(path('initdata.digest'), bytesToHex(full.digest))
}
