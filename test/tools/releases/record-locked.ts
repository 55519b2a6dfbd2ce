// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders
/** Records a lock file with every kind of mounted file, and the short form of initdata, for `record.ts`. @module */
import { randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createKeyPair } from '../../../sdk/node/key-pair.ts'
import type { Recording } from './record-network.ts'

/** Random words do not compress, so the initdata exceeds AWS's user data in its full form. */
const WORDS = randomBytes(3600).toString('hex').replace(/.{6}/g, '$& ').trim()

const AWS = `methods = ["aws-snp-nitrotpm"]
[[attestation.aws.images]]
pcr4 = "${'5a'.repeat(48)}"
enforces_initdata = true`

const COMPOSE = `services:
  web:
    image: simulator.invalid/web:1
    hostname: web-host
    ports: ["80:3000"]
    environment:
      API_TOKEN: \${API_TOKEN}
      COLOURS: ${WORDS}
    volumes:
      - ./web.conf:/etc/web.conf:ro
      - ./literal.conf:/etc/literal.conf:ro
      - ./site:/srv/site:ro
      - ./tls.key:/etc/tls.key:ro
      - ./data:/srv/data
    configs: [banner]
    secrets: [users]
configs:
  banner: { file: ./banner.txt }
secrets:
  users: { file: ./users.txt }
`

/** An app for AWS with a prepared release. */
export async function recordLockedApp({ devnet, write, cli }: Recording): Promise<void> {
  const { privateKey } = createKeyPair('ec', { namedCurve: 'P-256' })
  const network = readFileSync(join(devnet.folder, 'converted/network.toml'), 'utf8')
  const sources = {
    'network.toml': network.replace(/^methods = .*/m, AWS),
    'compose.yaml': COMPOSE,
    '.env': 'API_TOKEN=the-token-of-dotenv\n',
    'web.conf': 'workers = 2\n',
    'literal.conf': 'example = ${sealed.API_TOKEN}\n',
    'site/index.html': '<p>Hello</p>\n',
    'tls.key': privateKey.export({ type: 'pkcs8', format: 'pem' }),
    'banner.txt': 'Welcome\n',
    'users.txt': 'admin the-password-of-a-list\n',
  }
  for (const [name, text] of Object.entries(sources)) {
    mkdirSync(dirname(join(devnet.folder, 'locked', name)), { recursive: true })
    write(`locked/${name}`, text)
  }
  const init =
    'init --compose compose.yaml --method aws-snp-nitrotpm --helper-access web --disclose'
  await cli(`${init} --rpc-url ${devnet.chain.url} --key-file ../owner.key`, 'locked')
  await cli('secrets import .env', 'locked')
  await cli('release prepare', 'locked')
}
