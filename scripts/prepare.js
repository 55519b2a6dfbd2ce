/**
 * npm's `prepare` hook, the only one that runs for an install from a git URL. npm also runs it after
 * `npm ci` and when a project links this checkout, so it keeps a build that exists. Plain JavaScript,
 * because `npm ci --omit=dev` runs it without the compiler.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

const isBuilt = existsSync('dist/eigenx-tee-sdk/package.json')
// biome-ignore lint/style/noProcessEnv: npm says here how it was called
const { npm_command: command, INIT_CWD: calledIn } = process.env
// The demo and the tests need no package, and building one takes a minute.
const isCheckoutSetup = command === 'ci' && calledIn === process.cwd()
if (!isBuilt && !isCheckoutSetup && existsSync('node_modules/tsx')) {
  const build = ['--import', 'tsx', 'scripts/build.ts']
  process.exitCode = spawnSync(process.execPath, build, { stdio: 'inherit' }).status ?? 1
}
