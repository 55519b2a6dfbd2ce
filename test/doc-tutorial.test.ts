/** The tutorial's manifest. package.long.test.ts types the whole page. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { formatDeployment } from '../toolkit/release/prepare/deployment.ts'
import { checkout } from './toolkit/release/kit.ts'

const page = readFileSync(new URL('../docs/tutorial.md', import.meta.url), 'utf8')

test('no pipe hides the exit code of inspect', () => {
  const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8')
  const commands = `${readme}${page}`.match(/^eigenx-tee inspect .*/gm)
  expect(commands?.filter((line) => line.includes('|'))).toEqual([])
})

test('the database fits the Deployment of init, and is prepared without a warning', async () => {
  const [, database] = /<<'END'\n(.+?)^END$/ms.exec(page) ?? []
  const manifest = formatDeployment('simulator.invalid/my-app:1.0', []) + database
  const pinned = manifest.replace(
    /image: .+(\d)$/gm,
    (line, digit) => `${line}@sha256:${digit.repeat(64)}`,
  )
  const app = checkout({
    'pod.yaml': pinned,
    '.env': 'GREETING_SECRET=hello\nDB_PASSWORD=example\n',
    'image.json': '{"config":{"Entrypoint":["/placeholder"]}}',
    'eigenx.release.toml':
      '[prepare]\nruntime_class = "kata-remote"\nguarded_start = true\ndeclared_ports_only = true\npin_hosts = true\n',
  })
  await app.run('secrets import .env')
  const configs = pinned.match(/\S+@sha256:\w+/g)?.map((image) => `${image}=image.json`) ?? []
  const { code, text, said } = await app.run(`release prepare --image-config ${configs.join(' ')}`)
  expect([code, configs.length, `${text}\n${said}`.match(/^warn.*/gm)], said).toEqual([0, 2, null])
  expect(String(app.files['pod.yaml']).match(/\w+(?=, value: sealed\.DB_PASSWORD)/g)).toEqual([
    'DB_PASSWORD',
    'POSTGRES_PASSWORD',
  ])
})
