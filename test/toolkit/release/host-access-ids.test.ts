/** The ids of the host's permissions are on chain, so rewording a finding must not change one. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { FINDING_TEXTS } from '../../../policy/finding-texts.ts'
import { finding, withSeverity } from '../../../policy/findings.ts'
import { listHostAccess } from '../../../toolkit/release/folder/host-access.ts'

/** As version 0.7.0 computes them. */
const IDS = {
  BLANK_VOLUME: 'BLANK_VOLUME:cad1f2f0',
  'BLANK_VOLUME:served': 'BLANK_VOLUME:f97ed9dd',
  BOOT_VALUES: 'BOOT_VALUES:4fdec51f',
  CONTAINER_PRIVILEGED: 'CONTAINER_PRIVILEGED:13b0fbf7',
  ENV_OPEN: 'ENV_OPEN:4a05d031',
  ENV_PATTERN: 'ENV_PATTERN:dfddfb3a',
  'ENV_PATTERN:listed': 'ENV_PATTERN:5a7ad7ed',
  'EXEC_ALLOWED:request': 'EXEC_ALLOWED:657bfc4d',
  HOST_FILE: 'HOST_FILE:8a639c2d',
  HOST_FILES: 'HOST_FILES:b2713851',
  IMAGE_SWAP: 'IMAGE_SWAP:71af3946',
  LOG_RECIPIENT: 'LOG_RECIPIENT:ce11321d',
  PERSISTENT_VOLUME: 'PERSISTENT_VOLUME:16d5a51e',
  'PERSISTENT_VOLUME:served': 'PERSISTENT_VOLUME:ca21b9a8',
  VOLUME_IN_HOST_FOLDER: 'VOLUME_IN_HOST_FOLDER:949d2dcd',
}

test.each(Object.entries(IDS))('%s keeps its id when its message changes', (kind, id) => {
  const spy = vi.spyOn(Object(FINDING_TEXTS)[kind], 'message').mockReturnValue('Other words.')
  onTestFinished(() => spy.mockRestore())
  const found = withSeverity(Reflect.apply(finding, undefined, [kind, '', 'x']), 'warn')
  expect(listHostAccess(Object({ findings: [found] }))).toMatchObject([
    { id, text: 'Other words.' },
  ])
})
