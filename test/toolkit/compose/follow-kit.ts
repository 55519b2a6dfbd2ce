/** The folder of a Compose app in memory, and what its containers would get. @module */
import { posix } from 'node:path'
import { fillPlaces } from '../../../policy/placeholders.ts'
import { parseManifestFile } from '../../../policy/prepare/pod.ts'
import { run } from '../../../toolkit/cli/program.ts'
import type { Io } from '../../../toolkit/io.ts'
import { openVariables } from '../../../toolkit/secrets/variables.ts'
import { APP, configOf, decrypt, type Files } from '../release/kit.ts'

export const INIT = 'init --compose compose.yaml --env-file .env'
export const IMPORT = 'secrets import .env'
export const PREPARE = 'release prepare'
export const LOCK = 'eigenx.lock.json'
export const SETTINGS = `strict = "0.9"
[prepare]
runtime_class = "kata-remote"
resolve_tags = true
guarded_start = true
disk_server_image = "registry.example.com/node@sha256:${'dd'.repeat(32)}"
`

let clock = Date.UTC(2027, 0)

export function ioOf(files: Files, said: string[] = []): Io {
  const missing = () => Object.assign(new Error('no such file'), { code: 'ENOENT' })
  const write: Io['writeFile'] = async (path, content) => {
    files[posix.normalize(path)] = content
  }
  clock += 1000
  return {
    out: (line) => void said.push(line),
    err: (line) => void said.push(line),
    readFile: async (path) => {
      const content = files[posix.normalize(path)]
      if (content === undefined) throw missing()
      return Buffer.from(content)
    },
    listFolder: async (path) => {
      if (path in files) return undefined
      const prefix = path === '.' ? '' : `${path}/`
      const below = Object.keys(files).filter((name) => name.startsWith(prefix) && name[0] !== '/')
      if (below.length === 0) throw missing()
      return [...new Set(below.map((name) => name.slice(prefix.length).replace(/\/.*/, '')))]
    },
    readStdin: async () => Buffer.from(files['/dev/stdin'] ?? ''),
    writeFile: write,
    rewriteFile: write,
    makeFolder: async () => {},
    withLock: (_, work) => work(),
    readImage: async ({ digest = `sha256:${'ee'.repeat(32)}` }) =>
      '/offline' in files ? undefined : { digest, config: { cmd: ['/app'] } },
    color: false,
    now: () => new Date(clock),
    interrupted: () => new Promise(() => {}),
  }
}

/** By container, its image, variables and files. The keys of files are their paths. */
export function containersOf(manifest: string, secrets: Record<string, string>) {
  const objects = parseManifestFile(manifest).objects.map(({ value }) => Object(value))
  const pod = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec
  const { data = {}, binaryData = {} } = objects.find(({ kind }) => kind === 'ConfigMap') ?? {}
  const fill = (text: string, kind: 'file' | 'variable') => {
    if (text.startsWith('sealed.')) return secrets[text.slice('sealed.'.length)]
    const filled = fillPlaces(text, kind, (name) => secrets[name])
    return 'text' in filled ? filled.text : undefined
  }
  const containers: Record<string, Record<string, string | undefined>> = {}
  for (const container of [...(pod.initContainers ?? []), ...pod.containers]) {
    const found: Record<string, string | undefined> = { image: container.image }
    for (const { name, value } of container.env ?? []) found[name] = fill(value, 'variable')
    for (const { name, mountPath, subPath } of container.volumeMounts ?? []) {
      const { configMap } = pod.volumes.find((one: { name: string }) => one.name === name)
      if (!configMap) found[mountPath] = `volume ${subPath}`
      for (const { key, path } of configMap?.items ?? [])
        found[subPath ? mountPath : `${mountPath}/${path}`] =
          key in data ? fill(data[key], 'file') : Buffer.from(binaryData[key], 'base64').toString()
    }
    containers[container.name] = found
  }
  return containers
}

export function appOf(sources: Files, more: Partial<Io> = {}) {
  const files: Files = { 'eigenx.toml': configOf(APP), 'eigenx.release.toml': SETTINGS, ...sources }
  const text = (path: string) => Buffer.from(files[path] ?? '').toString()
  const attempt = async (line: string, stdin = '', terminal: Partial<Io> = {}) => {
    const said: string[] = []
    const io = {
      ...ioOf(files, said),
      ...more,
      ...terminal,
      readStdin: async () => Buffer.from(stdin),
    }
    return { code: await run(line.split(' '), io), said: said.join('\n') }
  }
  const secrets = () => {
    const sealed = text('release/encryptedEnv.hex').trim()
    return sealed ? decrypt(/app_id = "(.*)"/.exec(text('eigenx.toml'))?.[1] ?? '', sealed) : {}
  }
  return {
    files,
    text,
    secrets,
    /** As the team's key opens them, for an app of another network. */
    sealed: async () =>
      (await openVariables(ioOf(files), { config: 'eigenx.toml', release: 'release' })).values,
    /** @returns What the command said. */
    async run(line: string, stdin?: string) {
      const { code, said } = await attempt(line, stdin)
      if (code !== 0) throw new Error(`${line}: exit code ${code}\n${said}`)
      return said
    },
    attempt,
    /** At a terminal, where the command must ask for exactly these answers. */
    async answer(line: string, ...answers: (string | undefined)[]) {
      let asked = 0
      const { code, said } = await attempt(line, '', { ask: async () => answers[asked++] })
      if (code === 0 && asked === answers.length) return said
      throw new Error(`${line}: exit code ${code} after ${asked} questions\n${said}`)
    },
    /** For a command that must fail, and change no file. */
    async refused(line: string, stdin?: string) {
      const before = JSON.stringify(files)
      const { code, said } = await attempt(line, stdin)
      if (code === 0) throw new Error(`${line} succeeded\n${said}`)
      if (JSON.stringify(files) !== before) throw new Error(`${line} changed a file\n${said}`)
      return said
    },
    edit(path: string, old: string | RegExp, now: string) {
      const edited = text(path).replace(old, () => now)
      if (edited === text(path)) throw new Error(`${path} lacks ${old}:\n${edited}`)
      files[path] = edited
    },
    pod: () => containersOf(text('pod.yaml'), secrets()),
    /** The files that our commands write, and that the team commits. */
    committed: () =>
      Object.keys(files)
        .filter((path) => /^(?:pod\.yaml|eigenx\.|release\/)/.test(path))
        .map(text)
        .join('\n'),
  }
}

export const STRICT = { 'eigenx.release.toml': SETTINGS.replace('0.9', '0.10') }
export const strictApp = (sources: Files) => appOf({ ...STRICT, '.env': '', ...sources })

/** The block that a stopped import prints for the Compose file. */
export const pasteOf = (said: string, key: 'secrets' | 'configs'): string =>
  new RegExp(`^${key}:(?:\n  .*)+`, 'm').exec(said)?.[0] ?? ''

export async function converted(sources: Files, more?: Partial<Io>) {
  const app = appOf(sources, more)
  await app.run(INIT)
  return app
}
