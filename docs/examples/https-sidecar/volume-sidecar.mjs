/**
 * The sidecar that the setting `https` adds to a pod. It keeps the certificate in the folder that its
 * argument names, on the pod's volume. The entries are authenticated and hold no secret.
 */
import { createHash } from 'node:crypto'
import { open, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { serve } from './serve.mjs'

/** @returns {Promise<import('eigenx-tee-sdk/tls').CertificateStore>} */
async function openFolder() {
  const [, , folder] = process.argv
  if (!folder) throw new Error('name the folder for the certificate as the first argument')
  /** A file name has at most 255 bytes, and a domain 253. @param {string} name */
  const locate = (name) => join(folder, createHash('sha256').update(name).digest('hex'))
  return {
    get: (name) =>
      readFile(locate(name), 'utf8').catch((error) => {
        if (error.code !== 'ENOENT') throw error
        return undefined
      }),
    async set(name, value) {
      const draft = `${locate(name)}.new`
      await writeFile(draft, value, { flush: true })
      await rename(draft, locate(name))
      // A podVM can end at any moment, and a lost certificate costs another order.
      const handle = await open(folder)
      await handle.sync().finally(() => handle.close())
    },
  }
}

serve(openFolder, { ordersAtOnce: false }).catch((error) => {
  process.stderr.write(`${error.message}\n`)
  process.exit(1)
})
