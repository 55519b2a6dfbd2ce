/**
 * The secret variables with which a container last started. Its exec probes and hooks get the same
 * values, and need no helper. The guard's folder is in the guest's memory, and only root can enter it.
 * @module
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { listFilledVariables } from '../../policy/guard-table.ts'
import type { MarkedContainer, Secrets } from './marked.ts'

const pathOf = (folder: string, { name }: MarkedContainer): string =>
  join(folder, `${name}.secrets`)

export function saveSecrets(folder: string, container: MarkedContainer, secrets: Secrets): void {
  const path = pathOf(folder, container)
  const values = [
    ...container.variables.map(({ secret }) => secret),
    ...listFilledVariables(container).flatMap((entry) => entry.secrets),
  ].map((secret) => [secret, secrets.get(secret)])
  writeFileSync(`${path}.${process.pid}`, JSON.stringify(values), { mode: 0o600 })
  renameSync(`${path}.${process.pid}`, path)
}

export const loadSecrets = (folder: string, container: MarkedContainer): Secrets =>
  new Map(JSON.parse(readFileSync(pathOf(folder, container), 'utf8')))
