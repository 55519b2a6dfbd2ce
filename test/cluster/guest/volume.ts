/** `volume CONFIG FOLDER` mounts a plain folder in the disk's place, and prints the CDI file. One pod runs at a time. @module */
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import type { VolumeConfig } from '../../../helper/config/volume.ts'
import { describeCdi, MOUNT_POINT } from '../../../helper/volume/cdi.ts'
import { prepareFolders } from '../../../helper/volume/folders.ts'

const [config = '', folder = ''] = process.argv.slice(2)
const volume: VolumeConfig = JSON.parse(config)
for (const path of [folder, MOUNT_POINT]) mkdirSync(path, { recursive: true })
execFileSync('mount', ['--bind', '--make-private', folder, MOUNT_POINT])
await prepareFolders(volume)
process.stdout.write(describeCdi(volume))
