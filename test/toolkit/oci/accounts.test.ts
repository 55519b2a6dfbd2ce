import { afterEach, expect, it, vi } from 'vitest'
import { findAccount } from '../../../toolkit/oci/accounts.ts'

afterEach(() => void vi.unstubAllEnvs())

it.each<[string[], string, string | undefined]>([
  [['r.example/shop', 'r.example/lab', 'r.example'], 'lab/app', 'r.example/lab'],
  [['r.example/lab', 'r.example/lab/app/'], 'lab/app', 'r.example/lab/app/'],
  [['r.example/lab', 'r.example'], 'laboratory/app', 'r.example'],
  [['r.example/shop'], 'lab/app', undefined],
  [['other.example/lab'], 'lab/app', undefined],
  [['https://r.example/v1/'], 'lab/app', 'https://r.example/v1/'],
  [['https://r.example', 'r.example'], 'app', 'r.example'],
])('of the logins %j, the repository %s gets %s', async (names, repository, expected) => {
  const auths = Object.fromEntries(names.map((name) => [name, { username: name, password: 'p' }]))
  vi.stubEnv('DOCKER_AUTH_CONFIG', JSON.stringify({ auths }))
  for (const name of ['DOCKER_CONFIG', 'REGISTRY_AUTH_FILE']) vi.stubEnv(name, '/nonexistent')
  const account = await findAccount({ host: 'r.example', repository }, () => {})
  expect(account?.user).toBe(expected)
})
