/** The figures of the manual and the README, as `npm run generate` writes them from one run's JSON. Pure. @module */
import { formatBudget, formatMeasured, isMissed, joinCells, type Run } from './table.ts'

type Measured = Run['rows'][number]
/** `name` is a piece of the name of exactly one row of that part. */
type Figure = readonly [part: string, name: string, label: string]

const HEADLINES: readonly Figure[] = [
  [
    'boot',
    'bootstrap_urls: n=4 on day one',
    "From the helper's start to the mnemonic, with four operators, TLS and 80 ms a round trip (median)",
  ],
  ['answers', 'grants on one core', 'Key requests that an operator grants on one core'],
]

const FIGURES: readonly Figure[] = [
  ...HEADLINES,
  [
    'boot',
    'bootstrap_urls: RPC calls',
    'RPC calls of a booting pod, with the configuration of `init`',
  ],
  [
    'boot',
    'bootstrap_urls: five years',
    'A boot in a network of five years, against its first day',
  ],
  ['answers', 'a new pod of a known release', "An operator's CPU time per key request"],
  ['fleet', 'unseen', 'A key request from an unseen chip'],
  ['aws', 'above', 'Added to a key request on AWS'],
  ['gcp', 'above', 'Added to a key request on Google Cloud'],
  ['costly', 'worst request, malformed', 'The most costly malformed request'],
  [
    'costly',
    'worst request, listed guest, own',
    "The most costly request of a listed guest, for the sender's own release",
  ],
  ['costly', 'flood, listed guest, own', 'An honest grant during a flood of such requests'],
  ['nginx-nat', 'the last grant', 'The last key of 1,000 pods behind one address, through nginx'],
  ['log', 'idle operator', 'An idle operator, per RPC provider'],
  [
    'log',
    'joining operator, five years, no archive',
    'Joining a set of four that is five years old',
  ],
  ['log', 'kms recover', '`kms recover` in that set'],
  [
    'epoch',
    'reshare, n = 4: all operators',
    'A reshare of four operators together, without HTTP and disk',
  ],
  ['epoch', 'n = 4: gas', "A reshare's transaction, with four operators"],
  ['epoch', 'n = 30: gas', "A reshare's transaction, with 30 operators"],
  [
    'thirty',
    'DKG, 30 processes: until',
    'The DKG of 30 operator processes that share this machine',
  ],
  ['thirty', 'down: until', 'Their reshare, with 10 operators down'],
  [
    'manager',
    'a pause',
    "The delegation manager's failed reads at 80 % of the quota, while an RPC provider pauses for 2 s",
  ],
  ['manager', 'a reshare', 'The same during a reshare'],
  ['manager', 'the restart', "The same during an operator's restart"],
  ['manager', 'peak resident', "The manager's peak memory at ten times the quota"],
  ['answers', 'memory, after load', "An operator's resident memory after load"],
  ['helper-memory', 'helper memory, anonymous at rest', "The helper's anonymous memory at rest"],
  ['helper-memory', 'a new RSA key', 'A new RSA key of 4096 bits (median)'],
  ['guard', 'added CPU time', 'CPU time that guarded start adds to a container'],
  ['guard', 'exec probe', 'CPU time of an exec probe'],
  ['https', 'relative to Caddy', "The HTTPS sidecar's CPU time per request, relative to Caddy's"],
  [
    'volume',
    'volume, time for synced',
    "A volume's time for synced writes, relative to LUKS2 with integrity",
  ],
  ['inspect', 'inspect, 100 disclosed', '`inspect` for 100 disclosed releases'],
  ['testing', 'test helper', 'CPU time to the first mnemonic of `createTestHelper()`'],
  ['testing', 'one operator', 'The same for `createSimulator({ operators: 1 })`'],
  ['previous-boot', 'boot', "CPU time of the helper's boot"],
  ['previous', 'grant', 'CPU time of a grant'],
  ['previous', 'reshare', 'CPU time of a reshare'],
  ['previous', 'deploy', 'CPU time of `deploy` with one operator, up to `kubectl apply`'],
  ['unit', 'one unit', 'One unit'],
  ['unit', 'in another process', 'The largest error in five measurements of five known units'],
]

/** The chosen figures, and every other row that misses its budget. */
export function formatFigures(run: Run): string {
  const chosen = FIGURES.map((figure) => ({
    part: figure[0],
    label: figure[2],
    row: findRow(run, figure),
  }))
  const missed = run.rows
    .filter((row) => isMissed(row) && !chosen.some((figure) => figure.row === row))
    .map((row) => ({ part: row.part, label: row.name, row }))
  const cells = [...chosen, ...missed].map(({ part, label, row }) => [
    `\`${part}\``,
    row?.node.split('.')[0] ?? '',
    label,
    formatValue(row),
    row === undefined ? '' : formatBudget(row),
  ])
  const nodes = [...new Set(run.rows.map(({ node }) => node))].sort()
  return [
    `Version ${run.version}, measured with \`${run.command}\` on ${run.machine}, with Node ${nodes.join(' and ')}.`,
    joinCells(['Part', 'Node', 'What', 'Measured', 'Budget, and the need behind it'], cells),
    'The table has every missed budget of that run. `bench/results.json` has all rows.',
    ...(run.failed.length > 0 ? [`These parts failed: ${run.failed.join(', ')}.`] : []),
  ].join('\n\n')
}

export function formatHeadlines(run: Run): string {
  const cells = HEADLINES.map((figure) => [figure[2], formatValue(findRow(run, figure))])
  return joinCells([`Version ${run.version}, with simulated evidence`, 'Measured'], cells)
}

/** @throws Error if the page lacks the two comments that enclose its figures. */
export function replaceFigures(page: string, figures: string): string {
  const opening = page.indexOf('<!-- Figures:')
  const end = page.indexOf('<!-- End of the figures -->')
  if (opening < 0 || end < opening) throw new Error('the page has no place for its figures')
  return `${page.slice(0, page.indexOf('\n', opening))}\n\n${figures}\n\n${page.slice(end)}`
}

/**
 * @returns `undefined` if the run lacks the whole part.
 * @throws Error after a row was renamed, so that no label gets another row's value.
 */
function findRow({ rows }: Run, [part, name]: Figure): Measured | undefined {
  const ofPart = rows.filter((row) => row.part === part)
  const found = ofPart.filter((row) => row.name.includes(name))
  if (ofPart.length > 0 && found.length !== 1)
    throw new Error(
      `${found.length} rows of the part ${part} match "${name}": correct bench/page.ts`,
    )
  return found[0]
}

function formatValue(row: Measured | undefined): string {
  // JSON stores NaN as null.
  if (row === undefined || !Number.isFinite(row.value)) return 'not measured'
  const text = formatMeasured(row)
  return isMissed(row) ? `**${text}**` : text
}
