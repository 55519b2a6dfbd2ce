/** Reads and replaces the parts of a Deployment that nobody has validated yet. Pure. @module */
import { asRecord } from '../../policy/prepare/resources.ts'
import type { Fields } from './merge.ts'

export const listOf = (value: unknown): Fields[] =>
  Array.isArray(value) ? value.map(asRecord) : []

const templateOf = (workload: Fields | undefined): Fields =>
  asRecord(asRecord(workload?.spec).template)

export const podOf = (workload: Fields | undefined): Fields => asRecord(templateOf(workload).spec)

export const withPod = (workload: Fields, pod: Fields): Fields => ({
  ...workload,
  spec: { ...asRecord(workload.spec), template: { ...templateOf(workload), spec: pod } },
})
