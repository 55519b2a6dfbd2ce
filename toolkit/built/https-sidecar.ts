/**
 * Every build of the HTTPS sidecar that a version of eigenx-tee has shipped. `npm run generate` adds
 * the current build, and no entry is ever removed. Pure.
 * @module
 */
import known from './https-sidecars.json' with { type: 'json' }

/** Where the setting `https` mounts the program. The path says nothing about a file's content. */
export const SIDECAR_PATH = '/eigenx-https/sidecar.cjs'
/** Unusual ports, because a container that listened on one privately would become public. */
export const SIDECAR_PORTS = { https: 28_443, http: 28_880 } as const

/** @returns The version that first shipped the file, or `undefined` for any other file. */
export const findSidecarVersion = (sha256: string): string | undefined =>
  known.find((one) => one.sha256 === sha256)?.version

/** Only for a plan: a settings record has just the start of the hash, which proves nothing about a file. */
export const guessSidecarVersion = (start: string): string | undefined =>
  known.find((one) => one.sha256.startsWith(start))?.version
