/** Why the disk server ends. `deploy` shows the line, so codes keep their meaning. @module */

const REMEDIES = {
  usage: "Pass the claim's folder, the disk's name, and optionally the claim's size in bytes.",
  'missing-program': 'Use an image with Node.js and util-linux or BusyBox.',
  'claim-busy':
    'Delete the other disk server, which an earlier name of the workload may have left.',
  'claim-not-empty': 'Use a new claim, and copy the files in through the app.',
  'claim-too-small': 'Request more storage in the claim.',
  'size-unknown': "Put the PersistentVolumeClaim into the app's manifest.",
  'disk-missing': 'Restore the claim from a snapshot, or use a new claim.',
  'disk-resized': 'Restore the claim from a snapshot, or the data from a backup.',
  'holder-damaged': "Scale the app to zero, and delete that file. It holds none of the app's data.",
  'newer-format': 'Deploy with a newer eigenx-tee.',
  'io-failed': "Check the claim's free space, permissions and storage.",
} as const

export class ServerRefusal extends Error {
  readonly code: keyof typeof REMEDIES

  constructor(code: ServerRefusal['code'], message: string) {
    super(message)
    this.code = code
  }
}

export function describeFailure(error: unknown): string {
  const code = error instanceof ServerRefusal ? error.code : 'io-failed'
  const message = error instanceof Error ? error.message : String(error)
  return `eigenx-tee disk server: ${code}: ${message}. ${REMEDIES[code]}`
}
