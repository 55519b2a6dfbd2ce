// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders
/** Records a lock file's answers, for `record.ts`. @module */
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Recording } from './record-network.ts'

const COMPOSE = `services:
  web:
    image: simulator.invalid/web:1
    hostname: web-host
    ports: ["80:3000"]
    volumes:
      - ./web.conf:/etc/web.conf:ro
      - ./users.txt:/etc/users.txt:ro
      - ./debug.conf:/etc/debug.conf:ro
`

/** The answers are only in the lock file: `users.txt` is sealed, and `debug.conf` is public and unmounted. */
export async function recordAnsweredApp({ devnet, write, cli }: Recording): Promise<void> {
  mkdirSync(join(devnet.folder, 'answered'))
  const sources = {
    'network.toml': readFileSync(join(devnet.folder, 'converted/network.toml'), 'utf8'),
    'compose.yaml': `${COMPOSE}secrets:\n  users: { file: ./users.txt }\n`,
    '.env': 'API_TOKEN=the-token-of-dotenv\n',
    'web.conf': 'token = ${sealed.API_TOKEN}\n',
    'users.txt': 'alice bob\n',
    'debug.conf': 'level = 3\n',
  }
  for (const [name, text] of Object.entries(sources)) write(`answered/${name}`, text)
  const chain = `--rpc-url ${devnet.chain.url} --key-file ../owner.key`
  await cli(`init --compose compose.yaml --env-file .env ${chain}`, 'answered')
  write('answered/compose.yaml', COMPOSE.replace(/.*debug.*\n/, ''))
  await cli('secrets import .env', 'answered')
  await cli('release prepare', 'answered')
}
