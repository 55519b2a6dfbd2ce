import { expect, it } from 'vitest'
import type { Io } from '../../../toolkit/io.ts'
import { checkSource, prepareOffline } from '../../../toolkit/sim/pod-release.ts'
import { podOf } from '../release/kit.ts'

it('simulates a pod with an exec probe, for which the simulator has no flag', async () => {
  const missing = Object.assign(new Error('no such file'), { code: 'ENOENT' })
  const io: Partial<Io> = { readFile: () => Promise.reject(missing) }
  const yaml = `${podOf(0)}      livenessProbe: { exec: { command: [/check] } }\n`
  expect((await prepareOffline(io as Io, {}, yaml)).policyRego).toContain('/check')
})

it('accepts sealed.NAME in a Secret, and as a file only with guarded start, as a release does', () => {
  const secret = '---\n{ kind: Secret, metadata: { name: s }, stringData: { A: sealed.A } }\n'
  const check = (fields: string, guardedStart: boolean) => () =>
    checkSource({
      yaml: `${podOf(0)}      ${fields}\n${secret}`,
      secrets: { A: 'a' },
      guardedStart,
    })
  const file =
    'volumeMounts: [{ name: s, mountPath: /s }]\n  volumes: [{ name: s, secret: { secretName: s } }]'
  expect(check('envFrom: [{ secretRef: { name: s } }]', false)).not.toThrow()
  expect(check(file, true)).not.toThrow()
  expect(check(file, false)).toThrow('sealed file')
})
