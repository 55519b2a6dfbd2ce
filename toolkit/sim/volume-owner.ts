/** Keeps apart the volumes of a simulator's apps, which often have the same name. @module */
import { existsSync } from 'node:fs'
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import * as z from 'zod'
import { UsageError } from '../io.ts'
import type { PodFacts } from './whose-values.ts'

export type VolumeUser = Pick<PodFacts, 'appId' | 'isOwn' | 'folder'>

/** `project` is a relative path, so that a project can move. `app` is absent until a deployment. */
const Owner = z.object({ project: z.string(), app: z.string().optional() })

/**
 * The first project that uses a name gets `parent/NAME`, where versions before 0.11.0 kept all data.
 * That project's app shares the folder with the simulator's own app. Any other app gets `NAME.APP_ID`.
 * @throws UsageError
 */
export async function claimVolume(
  parent: string,
  name: string,
  { appId, isOwn, folder = '.' }: VolumeUser,
): Promise<string> {
  const [app, project] = [appId.toLowerCase(), relative(parent, folder)]
  const path = join(parent, `.${name}.json`)
  const separate = join(parent, `${name}.${app}`)
  const owner = await readOwner(path)
  const isSameProject = owner === undefined || owner.project === project
  const isUnclaimed = owner?.app === undefined
  const isOwner = isOwn
    ? isSameProject || isUnclaimed
    : owner?.app === app || (isSameProject && isUnclaimed && !existsSync(separate))
  if (!isOwner) return separate
  await mkdir(parent, { recursive: true, mode: 0o700 })
  await writeFile(`${path}.new`, JSON.stringify({ project, app: isOwn ? owner?.app : app }))
  await rename(`${path}.new`, path)
  return join(parent, name)
}

async function readOwner(path: string): Promise<z.infer<typeof Owner> | undefined> {
  if (!existsSync(path)) return undefined
  try {
    return Owner.parse(JSON.parse(await readFile(path, 'utf8')))
  } catch {
    throw new UsageError(
      `cannot read ${path}: delete that file, and deploy the app that owns the volume`,
    )
  }
}
