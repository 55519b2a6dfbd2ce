/** The folder in which the simulator keeps its state between runs. @module */
import { chmod, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { hideFromBuilds } from '../ignore-files.ts'
import { type Io, UsageError } from '../io.ts'

/** Also marks a folder as the simulator's own. */
const GITIGNORE = '# Keys of a devnet.\n*\n'

/** Accepts only the simulator's own folder, because it writes keys and deletes leftovers there. */
export async function openStateFolder(io: Io, folder: string, name: string): Promise<void> {
  await mkdir(dirname(folder), { recursive: true })
  await mkdir(folder, 0o700).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error
  })
  const found = await readdir(folder)
  if (found.length === 0) await writeFile(join(folder, '.gitignore'), GITIGNORE)
  else if ((await readFile(join(folder, '.gitignore'), 'utf8').catch(() => '')) !== GITIGNORE)
    throw new UsageError(`${name} holds other files: name a new folder with --state`)
  // The folder may have existed, and every user who can enter it can open the containers' socket.
  await chmod(folder, 0o700)
  // Simulated volumes are not encrypted.
  await hideFromBuilds(io, folder)
}
