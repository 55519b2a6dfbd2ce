/** `init JOB` stands in for `kata-agent init`: it gives runc the spec that the guard has edited. @module */
import { spawnSync } from 'node:child_process'
import { writeFileSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'

/** runc's arguments, and the file that runc reads. Only a new container has a `root`. */
export type Job = { args: string[]; file: string; root?: object }

const HEAD_BYTES = 8
const { args, file, root }: Job = JSON.parse(process.argv[2] ?? '')
const messages: object[] = []
let rest = Buffer.alloc(0)
for await (const chunk of new Socket({ fd: 4, writable: false })) {
  rest = Buffer.concat([rest, chunk])
  while (rest.length >= HEAD_BYTES && rest.length >= HEAD_BYTES + rest.readUInt32BE(4)) {
    const end = HEAD_BYTES + rest.readUInt32BE(4)
    messages.push(JSON.parse(rest.toString('utf8', HEAD_BYTES, end)))
    rest = rest.subarray(end)
  }
  const [spec, edited] = messages
  if (edited === undefined) continue
  writeFileSync(file, JSON.stringify(root ? { ...spec, root, process: edited } : edited))
  writeSync(3, `exit ${spawnSync('runc', args, { stdio: 'inherit' }).status}`)
  process.exit()
}
