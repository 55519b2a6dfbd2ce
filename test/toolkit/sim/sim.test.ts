import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { shellExports, shellWord } from '../../../sdk/node/shell.ts'
import { openKeyFolder } from '../../../toolkit/sim/key-folder.ts'
import { simulatePod } from '../../../toolkit/sim/pod-release.ts'
import { runCli } from '../../kit/cli.ts'
import { podOf, readerOf } from '../release/kit.ts'

it.each(['/a/b', "ann's app", `it's "$HOME" \\ \`x\``, 'a\nb*'])(
  'a shell reads back %j',
  (text) => {
    const script = `${shellExports({ A: text })}printf %s "$A" ${shellWord(text)}`
    expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(text + text)
  },
)

it('finds a sealed value by the secret that it names, else by its variable', () => {
  const yaml = podOf(0, '{ name: X, value: sealed.A }, { name: B, value: sealed.other }')
  expect(simulatePod({ yaml }, { A: 'first', B: 'second' })).toMatch(/X.*first.*B.*second/s)
  expect(() => simulatePod({ yaml }, { A: 'first' })).toThrow('B is a sealed variable')
})

it('does not take a project folder for its state', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'project-'))
  writeFileSync(join(folder, '.gitignore'), 'node_modules\n')
  const { code, err } = await runCli(['sim', '--state', folder])
  expect([code, err[0], readdirSync(folder)]).toEqual([
    2,
    expect.stringContaining('holds other files'),
    ['.gitignore'],
  ])
  rmSync(folder, { recursive: true })
})

it('a state folder in the project that has its own keys keeps them, with a warning', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'state-'))
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(tmpdir())
  onTestFinished(() => {
    cwd.mockRestore()
    rmSync(folder, { recursive: true })
  })
  writeFileSync(join(folder, 'secrets-key.json'), '')
  const err = vi.fn()
  expect(await openKeyFolder({ ...readerOf({}), err }, folder)).toBe(folder)
  expect(err).toHaveBeenCalledWith(expect.stringContaining('out of images'))
})
