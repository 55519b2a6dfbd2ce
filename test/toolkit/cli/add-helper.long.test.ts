import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { builtinModules } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { HELPER_PROGRAM } from '../../../toolkit/image/helper-units.ts'
import { REQUIRED_PARAMETERS } from '../../../toolkit/image/podvm/launcher.ts'
import { runCli } from '../../kit/cli.ts'
import { makeElf, STOCK_PODVM, writeFiles } from '../image/kit.ts'

test('add-helper installs a self-contained program, and check then passes for its anchor', async () => {
  const rootfs = mkdtempSync(join(tmpdir(), 'eigenx-rootfs-'))
  onTestFinished(() => rmSync(rootfs, { recursive: true }))
  writeFiles(rootfs, {
    ...STOCK_PODVM,
    cmdline: REQUIRED_PARAMETERS.join(' '),
    '/lib/systemd/systemd': makeElf(),
    '/usr/bin/node': makeElf(),
  })
  const image = (...args: string[]) => runCli(['image', ...args, rootfs])
  const check = (...args: string[]) => image('check', '--cmdline', join(rootfs, 'cmdline'), ...args)

  expect(await check()).toMatchObject({ code: 1 })
  expect(await image('add-helper')).toMatchObject({
    code: 0,
    err: [expect.stringContaining('tpm2_pcrextend'), expect.stringContaining('iptables-restore')],
  })
  const { code, out } = await check()
  expect(code).toBe(0)
  expect(out.join('\n')).toMatch(/HOST_DATA +not enforced.*PCR 8 +enforced.*starts at boot/s)
  expect(await check('--anchor', 'host_data')).toMatchObject({ code: 1 })

  const file = join(rootfs, HELPER_PROGRAM)
  const program = readFileSync(file, 'utf8')
  expect(program.length).toBeLessThan(3_000_000)
  const imported = [...program.matchAll(/\bfrom"([a-z@][^"]*)"/g)].map(([, name = '']) => name)
  expect(imported.filter((name) => !builtinModules.includes(name.replace('node:', '')))).toEqual([])
  expect(String(execFileSync(process.execPath, [file, '--version']))).toMatch(/^\d+\.\d+\.\d+\n$/)
  rmSync(file)
  expect(await check()).toMatchObject({ code: 1 })
})
