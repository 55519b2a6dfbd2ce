/** Provisions a software TPM as Google provisions a vTPM. It uses tpm2-tools, not the helper's commands. @module */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { NV_INDEX } from '../../certs/agent/gcp-tpm.ts'
import type { Google } from '../../toolkit/sim/gcp.ts'
import { KEY_TEMPLATE } from '../../toolkit/sim/gcp-tpm.ts'
import { startSwtpm } from './swtpm.ts'

/** @param folder - Keeps the TPM's state for the next `startSwtpm`. */
export async function provisionGcpTpm(folder: string, google: Google): Promise<void> {
  const { tcti, stop } = await startSwtpm(folder, 'tools')
  const tool = (line: string) =>
    execFileSync('tpm2', [...line.split(' '), '-T', tcti], { cwd: folder })
  try {
    tool('createprimary -C e -G ecc256:ecdsa-sha256:null -a 0x50072 -f der -o ak.der')
    const publicKey = await crypto.subtle.importKey(
      'spki',
      readFileSync(join(folder, 'ak.der')),
      { name: 'ECDSA', namedCurve: 'P-256' },
      true,
      ['verify'],
    )
    for (const [index, content] of [
      [NV_INDEX.certificate, await google.certifyKey({ publicKey })],
      [NV_INDEX.template, KEY_TEMPLATE],
    ] as const) {
      writeFileSync(join(folder, 'nv'), content)
      tool(`nvdefine ${index} -C o -s ${content.length} -a ownerread|ownerwrite|authread|no_da`)
      tool(`nvwrite ${index} -C o -i nv`)
    }
    tool('shutdown -c')
  } finally {
    await stop()
  }
}
