// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
/** What `init --compose` reads. @module */
import { utf8ToBytes } from '../../../sdk/bytes.ts'
import { earlierOf } from '../../../toolkit/compose/earlier.ts'
import { rebuildTexts } from '../../../toolkit/compose/edits.ts'
import { formatLock, type Lock, parseLock } from '../../../toolkit/compose/lock.ts'
import { converted, LOCK } from '../../toolkit/compose/follow-kit.ts'
import { app, attempt } from '../../toolkit/compose/kit.ts'
import { JSON_TOKENS, ofText, stable, type Target, textual } from './kit.ts'

const HIDDEN = 'Zq7hidden9Xw'
const DOTENV = `DB_PASSWORD=${HIDDEN}\nURL="x/\${DB_PASSWORD}\\n"\n`
const TOKENS = ['$DB_PASSWORD', '${A:-', '}', '$$', '&a ', '*a', '<<: ', ': ', '- ', '"', "'", '\n']
const SEEDS = [
  app('environment: [A=$DB_PASSWORD, "B=x:${DB_PASSWORD:-y}@z"]\nenv_file: .env'),
  app(`command: sh -c 'echo "$DB_PASSWORD"'\nports: ["1-2:3-4/udp"]\nuser: "1:2"`),
  app(
    'volumes: [v:/v, ./.env:/e:ro]\nconfigs: [c]',
    'volumes: { v: }\nconfigs: { c: { content: a $URL } }',
  ),
]

/** Neither the manifest, nor a message, nor what the lock file gets has the password. */
const isDiscreet = (result: object): boolean =>
  !JSON.stringify({ ...result, secrets: undefined }).includes(HIDDEN)

const LOCKED_APP = {
  'compose.yaml': app(
    'environment: [A=x://$URL@h]\nenv_file: a.env\nvolumes: ["${DIR}/db:/db", ./conf:/etc/conf]',
  ),
  '.env': `${DOTENV}DIR=./data\n`,
  'a.env': 'B=b',
  'conf/a.ini': 'a',
  'conf/tls.key': 'k',
}

/** Also runs the code that relies on an accepted lock file. */
function readLock(text: string): Lock | undefined {
  const lock = parseLock(text)
  if (typeof lock === 'string') return undefined
  const sealed = new Map(lock.secrets.map(({ name }) => [name, HIDDEN]))
  earlierOf({ lock, folder: '/app', manifest: '', used: new Set(), sealed, mayPublish: false })
  rebuildTexts(lock, sealed, new Map())
  return lock
}

export const COMPOSE_TARGETS: readonly Target[] = [
  textual('compose-file', SEEDS, (text) => attempt(text, { '.env': DOTENV }), isDiscreet, TOKENS),
  textual('compose-dotenv', [DOTENV], (text) => attempt(app('env_file: .env'), { '.env': text })),
  {
    name: 'compose-lock',
    seeds: async () => [utf8ToBytes((await converted(LOCKED_APP)).text(LOCK))],
    dictionary: [...JSON_TOKENS, ...TOKENS, '/..', '@local', '@up', '\n=======', '"---",'],
    prepare: () => stable(ofText(readLock), (lock) => utf8ToBytes(formatLock(lock))),
    cost: 2,
  },
]
