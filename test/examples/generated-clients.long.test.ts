/** Clients that are generated from openapi.json, with the programs of `.ci/install-generators`. */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createRequestKey } from '../../helper/identity/request-key.ts'
import type { Endpoint } from '../../helper/schemas.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { createSimulator, type Simulator } from '../../toolkit/sim/testing.ts'

const GENERATORS = '/opt/eigenx-tee/generators-1'
const SCRIPTS = {
  Python: `openapi-python-client generate --path openapi.json --meta none --output-path eigenx --fail-on-warning >&2
    python3 call.py "$@"`,
  Go: `mkdir -p eigenx
    oapi-codegen -generate types,client -package eigenx -o eigenx/client.go openapi.json
    CGO_ENABLED=0 go run -trimpath . "$@"`,
}

describe.runIf(existsSync(GENERATORS) || readEnvironment('CI'))('a generated client', () => {
  let simulator: Simulator
  let cwd: string
  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), 'eigenx-clients-'))
    for (const from of [join(GENERATORS, 'module'), new URL('clients', import.meta.url)])
      cpSync(from, cwd, { recursive: true })
    simulator = await createSimulator({ operators: 1, port: 0 })
    const document = await fetch(`${simulator.url}/openapi.json`)
    writeFileSync(join(cwd, 'openapi.json'), await document.text())
  })
  afterAll(async () => {
    rmSync(cwd, { recursive: true })
    await simulator.stop()
  })

  test.each(Object.entries(SCRIPTS))(
    'a generated %s client calls every route on the port',
    { timeout: 600_000 },
    async (_language, script) => {
      const requests: Record<Endpoint, object> = {
        GetMnemonic: {},
        GetAddresses: { count: 2 },
        GetKey: { path: 'queue', algorithm: 'ed25519' },
        ProveKey: { path: 'queue' },
        Attest: { data: 'c0ffee' },
        RequestSession: { publicKey: Buffer.from((await createRequestKey()).publicPem).toString() },
        GetTlsKey: { domain: 'app.example' },
        GetStorageKey: { name: 'files' },
        GetSecret: {},
        Info: {},
        Refresh: {},
        Doctor: {},
        Version: {},
      }
      const line = `PATH=${GENERATORS}/bin:$PATH\n${script}`
      const args = ['-ec', line, 'sh', `${simulator.url}`, JSON.stringify(requests)]
      const responses = JSON.parse((await promisify(execFile)('sh', args, { cwd })).stdout)
      for (const route of ['health', ...Object.keys(requests)])
        expect(responses[route], route).toEqual([200, expect.anything()])
      expect(responses.GetMnemonic[1].mnemonic).toBe(await simulator.client.getMnemonic())
      expect(responses.GetAddresses[1].evm).toHaveLength(2)
      expect(responses.GetKey[1].algorithm).toBe('ed25519')
    },
  )
})
