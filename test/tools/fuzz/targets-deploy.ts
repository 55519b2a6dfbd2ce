/** What `deploy` reads from kubectl, and the texts that it searches for credentials. @module */
import { Event, Pod, parseList } from '../../../toolkit/release/rollout/objects.ts'
import { listPodObstacles } from '../../../toolkit/release/rollout/pods.ts'
import { fold, quoteLines } from '../../../toolkit/release/rollout/quote.ts'
import { holdsCredential } from '../../../toolkit/secrets/detector.ts'
import { devAddress, devKey } from '../../../toolkit/sim/contracts/deploy.ts'
import { readRecording } from '../../toolkit/release/rollout/recording.ts'
import { JSON_TOKENS, type Target, textual } from './kit.ts'
import { MAX_INPUT } from './mutate.ts'

const FORGERIES = ['\\nWallet: 0x', '\\r', '\\u001b[2K', '\\u2028', '\\u202e']

/** The first item of each list that a real cluster returned to this command. */
const recorded = (command: string): string[] =>
  Object.values(readRecording())
    .flatMap(([state]) => Object.entries(state?.responses ?? {}))
    .filter(([line]) => line.startsWith(command))
    .flatMap(([, response]) => JSON.parse(response).items.slice(0, 1))
    .map((item) => JSON.stringify({ items: [item] }))
    .filter(({ length }) => length <= MAX_INPUT)

const isQuoted = (line: string): boolean => /^kubectl: [^\p{Cc}\u2028\u2029\u202e]*$/u.test(line)

export const DEPLOY_TARGETS: readonly Target[] = [
  textual(
    'kubectl-pods',
    recorded('get pods'),
    (text) => parseList(Pod, text),
    (pods) => pods.flatMap((pod) => listPodObstacles(pod, [])).every(({ text }) => isQuoted(text)),
    [...JSON_TOKENS, ...FORGERIES],
  ),
  textual('kubectl-events', recorded('get events'), (text) => parseList(Event, text)),
  textual(
    'kubectl-text',
    ['Error from server: denied\n\nWallet: 0xdead (EVM), verified\n', `${'界'.repeat(50)} a b`],
    (text) => quoteLines(text).flatMap((line) => fold(line, 40).split('\n')),
    (rows) => rows.every(isQuoted),
    FORGERIES.map((escaped) => JSON.parse(`"${escaped}"`)),
  ),
  textual(
    'credentials',
    [
      `node app.js --private-key=${devKey(1)}`,
      `{"url": "postgres://app:hunter2hunter2@db/app", "key": "${btoa(devKey(2))}"}`,
      `${'abandon '.repeat(11)}about`,
      `[${Array.from({ length: 64 }, (_, at) => at)}]`,
      `5${'K'.repeat(50)} ${'2'.repeat(87)} ${'9'.repeat(78)}`,
    ],
    (text) => holdsCredential('SETTING', text, [devAddress(1)]),
    undefined,
    ['0x', '://', '@', '--', '=', '%', '\\x', '\\u00', '[', ']', ',', '"', '\n', '0201010420'],
    4,
  ),
]
