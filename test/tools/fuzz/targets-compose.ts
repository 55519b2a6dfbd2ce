// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
/** What `init --compose` reads. @module */
import { app, attempt } from '../../toolkit/compose/kit.ts'
import { type Target, textual } from './kit.ts'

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

export const COMPOSE_TARGETS: readonly Target[] = [
  textual('compose-file', SEEDS, (text) => attempt(text, { '.env': DOTENV }), isDiscreet, TOKENS),
  textual('compose-dotenv', [DOTENV], (text) => attempt(app('env_file: .env'), { '.env': text })),
]
