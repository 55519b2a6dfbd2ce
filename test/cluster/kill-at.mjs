/**
 * For `node --import`: kills the program at the first event that contains the URL's query. An event is a
 * line of standard error, "wrote PATH" after a file was replaced, or a command line before it starts.
 */
import { ChildProcess } from 'node:child_process'
import files from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'

const wanted = decodeURIComponent(new URL(import.meta.url).search.slice(1))
function report(event) {
  if (event.includes(wanted)) process.kill(process.pid, 'SIGKILL')
}

const [{ write }, { spawn }, { rename }] = [process.stderr, ChildProcess.prototype, files]
process.stderr.write = function (text, ...rest) {
  const result = write.call(this, text, ...rest)
  report(String(text))
  return result
}
ChildProcess.prototype.spawn = function (options) {
  report(options.args.join(' '))
  return spawn.call(this, options)
}
files.rename = async (from, to) => {
  await rename(from, to)
  report(`wrote ${to.split('/').at(-1)}`)
}
syncBuiltinESMExports()
