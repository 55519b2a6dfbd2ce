import { expect, it, onTestFinished, vi } from 'vitest'
import { createGcpTpm, GCP_VARIABLES, NV_INDEX } from '../../../certs/agent/gcp-tpm.ts'
import { COMMANDS, quotePcrs, readNv } from '../../../certs/agent/tpm-commands.ts'
import type { Tpm } from '../../../certs/agent/tpm-device.ts'
import { verifyGcpTpm } from '../../../certs/gcp/verify.ts'
import type { HttpExchange } from '../../../sdk/http/node-http.ts'
import {
  createGoogle,
  type Google,
  keyExtensions,
  SIMULATED_ISSUER_URL,
} from '../../../toolkit/sim/gcp.ts'
import { executeCommand, KEY_TEMPLATE, startGcpTpm } from '../../../toolkit/sim/gcp-tpm.ts'
import { NOW } from '../../kit/snp-authority.ts'
import { google, PCRS } from '../gcp/kit.ts'

const DATA = new Uint8Array(32).fill(9)
const foreign = await createGoogle(NOW)
const honest: Tpm = async (command) => executeCommand(google, PCRS, Buffer.from(command))

async function start(changes: Partial<Google> = {}, path = '') {
  const { env, stop } = await startGcpTpm({ ...google, ...changes }, () => PCRS)
  onTestFinished(stop)
  const exchange = vi
    .fn<HttpExchange>()
    .mockResolvedValue({ status: 200, body: google.intermediate })
  return {
    exchange,
    attest: createGcpTpm({
      device: `${env[GCP_VARIABLES.device]}${path}`,
      anchors: google.anchors,
      exchange,
    }),
  }
}

it('concurrent quotes verify, and share one bounded download over HTTPS', async () => {
  const { attest, exchange } = await start()
  for (const evidence of await Promise.all([attest(DATA), attest(DATA)]))
    expect(verifyGcpTpm(evidence, google.anchors, NOW)).toMatchObject({
      extraData: DATA,
      pcrs: PCRS,
    })
  expect(exchange.mock.calls).toMatchObject([
    [{ url: SIMULATED_ISSUER_URL.replace('http', 'https'), maxBytes: 4096 }],
  ])
})

it.each([
  ['a foreign intermediate', { status: 200, body: foreign.intermediate }, /trusted root/],
  ['a redirect', { status: 302, body: google.intermediate }, /HTTP 302/],
])('%s is refused and not cached', async (_, response, message) => {
  const { attest, exchange } = await start()
  exchange.mockResolvedValueOnce(response)
  await expect(attest(DATA)).rejects.toThrow(message)
  expect((await attest(DATA)).intermediate).toEqual(google.intermediate)
})

it.each([
  'http://ca.invalid/00/ca.crt',
  SIMULATED_ISSUER_URL.replace('.com/', '.com.invalid/'),
  SIMULATED_ISSUER_URL.replace('.com/', '.com@ca.invalid/'),
  `${SIMULATED_ISSUER_URL}?more`,
])('the issuer address %s is not fetched', async (issuerUrl) => {
  const { attest, exchange } = await start({
    certificate: await google.certifyKey({ extensions: keyExtensions({ issuerUrl }) }),
  })
  await expect(attest(DATA)).rejects.toThrow(/issuer address/)
  expect(exchange).not.toHaveBeenCalled()
})

it.each<[string, Partial<Google>, string, RegExp]>([
  ['a template of another key', { quote: foreign.quote }, '', /not the certified attestation key/],
  ['an oversized NV index', { certificate: new Uint8Array(4097) }, '', /has 4097 bytes/],
  ['a missing device', {}, '-absent', /cannot be used \(ENOENT\)/],
])('the error names %s', async (_, changes, path, message) => {
  await expect((await start(changes, path)).attest(DATA)).rejects.toThrow(message)
})

it('a command is repeated after TPM_RC_RETRY, five times at most', async () => {
  const retry = Buffer.from('80010000000a00000922', 'hex')
  expect(await readNv(vi.fn(honest).mockResolvedValueOnce(retry), NV_INDEX.certificate)).toEqual(
    google.certificate,
  )
  const busy = vi.fn<Tpm>().mockResolvedValue(retry)
  await expect(readNv(busy, NV_INDEX.certificate)).rejects.toThrow(/0x922/)
  expect(busy).toHaveBeenCalledTimes(5)
})

it('the quote is repeated if a PCR changes before it is read', async () => {
  let [pcrs, quotes] = [PCRS, 0]
  const tpm: Tpm = async (bytes) => {
    const command = Buffer.from(bytes)
    const response = executeCommand(google, pcrs, command)
    if (command.readUInt32BE(6) === COMMANDS.Quote && quotes++ === 0) pcrs = PCRS.with(10, DATA)
    return response
  }
  const quoted = await quotePcrs(tpm, KEY_TEMPLATE, DATA)
  expect(verifyGcpTpm({ ...google, ...quoted }, google.anchors, NOW).pcrs[10]).toEqual(DATA)
})
