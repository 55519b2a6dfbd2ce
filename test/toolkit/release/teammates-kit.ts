/** The folders and checkouts of several people who deploy one app. @module */
import { expect } from 'vitest'
import type { Io } from '../../../toolkit/io.ts'
import { deployFiles, imageOf, manifestOf } from './deploy-kit.ts'
import { checkout, type Files, readerOf } from './kit.ts'

export const STALE = ['--allow-stale']
export const STRICT = 'strict = "0.7"\n'
export const OFFLINE = { probe: false, timeout: 0 }
export const image = (version: number) => ({ image: [imageOf(version)] })

export const draft = (settings = STRICT, pod = manifestOf({ LEVEL: 'info' })): Files =>
  checkout({ 'pod.yaml': pod, 'eigenx.release.toml': settings }).files

/** @returns What git holds after the first release. */
export async function released(files = draft()): Promise<Files> {
  expect((await deployFiles(files)).starts).toBe(1)
  return files
}

/** A copy with an edited manifest. */
export function edited(files: Files, from: string, to: string): Files {
  expect(String(files['pod.yaml'])).toContain(from)
  return { ...files, 'pod.yaml': String(files['pod.yaml']).replace(from, to) }
}

/** A checkout of the commit `head` of a linear history. */
export const at = (head: number, status = ''): Pick<Io, 'git'> => ({
  git: async ([command, ...args]) => {
    if (command === 'status') return status
    if (command === 'rev-parse') return String(head).padStart(40, '0')
    const [older = 0, newer = 0] = args.slice(1).map((one) => (one === 'HEAD' ? head : Number(one)))
    return older <= newer ? '' : undefined
  },
})

export function ioOf(files: Files, more: Partial<Io> = {}): Io {
  const write: Io['writeFile'] = async (path, content) => {
    files[path] = content
  }
  return {
    ...readerOf(files),
    err: () => {},
    writeFile: write,
    rewriteFile: write,
    makeFolder: async () => {},
    withLock: (_, work) => work(),
    now: () => new Date('2028-01-01'),
    interrupted: () => new Promise(() => {}),
    ...more,
  }
}
