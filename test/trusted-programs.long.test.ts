import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { rewrite } from '../scripts/bundle.ts'
import { type Contents, ROOT, readPackage } from '../scripts/contents.ts'
import { asComment, noticesOf } from '../scripts/notices.ts'
import { formatList, listPath, measureContents } from '../scripts/trusted-programs.ts'

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')

describe.each(['helper', 'kms', 'toolkit/manager'] as const)('%s/main.ts', (program) => {
  let contents: Contents
  beforeAll(async () => {
    contents = await measureContents(program)
  })

  test('the program’s contents match its committed list (npm run generate)', () => {
    expect(read(listPath(program))).toBe(formatList(program, contents))
    const totals = `\`${listPath(program)}\` . ${contents.files.length} . \\S+ . ${contents.packages.length} `
    expect(read('docs/reference/trusted-programs.md')).toMatch(new RegExp(totals))
  })

  test('contains only its own folder and the shared ones', () => {
    // The manager finds operators with the helper's code.
    const borrowed = program === 'toolkit/manager' ? ['helper/', 'toolkit/io.ts'] : []
    const allowed = [`${program}/`, 'sdk/', 'certs/', 'policy/', ...borrowed]
    const isAllowed = (file: string) => allowed.some((prefix) => file.startsWith(prefix))
    expect(contents.files.filter((file) => !isAllowed(file))).toEqual([])
  })

  test('has no WebSocket client', () => {
    expect(contents.packages.map(({ name }) => name)).not.toContain('ws')
  })

  if (program === 'helper')
    test('has at most 16 packages, and the evidence verifier only in its child process', () => {
      const isVerifier = (file: string) => /^certs\/(.+\/)?verify\.ts$/.test(file)
      expect(contents.files.filter(isVerifier)).toEqual([])
      expect(contents.child?.files.filter(isVerifier)).toContain('certs/verify.ts')
      expect(contents.packages.length).toBeLessThanOrEqual(16)
    })

  test('has a header that names only files of the program', () => {
    const named = [...read(`${program}/main.ts`).matchAll(/`([\w/-]+\.ts)`/g)]
      .map(([, path = '']) => path)
      .filter((path) => !path.endsWith('/main.ts'))
    expect(named.filter((path) => !contents.files.includes(`${program}/${path}`))).toEqual([])
  })
})

test('the share core contains what its list says, and no request handling (npm run generate)', async () => {
  const contents = await measureContents('kms/epoch')
  expect(read(listPath('kms/epoch'))).toBe(formatList('kms/epoch', contents))
  const services = /^kms\/(http|authorize|releases|tokens|audit|collateral|commands)\//
  expect(contents.files.filter((file) => services.test(file))).toEqual([])
})

test('a rewrite of a library fails when its pattern no longer matches', () => {
  expect(rewrite('a(b)', /\((\w)\)/, '[$1]')).toBe('a[b]')
  expect(() => rewrite('a', /b/, '')).toThrow('no longer matches')
})

describe('licence notices', () => {
  const noticesFor = (name: string) => noticesOf([readPackage(`node_modules/${name}`)])

  test.each([
    ['node-forge', /Digital Bazaar.+Redistributions in binary form/s],
    ['mcl-wasm', /MITSUNARI Shigeo.+Redistributions in binary form/s],
    ['@bufbuild/protobuf', /Buf Technologies.+Google Inc.+END OF TERMS AND CONDITIONS/s],
    ['pg-types', /Brian M. Carlson.+Permission is hereby granted/s],
  ])('licence notices have the copyright and the terms of %s', (name, text) => {
    expect(noticesFor(name)).toMatch(text)
  })

  test('a package without a licence text is refused', () => {
    const unknown = { ...readPackage('node_modules/@sigstore/verify'), name: 'unknown' }
    expect(() => noticesOf([unknown])).toThrow('has no licence text')
  })

  test('licence notices stay inside their comment, in ASCII', () => {
    expect(asComment('© Hörl */ code\n')).toBe('/*!\n(c) H\\u00f6rl * / code\n*/\n')
  })
})
