// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's variables
/** Records the folder of an app that `init --compose` converted, for `record.ts`. @module */
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseInitdata } from '../../../policy/index.ts'
import { createClient } from '../../../sdk/index.ts'
import { deployIn } from './record-deployed.ts'
import type { Recording } from './record-network.ts'

const COMPOSE = [
  'services:',
  '  web:',
  '    image: simulator.invalid/web:1',
  '    ports: ["80:3000"]',
  '    depends_on: [db]',
  '    env_file: web.env',
  '    environment:',
  '      LOG_LEVEL: info',
  '      DATABASE_URL: postgres://app:${DB_PASSWORD}@db/app',
  // The guard fills no value with a slash into a URL, so this one is sealed whole.
  '      SMTP_URL: smtp://app:${SMTP_PASSWORD}@mail.example',
  '    volumes:',
  '      - ./web.conf:/etc/web.conf:ro',
  '      - uploads:/srv/uploads',
  '    secrets: [signing_key]',
  '  db:',
  '    image: simulator.invalid/postgres:17',
  '    environment:',
  '      POSTGRES_PASSWORD: ${DB_PASSWORD}',
  '    volumes:',
  '      - rows:/var/lib/postgresql/data',
  'volumes:',
  '  rows:',
  '  uploads:',
  'secrets:',
  '  signing_key:',
  '    file: ./signing-key.txt',
  '',
].join('\n')

const SOURCES: Readonly<Record<string, string>> = {
  'compose.yaml': COMPOSE,
  '.env': 'DB_PASSWORD=the-database_password\nSMTP_PASSWORD=the/mail+password=\n',
  'web.env': 'API_TOKEN=the-token-of-an-env-file\n',
  'web.conf': 'workers = 2\n',
  'signing-key.txt': 'the key of a Compose secret\n',
}

/** A peer pod after one deployment, with its sources, and the mnemonic that the pod got. */
export async function recordConvertedApp(recording: Recording): Promise<void> {
  const { devnet, write, cli } = recording
  const at = (path: string): string => join(devnet.folder, path)
  mkdirSync(at('converted'))
  for (const [name, text] of Object.entries(SOURCES)) write(`converted/${name}`, text)
  const network = readFileSync(at('network.toml'), 'utf8')
  write(
    'converted/network.toml',
    network.replace('[network]\n', '$&runtime_class = "kata-remote"\n'),
  )
  const init = `init --compose compose.yaml --disclose --rpc-url ${devnet.chain.url}`
  await cli(`${init} --key-file ../owner.key`, 'converted')
  await deployIn(recording, 'converted', '--env-file .env')

  const initdata = parseInitdata(readFileSync(at('converted/release/initdata.toml')))
  const pod = await devnet.machine.boot({ initdata })
  write('converted-mnemonic', await createClient({ endpoint: pod.socketPath }).getMnemonic())
  await pod.stop()
}
