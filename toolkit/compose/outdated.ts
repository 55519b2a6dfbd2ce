/** What a conversion with an older `strict` has left in the lock file. Pure. @module */
import { parseManifestFile } from '../../policy/prepare/pod.ts'
import { asRecord } from '../../policy/prepare/resources.ts'
import { isBrokenShellScript } from './contents.ts'
import { type Lock, manifestOf } from './lock.ts'
import { listMentions } from './placeholders.ts'
import { fileOrigin } from './sources.ts'

/**
 * The files whose placeholders stay text, and the scripts that cannot run.
 * @param sealed - Empty without a secrets key.
 */
export function listOutdatedFiles(lock: Lock, sealed: ReadonlyMap<string, string>): string[] {
  const { objects } = parseManifestFile(manifestOf(lock))
  const map = objects.find(({ value }) => value.kind === 'ConfigMap')?.value
  const textsOf = (section: unknown, encoding: BufferEncoding): [string, string][] =>
    Object.entries(asRecord(section)).map(([key, text]) => [
      key,
      Buffer.from(String(text), encoding).toString(),
    ])
  const origins = lock.sources.flatMap(({ id, kind }) => (kind === 'private' ? fileOrigin(id) : []))
  const sealedFiles = lock.secrets
    .filter((one) => !one.isSetByName && one.origins.some((origin) => origins.includes(origin)))
    .map(({ name }) => [name, sealed.get(name) ?? ''] as const)
  const unfilled = [...textsOf(map?.binaryData, 'base64'), ...sealedFiles]
  const isSecret = (name: string): boolean =>
    sealed.has(name) || lock.secrets.some((one) => one.name === name)
  // A key does not tell the file's language, so any file may be JavaScript.
  return [
    ...unfilled.filter(([, text]) =>
      listMentions(text, isSecret, true).some(({ isCode }) => !isCode),
    ),
    ...[...textsOf(map?.data, 'utf8'), ...unfilled].filter(([, text]) => isBrokenShellScript(text)),
  ].map(([name]) => name)
}
