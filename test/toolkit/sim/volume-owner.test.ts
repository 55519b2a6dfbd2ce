import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { claimVolume } from '../../../toolkit/sim/volume-owner.ts'

const parent = mkdtempSync(join(tmpdir(), 'volumes-'))
afterAll(() => rmSync(parent, { recursive: true }))
const claim = async (name: string, appId: string, folder: string) =>
  basename(await claimVolume(parent, name, { appId, folder, isOwn: appId === 'own' }))

it('no app gets the volume of another project', async () => {
  for (const [app, project, expected] of [
    ['own', '/shop', 'data'],
    ['0xb', '/bot', 'data.0xb'],
    ['0xa', '/shop', 'data'],
    ['own', '/bot', 'data.own'],
    ['own', '/shop', 'data'],
    ['0xc', '/shop', 'data.0xc'],
    ['0xA', '/moved', 'data'],
  ] as const)
    expect(await claim('data', app, project)).toBe(expected)
})

it('an app keeps a folder that has no record of its owner', async () => {
  for (const name of ['old', 'old.0xb']) mkdirSync(join(parent, name))
  expect(await claim('old', '0xb', '/bot')).toBe('old.0xb')
  expect(await claim('old', '0xa', '/shop')).toBe('old')
})

it('a damaged record is named', async () => {
  writeFileSync(join(parent, '.bad.json'), '{')
  await expect(claim('bad', '0xa', '/shop')).rejects.toThrow('.bad.json')
})

it('a record of version 0.11.0 still names the volume’s owner', async () => {
  writeFileSync(join(parent, '.stored.json'), '{"project":"../..","app":"0xa"}')
  expect(await claim('stored', '0xb', '/bot')).toBe('stored.0xb')
  expect(await claim('stored', '0xa', '/shop')).toBe('stored')
})
