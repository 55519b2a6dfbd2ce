// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose's syntax
/** The expected values are what Docker Compose 5.5.1 gives. */
import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { expandReferences } from '../../../policy/prepare/expansion.ts'
import { app, convert, obstaclesOf } from './kit.ts'

it.each([
  ['yes', 'yes'],
  ['True', 'true'],
  ['1.0', '1'],
  ['010', '8'],
  ['0.00001', '1e-05'],
  ['2020-01-01', '2020-01-01 00:00:00 +0000 UTC'],
  ['${NONE:-${NONE-a}b}', 'ab'],
  ['${EMPTY:-default}', 'default'],
  ['${SET:+other}', 'other'],
  ['$NONE', ''],
  ['$COMPOSE_PROJECT_NAME', 'app'],
  ['a$ $1 $$(B)', 'a$ $1 $$(B)'],
  ['${SET:-default}', 'sealed.SET'],
  ['db://u:${SET}@db', 'db://u:${sealed.SET}@db'],
  ['a${EMPTY}b', 'ab'],
])('the variable %s becomes %s', (written, value) => {
  const { env } = convert(app(`environment:\n  N: ${written}`), { '.env': 'SET=hidden\nEMPTY=\n' })
  expect(env()).toEqual({ N: value })
})

it('a value of another source gets a name that .env does not have', () => {
  const { env, secrets, manifest, said } = convert(
    app('env_file: [app.env]\nenvironment: [URL, A=$A, "LINK=x://$HOST/", GONE]'),
    {
      '.env': 'A=first-value\nURL=x/${A}\nHOST=shop.example\n',
      'app.env': 'HOST="other\\tvalue"\nGONE=x\nOWN=b#c # comment\n',
    },
  )
  expect(env()).toEqual({
    ...{ A: 'sealed.A', URL: 'sealed.URL', HOST: 'sealed.HOST_2' },
    ...{ OWN: 'sealed.OWN', LINK: 'sealed.APP_LINK' },
  })
  expect(Object.fromEntries(secrets)).toEqual({
    ...{ HOST_2: 'other\tvalue' },
    ...{ OWN: 'b#c', APP_LINK: 'x://shop.example/' },
  })
  expect(manifest + said).not.toMatch(/first-value|shop\.example|b#c/)
})

it('the names that an import skips are named', () => {
  const { env, said, secrets } = convert(app('env_file: .env'), {
    '.env': 'MNEMONIC=words\nEIGENX_PRIVATE_KEY=1\nNODE_OPTIONS=x\n',
  })
  expect([env(), secrets.size]).toEqual([
    { MNEMONIC: 'sealed.MNEMONIC', NODE_OPTIONS: 'sealed.NODE_OPTIONS' },
    0,
  ])
  expect(said).toMatch(/secrets set MNEMONIC.*app\.EIGENX_PRIVATE_KEY.*app\.NODE_OPTIONS/s)
})

it('a value that must be public is named, and a credential is refused there', () => {
  const files = { '.env': 'TAG=7\nDB_PASSWORD=hunter2hunter2\n' }
  const { container, said } = convert('services: { app: { image: "a:$TAG" } }', files)
  expect([container().image, said]).toEqual(['a:7', expect.stringContaining('TAG in app.image')])
  expect(obstaclesOf(app('working_dir: /$DB_PASSWORD'), files)).toEqual([
    expect.stringMatching(/^4 app: working_dir must be public, and DB_PASSWORD looks/),
  ])
})

it.each([
  'printf %s "$T"',
  "printf %s '$T'",
  'printf %s "$$(printf %s \'$T\')"',
  "# it's\ncat <<END\n$T\nEND",
])('the script %j reads its secret from a variable', (script) => {
  const value = `a 'b" $c`
  const { container, env } = convert(app(`command: ${JSON.stringify(['sh', '-ec', script])}`), {
    '.env': `T='a \\'b" $c'`,
  })
  const [program, ...words] = container().args.map((word: string) =>
    expandReferences(word, () => undefined, 999),
  )
  expect(Object.keys(env())).toEqual(['SEALED_T'])
  const output = execFileSync(`/bin/${program}`, words, { env: { SEALED_T: value, PATH: '/bin' } })
  expect(String(output).trimEnd()).toBe(value)
})

it.each(['server --token $T', '[sh, -c, "cat <<\'E\'\\n$T\\nE"]', '[sh, script.sh, $T]'])(
  'a secret that no shell reads is refused: %s',
  (command) => {
    expect(obstaclesOf(app(`command: ${command}`), { '.env': 'T=hidden' })).toEqual([
      expect.stringMatching(/^4 app: command is public, and has the secret T /),
    ])
  },
)

it('a command is split as Compose splits it', () => {
  const { container, said } = convert(app(`entrypoint: []\ncommand: a "b \\"c" 'x\\y' d\\ e && f`))
  expect(container().command).toEqual(['a', 'b "c', 'x\\y', 'd e'])
  expect(said).toContain('app.command from "&" on')
})

it('in an env_file, a line above wins over an earlier file', () => {
  const { secrets } = convert(app('env_file: [a.env, b.env]'), {
    'a.env': 'A=one\nK=kept\nD=first\n',
    'b.env': 'A=two\nB=$A\nC=$K\nD=file\nF=$D\nK\n',
    '.env': 'D=dot\n',
  })
  expect(Object.fromEntries(secrets)).toEqual({
    ...{ A: 'two', B: 'two', C: 'kept' },
    ...{ K: 'kept', D_2: 'file', F: 'dot' },
  })
})

it.each(['app.env', '.env'])('a key on a line of its own in %s becomes no name', (file) => {
  const given = (text: string) => [app(`env_file: ${file}`), { [file]: text }] as const
  const refused = obstaclesOf(...given('TOKEN=\nc2VjcmV0c2VjcmV0cw==\n'))
  expect(refused).toEqual([expect.stringMatching(/^2 \w*: .*looks like base64/)])
  expect(refused.join()).not.toContain('c2Vj')
  expect(convert(...given('KEY=q7Zx9Lm2Vb8Rt4Yw\nVERBOSE=\n')).said).toContain(`${file}, line 2`)
  expect(convert(...given('S3_BUCKET=\nspring.datasource.hikari.password=\n')).said).not.toContain(
    'end of a key',
  )
})
