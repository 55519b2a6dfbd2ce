/** Something that keeps a rollout from its end. @module */

/** The helper, the kubelet and the controllers all retry within this time. */
export const RETRY_SECONDS = 90
export const UNTIL_TIMEOUT: number = Number.POSITIVE_INFINITY

export type Obstacle = {
  /** The same in every poll for as long as the obstacle lasts. */
  id: string
  /** Obstacles with one cause, such as those of several replicas, are shown once. Default: `id`. */
  cause?: string
  /** One line: a sentence of ours, or a `quote`. */
  text: string
  /** The name of the container that has the obstacle. */
  container?: string
  /** What the user can do. */
  next?: string
  /** The name of a container whose program ran, and failed. */
  crashed?: string
  /** The number of the container's attempt that has failed, while the kubelet waits to make the next. */
  failedAttempt?: number | undefined
  /** How to read that container's log. */
  log?: string
  /** `deploy` gives up once the obstacle has lasted this long. 0: only the user can remove it. */
  patienceSeconds: number
}

/** Removes what differs between two reports of one cause: pods' suffixes, sandbox ids and counts. */
export const causeOf = (message: string): string =>
  message.slice(0, 1024).replace(/"[^"]*"|[\w-]+/g, (word) => (/^"|\d/.test(word) ? '' : word))
