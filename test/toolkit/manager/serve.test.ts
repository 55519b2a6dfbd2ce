/** The manager's process, with the helper of its pod and four operators: all but chain and sockets. */
import { createPrivateKey } from 'node:crypto'
import { recoverTypedDataAddress } from 'viem'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  bytesToHex,
  concatBytes,
  parseHex,
  toBase64,
  toHex,
  utf8ToBytes,
} from '../../../sdk/bytes.ts'
import { EigenxError } from '../../../sdk/errors.ts'
import { DELEGATE_TYPES, delegateDomain } from '../../../sdk/wire/delegation.ts'
import { SESSION_LABEL } from '../../../sdk/wire/limits.ts'
import { decryptOaep } from '../../../sdk/wire/rsa-oaep.ts'
import { type ManagerOptions, startManager } from '../../../toolkit/manager/serve.ts'
import { gateway, postRead, signRead } from '../../helper/delegation/gateway.ts'
import { CONTRACT, createNoxWorld, VERSION } from '../../helper/delegation/kit.ts'
import { attestSession, helperOf, type PodInput } from '../../helper/delegation/pod.ts'
import { makeCluster } from '../../helper/kit.ts'
import { authorityOf } from '../../kit/snp-authority.ts'
import { APP, DOMAIN, FRESH_BLOCK, makeBody, makeRsa } from '../../kms/kit.ts'
import { makeWorld, PROBLEM, post } from '../../kms/world.ts'
import nox from '../../vectors/nox/delegate.json' with { type: 'json' }
import recorded from '../../vectors/nox/recorded.json' with { type: 'json' }

const toml = `app_id = "${APP}"
[chain]
chain_id = ${DOMAIN.chainId}
rpc_urls = ["http://127.0.0.1:1"]
[operators]
avs_address = "${DOMAIN.avs}"
operator_set_id = ${DOMAIN.operatorSetId}
allocation_manager = "${CONTRACT}"
key_registrar = "${CONTRACT}"
epoch_log = "${DOMAIN.epochLog}"
`
const pod = async () => ({ authority: await authorityOf(), toml, freshness: FRESH_BLOCK })

test('a gateway gets its secret from a manager that is configured only through its helper', async () => {
  const world = await createNoxWorld()
  world.state.behaviours[0] = 'wrong share'
  const said: string[] = []
  const asked: unknown[] = []
  const platform = { chainId: nox.chainId, contract: CONTRACT }
  const manager = await startManager({
    tenants: [platform],
    port: 0,
    helper: helperOf(await pod()),
    exchange: world.exchange,
    viewer: (config, options) => async () => {
      asked.push([config.operators.epochLog, options?.delegation])
      return {
        operators: world.operators.map((address, i) => ({
          address,
          url: `http://127.0.0.1:${9000 + i}`,
        })),
        threshold: world.threshold,
        tables: [world.table],
        masterPublicKey: world.publicKey,
        attestationTime: VERSION,
        freshness: undefined,
      }
    },
    log: (text) => said.push(text),
  })
  try {
    expect(asked).toEqual([[DOMAIN.epochLog, expect.objectContaining(platform)]])
    const row = recorded.rows.find(({ noxKms }) => noxKms.status === 200)
    if (row === undefined) throw new Error('no recorded answer')
    const { path, query, headers, body } = row.request
    const answer = await fetch(`http://127.0.0.1:${manager.port}${path}?${query}`, {
      method: 'POST',
      headers: headers as unknown as Record<string, string>,
      body,
    })
    const { encryptedSharedSecret, proof } = await answer.json()
    const key = { key: Buffer.from(recorded.rsaPrivateKeyPkcs8, 'hex'), format: 'der' } as const
    const secret = decryptOaep(
      createPrivateKey({ ...key, type: 'pkcs8' }),
      parseHex(encryptedSharedSecret) ?? new Uint8Array(),
    )
    expect(toHex(secret)).toBe(nox.sharedSecretX)
    const signer = await recoverTypedDataAddress({
      domain: delegateDomain(nox.chainId, `0x${nox.salt.replace(/^0x/, '')}`),
      types: DELEGATE_TYPES,
      primaryType: 'DelegateResponseProof',
      message: { encryptedSharedSecret },
      signature: proof,
    })
    expect(signer).toBe(manager.signer)
    expect(said).toEqual([expect.stringContaining(world.operators[0] ?? '')])
  } finally {
    manager.stop()
  }
})

async function startIn(changes: Partial<PodInput>, options: Partial<ManagerOptions> = {}) {
  const manager = await startManager({
    tenants: [{ chainId: nox.chainId, contract: CONTRACT }],
    port: 0,
    helper: helperOf({ ...(await pod()), ...changes }),
    exchange: () => Promise.reject(new Error('no operator may be contacted')),
    log: () => undefined,
    ...options,
  })
  onTestFinished(manager.stop)
  return manager
}

const noKey = () => () => Promise.reject(new EigenxError('KEY_NOT_READY', 'no key yet', {}))

test('the helper gives no session evidence if the host launched the pod with other initdata', async () => {
  const started = startIn({ hostData: new Uint8Array(32).fill(7) }, { viewer: noKey })
  await expect(started).rejects.toMatchObject({ code: 'INITDATA_MISMATCH' })
})

const pinned = `${toml}master_public_key = "${bytesToHex(makeCluster(1).masterPublicKey)}"\n`

test.each([
  [
    'remove operators.bootstrap_urls',
    `${pinned.replace(/rpc_urls.*/, '')}bootstrap_urls = ["http://127.0.0.1:1"]\n`,
  ],
  ['add the network’s epoch_log', pinned.replace(/epoch_log.*/, '')],
])('a manager that could never serve does not start, and says: %s', async (edit, toml) => {
  await expect(startIn({ toml })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    hint: expect.stringContaining(edit),
  })
})

test('a manager without a view logs why, stays live, and tells the gateway to retry', async () => {
  const log = vi.fn()
  const { port } = await startIn({}, { viewer: noKey, log })
  const url = `http://127.0.0.1:${port}`
  const keys = { ephemeralPubKey: nox.ephemeralPubKey, targetPubKey: '0x' }

  const response = await postRead(url, nox.chainId, await signRead(gateway, nox.chainId, keys))

  expect([response.status, response.headers.get('retry-after')]).toEqual([503, '1'])
  expect((await fetch(`${url}/health`)).status).toBe(200)
  expect(log.mock.calls.flat()).toEqual([
    `polling the EpochLog of tenant ${nox.chainId}:${CONTRACT} failed: KEY_NOT_READY: no key yet`,
    'a read failed: KEY_NOT_READY: no key yet',
  ])
})

test('the manager’s session evidence is refused as a key request', async () => {
  const world = await makeWorld()
  const request = JSON.parse(await attestSession(await pod(), world.rsa.pem))
  const answer = await post(world, '/secrets', request, PROBLEM)
  expect(await answer.json()).toMatchObject({ code: 'REQUEST_INVALID' })
  const { extra_data: _, ...other } = request
  const stripped = await post(world, '/secrets', other, PROBLEM)
  expect(await stripped.json()).toMatchObject({ code: 'REPORT_DATA_MISMATCH' })
  // Version 1 hashes the key and the purpose without a border between them.
  const extraData = utf8ToBytes(SESSION_LABEL)
  const { pem } = world.rsa
  const older = { rsa: world.rsa, extraData, reportDataVersion: 1 as const }
  const { extra_data: __, ...moved } = await makeBody(world.authority, older)
  moved.rsa_pubkey_tmp = toBase64(concatBytes(pem, extraData))
  const shifted = await post(world, '/secrets', moved, PROBLEM)
  expect(await shifted.json()).toMatchObject({ code: 'REQUEST_INVALID' })
})

test('an operator that names another key version is logged once, not for each read', async () => {
  const { exchange, table, threshold, publicKey, operators } = await createNoxWorld()
  const log = vi.fn()
  const viewer = () => async () => ({
    operators: operators.map((address, i) => ({ address, url: `http://127.0.0.1:${9000 + i}` })),
    threshold,
    tables: [{ ...table, version: VERSION + 1, threshold: operators.length }],
    masterPublicKey: publicKey,
    attestationTime: VERSION + 1,
    freshness: undefined,
  })
  const { port } = await startIn({}, { exchange, viewer, log })
  const keys = { ephemeralPubKey: nox.ephemeralPubKey, targetPubKey: toHex(makeRsa().spkiDer) }
  const read = await signRead(gateway, nox.chainId, keys)

  for (let count = 0; count < 2; count++)
    await postRead(`http://127.0.0.1:${port}`, nox.chainId, read)

  expect(log.mock.calls.flat().sort()).toEqual(
    operators.map((address) => expect.stringMatching(`${address}.*another key version`)),
  )
})
