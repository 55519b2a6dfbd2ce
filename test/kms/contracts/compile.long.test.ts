import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import {
  ARTIFACTS,
  compileContracts,
  REGISTRIES,
  REGISTRY_SOURCES,
} from '../../../kms/contracts/compile.ts'

it('the committed artifacts are what the committed sources compile to, without a warning (npm run generate)', () => {
  expect(JSON.parse(compileContracts())).toEqual(JSON.parse(readFileSync(ARTIFACTS, 'utf8')))
})

it('the committed registry artifacts match their compiled sources (npm run generate)', () => {
  expect(compileContracts(REGISTRY_SOURCES)).toBe(readFileSync(REGISTRIES, 'utf8'))
})
