/**
 * Builds the package for an install from a git URL, for which npm runs `npm install` in a clone. The
 * hook is `postprepare`, because npm 11 warns of a `prepare` hook in every tarball that it installs.
 * npm also runs the hook in a developer's checkout, so it keeps a build that exists. Plain JavaScript,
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
