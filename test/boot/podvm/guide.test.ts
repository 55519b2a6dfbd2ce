import { expect, test } from 'vitest'
import { CLOUD_NAMES, CLOUDS } from '../../../toolkit/image/podvm/clouds.ts'
import { commandsOf, guideOf } from './guide.ts'

test.each(CLOUD_NAMES)('the guide for %s builds the podVM, and has no file to write', (cloud) => {
  const names = commandsOf(cloud).map((line) => /^\S+( [a-z][a-z-]*(?= |$)){0,2}/.exec(line)?.[0])
  expect(names).toContain('eigenx-tee image podvm')
  const guide = guideOf(cloud)
  expect(guide).not.toMatch(/```(?:yaml|toml|json)/)
  expect(guide).toContain(`export METHOD=${CLOUDS[cloud].method} `)
  expect(guide).not.toMatch(/(?<!\(\*\*untested\*\*\):\n\n)```bash/)
})

test.each(CLOUD_NAMES)(
  'the guide for %s avoids what uplosi, Helm and the cloud refuse',
  (cloud) => {
    const guide = guideOf(cloud)
    expect(guide).not.toMatch(
      /bucketLocationConstraint|providerSecrets|--set providerConfigs.aws.AWS_SG_IDS/,
    )
    expect(guide).toContain('secrets.existingSecretName=peer-pods-secret')
    expect(guide).toMatch(/\bNAT\b/)
  },
)
