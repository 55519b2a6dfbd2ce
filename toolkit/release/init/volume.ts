/** `init --volume`: the folder to keep, and the kind of claim that the network's guests need. Pure. @module */
import { posix } from 'node:path'
import { rowOfMethod } from '../../../sdk/wire/platforms.ts'
import { UsageError } from '../../io.ts'
import type { NewVolume } from '../prepare/deployment.ts'
import { isSimulatedClass } from '../prepare/volume.ts'

type App = { hasImage: boolean; runtimeClass: string | undefined; methods: readonly string[] }

/** @param paths - The values of `--volume`. @throws UsageError */
export function chooseVolume(
  [path, ...others]: readonly string[] = [],
  { hasImage, runtimeClass, methods }: App,
): NewVolume | undefined {
  if (path === undefined) return undefined
  if (!hasImage) throw new UsageError('--volume: pass --image too, which writes the manifest')
  if (others.length > 0)
    throw new UsageError(
      '--volume: name one folder, and mount the others in the manifest, each with a subPath',
    )
  // A colon is Docker's NAME:PATH or HOST:PATH.
  if (!/^\/[^:\p{Cc}]+$/u.test(path) || posix.resolve(path) === '/')
    throw new UsageError('--volume: expected only the folder inside the container, such as /data')
  return { path: posix.resolve(path), isBlock: !runsPeerPods({ runtimeClass, methods }) }
}

export const runsPeerPods = ({ runtimeClass, methods }: Omit<App, 'hasImage'>): boolean =>
  runtimeClass === undefined
    ? methods.every((method) => rowOfMethod(method)?.cloud !== undefined)
    : runtimeClass.startsWith('kata-remote') || isSimulatedClass(runtimeClass)
