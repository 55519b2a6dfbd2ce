/** The types of a local file on its way into the pod. @module */
import type { Node } from './yaml.ts'

/** A file or folder that the Compose file names. `id` is that of its `Source`. */
export type Location = { path: string; id: string }

/** `unasked`: public, because `init` had no terminal. */
export type Answer = 'sealed' | 'public' | 'unasked'

export type LocalFile = Location & {
  /** For messages, without a value of `.env`. */
  written: string
  /** The path in the container. */
  target: string
  /** The mounted folder that has the file, as `written`. */
  mountedFolder?: string
  /** Of a file that the service gets through `secrets`. */
  secretName?: string | undefined
}

/** One mount of such a file. `line` is in the Compose file. */
export type NewFile = LocalFile & {
  service: string
  line: number
  text: string
  /** `inspect` fails a release that runs a sealed program. */
  isProgram: boolean
  hasPlaceholder: boolean
}

/** A file as a service gets it. `written` names it in messages, and `target` is its path in the container. */
export type MountedText = {
  service: string
  node: Node
  written: string
  target: string
  text: string
}
