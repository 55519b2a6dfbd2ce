/**
 * The sidecar that the setting `https` adds to a pod. It keeps the certificate in the folder that its
 * argument names, on the pod's volume.
 * @module
 */
import type { CertificateStore } from '../../sdk/tls.ts'
import { bufferFailedWrites, openFolder } from './folder.ts'
import { log } from './log.ts'
import { serve } from './serve.ts'

async function openStore(): Promise<CertificateStore> {
  const [, , folder] = process.argv
  if (!folder) throw new Error('name the folder for the certificate as the first argument')
  return bufferFailedWrites(openFolder(folder), log)
}

serve(openStore, { ordersAtOnce: false }).catch((error: Error) => {
  log(error.message)
  process.exit(1)
})
