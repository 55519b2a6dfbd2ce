/** Real folders and links, with a stand-in for `mount`. The boot tests bind the folders in a guest. */
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { BOUND_FOLDERS, DATA_FOLDER, describeCdi, MOUNT_POINT } from '../../../helper/volume/cdi.ts'
import { prepareFolders } from '../../../helper/volume/folders.ts'
import { runProgram } from '../../../helper/volume/programs.ts'
import { IS_LINUX } from '../../kit/linux.ts'

vi.mock('../../../helper/volume/programs.ts')
vi.mock('../../../helper/containers/paths.ts', async () => {
  const [{ mkdtempSync, realpathSync }, os] = [await import('node:fs'), await import('node:os')]
  return { VOLUME_FOLDER: realpathSync(mkdtempSync(`${os.tmpdir()}/folders-`)) }
})

const GUEST = `${dirname(MOUNT_POINT)}/guest`
const [own, group] = [process.getuid?.() ?? 0, process.getgid?.() ?? 0]
const [uid, user, gid] = own === 0 ? [5, 70, 6] : [own, own, group]
const mounts = [
  { container: 0, path: '/all', readOnly: true },
  { container: 1, path: '/data', readOnly: false, subPath: 'a/b', uid: user },
]
const clean = () => fs.rmSync(dirname(MOUNT_POINT), { recursive: true })

/** @returns By mount point, the folder that the kernel would bind there. */
async function prepare(beforeBind = () => {}) {
  const bound: Record<string, string> = {}
  vi.mocked(runProgram).mockImplementation(async (_, args) => {
    if (!args.includes('--bind')) return ''
    expect(args).toContain('--no-canonicalize')
    expect(runProgram).toHaveBeenCalledWith('mount', ['-n', '-o', 'remount,ro', BOUND_FOLDERS])
    beforeBind()
    bound[`${args.at(-1)}`] = fs.realpathSync(`${args.at(-2)}`)
    return ''
  })
  await prepareFolders({ name: 'data', uid, gid, create: true, mounts })
  return bound
}

afterAll(clean)
describe.runIf(IS_LINUX)('the folders of a volume', () => {
  beforeEach(() => {
    clean()
    for (const path of [MOUNT_POINT, GUEST]) fs.mkdirSync(path, { recursive: true, mode: 0o700 })
  })

  it('are created for their users, and bound outside the volume', async () => {
    const bound = await prepare()
    expect(Object.values(bound)).toEqual([DATA_FOLDER, `${DATA_FOLDER}/a/b`])
    expect(describeCdi({ mounts }).match(/(?<="hostPath":")[^"]+/g)).toEqual(Object.keys(bound))
    expect(BOUND_FOLDERS.startsWith(`${MOUNT_POINT}/`)).toBe(false)
    expect(['', '/a', '/a/b'].map((path) => fs.statSync(DATA_FOLDER + path))).toMatchObject(
      [uid, uid, user].map((owner) => ({ uid: owner, gid, mode: 0o42775 })),
    )
  })

  it('keep their mode if they exist, and a draft of a crash is used', async () => {
    for (const path of [DATA_FOLDER, `${DATA_FOLDER}.new`]) fs.mkdirSync(path, 0o700)
    await prepare()
    expect(fs.statSync(DATA_FOLDER)).toMatchObject({ uid: own, mode: 0o40700 })
    expect(fs.readdirSync(MOUNT_POINT)).toEqual(['data'])
  })

  it.each(['data', 'data.new', 'data/a', 'data/a/b'])(
    'are refused with a link at %s',
    async (at) => {
      fs.mkdirSync(dirname(`${MOUNT_POINT}/${at}`), { recursive: true })
      fs.symlinkSync(GUEST, `${MOUNT_POINT}/${at}`)
      await expect(prepare()).rejects.toMatchObject({ code: 'bad-folder' })
      expect([fs.statSync(GUEST).mode, fs.readdirSync(GUEST)]).toEqual([0o40700, []])
    },
  )

  it('are not redirected by a link that appears after their check', async () => {
    const moved = `${MOUNT_POINT}/moved`
    const swap = vi.fn().mockImplementationOnce(() => {
      fs.renameSync(DATA_FOLDER, moved)
      fs.symlinkSync(GUEST, DATA_FOLDER)
    })
    expect(Object.values(await prepare(swap))).toEqual([moved, `${moved}/a/b`])
  })
})
