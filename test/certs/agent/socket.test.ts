/** The Attestation Agent over its socket: a real server on a real socket, honest and otherwise. */
import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { hexToBytes } from '@noble/hashes/utils.js'
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { readSignedFields } from '../../../certs/agent/evidence.ts'
import { MAX_EVIDENCE_BYTES } from '../../../certs/agent/rest.ts'
import { AGENT_SOCKET, createTtrpcSource } from '../../../certs/agent/socket.ts'
import { createEvidenceSource, describeSource, sourceOf } from '../../../certs/agent/source.ts'
import { TSM_FOLDER } from '../../../certs/agent/tsm-folder.ts'
import {
  encodeBytesMessage,
  encodeTtrpcRequest,
  parseBytesMessage,
  parseTtrpcResponse,
} from '../../../certs/agent/ttrpc-messages.ts'
import { bytesToHex, concatBytes, uintBE, utf8ToBytes } from '../../../sdk/bytes.ts'
import { isAgentUrl } from '../../../sdk/loopback.ts'
import { snpVm } from '../../certs/azure/kit.ts'
import { issueTdx } from '../../certs/intel/kit.ts'
import { evidenceJson } from '../../helper/kit.ts'
import { encodeAzureSnpJson } from '../../kit/azure-evidence.ts'
import {
  encodeField,
  encodeFrame,
  encodeResponse,
  type ReceivedRequest,
  readField,
  startTtrpcAgent,
} from '../../kit/ttrpc-agent.ts'

const RAW = Uint8Array.from({ length: 64 }, (_, i) => 255 - i)

// Its keys are slow to make, and an agent's answer is waited for.
beforeAll(() => snpVm())

const running: { stop: () => Promise<void> }[] = []
afterEach(async () => {
  await Promise.all(running.splice(0).map(({ stop }) => stop()))
})

async function agent(answer: (request: ReceivedRequest, socket: Socket) => unknown) {
  const started = await startTtrpcAgent(answer)
  running.push(started)
  return started
}

/** An agent that gives this evidence, as JSON. */
const giving =
  (make: (runtimeData: Uint8Array) => string | Promise<string>) =>
  async ({ payload }: ReceivedRequest, socket: Socket) => {
    const json = await make(readField(payload))
    socket.write(encodeFrame(encodeResponse(encodeField(utf8ToBytes(json)))))
  }

const source = (socketPath: string, timeoutMs = 30_000) =>
  createTtrpcSource({ socketPath, timeoutMs })

describe('the agent at its socket', () => {
  test('attests raw bytes on SNP and TDX with one GetEvidence request', async () => {
    for (const make of [
      evidenceJson,
      async (reportData: Uint8Array) => (await issueTdx({ report: { reportData } })).aaJson(),
    ]) {
      const { socketPath, requests } = await agent(giving(make))
      const evidence = await source(socketPath).collect(RAW)
      expect(readSignedFields(evidence).reportData).toEqual(RAW)
      expect(requests).toEqual([
        {
          streamId: 1,
          service: 'attestation_agent.AttestationAgentService',
          method: 'GetEvidence',
          payload: encodeField(RAW),
          timeoutNano: 30_000_000_000n,
        },
      ])
    }
  })

  test('gives the quote of an Azure vTPM for a digest of the report data', async () => {
    const { socketPath } = await agent(
      giving(async (nonce) => encodeAzureSnpJson(await (await snpVm()).issue({ nonce }))),
    )
    const { tee } = await source(socketPath).collect(RAW, 'vtpm')
    expect(tee).toBe('az-snp-vtpm')
  })

  test('uses the configured source, else the default socket, else the REST API', async () => {
    const { socketPath } = await agent(giving(evidenceJson))
    const named = { source: 'agent', aaUrl: `unix://${socketPath}` } as const
    expect((await createEvidenceSource(named).collect(RAW)).tee).toBe('snp')
    expect(describeSource(named)).toContain(socketPath)
    const unnamed = { source: 'agent', aaUrl: undefined } as const
    expect(describeSource(unnamed, (path) => path === AGENT_SOCKET)).toContain(AGENT_SOCKET)
    expect(describeSource(unnamed, () => false)).toContain('http://127.0.0.1:8006')
    expect((await sourceOf(named.aaUrl).collect(RAW)).tee).toBe('snp')
    await expect(sourceOf('configfs-tsm').collect(RAW, 'vtpm')).rejects.toThrow('reads no vTPM')
    expect(describeSource({ ...unnamed, source: 'configfs-tsm' })).toContain(TSM_FOLDER)
  })

  test.each([
    ['http://127.0.0.1:8006', true],
    ['http://0.0.0.0:8006', false],
    [`unix://${AGENT_SOCKET}`, true],
    ['unix://agent.sock', false],
    ['unix:///a b', false],
    [`unix:///${'a'.repeat(106)}`, true],
    [`unix:///${'a'.repeat(107)}`, false],
  ])('isAgentUrl(%s) is %s', (url, expected) => {
    expect(isAgentUrl(url)).toBe(expected)
  })

  test('reads a fragmented response with unknown fields and trailing bytes', async () => {
    const { socketPath } = await agent(async ({ payload }, socket) => {
      const unknown = encodeField(Uint8Array.of(1, 2, 3), 9)
      const evidence = concatBytes(
        unknown,
        encodeField(utf8ToBytes(evidenceJson(readField(payload)))),
      )
      const frame = encodeFrame(concatBytes(encodeResponse(evidence), unknown))
      for (let at = 0; at < 20; at++) {
        socket.write(frame.subarray(at, at + 1))
        await setImmediate() // The client reads each by itself.
      }
      socket.write(concatBytes(frame.subarray(20), Uint8Array.of(7, 7, 7)))
    })
    const evidence = await source(socketPath).collect(RAW)
    expect(readSignedFields(evidence).reportData).toEqual(RAW)
  })

  test('reads the agent’s TEE type and additional devices', async () => {
    const { socketPath, requests } = await agent(({ method }, socket) => {
      const answer = method === 'GetTeeType' ? 'snp' : '{"nvidia":{"device_evidence_list":[]}}'
      socket.write(encodeFrame(encodeResponse(encodeField(utf8ToBytes(answer)))))
    })
    expect(await source(socketPath).teeName()).toBe('snp')
    expect(await source(socketPath).listDevices?.(RAW)).toEqual(['nvidia'])
    expect(requests.map(({ method, payload }) => [method, payload.length])).toEqual([
      ['GetTeeType', 0],
      ['GetAdditionalEvidence', 66],
    ])
  })

  test('listDevices is empty without devices, and fails with a hint on an old agent', async () => {
    const { socketPath } = await agent((_, socket) =>
      socket.write(encodeFrame(encodeResponse(new Uint8Array()))),
    )
    expect(await source(socketPath).listDevices?.(RAW)).toEqual([])
    const old = await agent((_, socket) =>
      socket.write(encodeFrame(encodeResponse(new Uint8Array(), 12))),
    )
    await expect(source(old.socketPath).listDevices?.(RAW)).rejects.toMatchObject({
      code: 'AGENT_PROTOCOL',
      hint: expect.stringContaining('newer guest components'),
    })
  })

  test.each(['[]', 'null', '7', '{', '{"a b":{}}'])(
    'refuses the malformed device list %s',
    async (devices) => {
      const { socketPath } = await agent(giving(() => devices))
      await expect(source(socketPath).listDevices?.(RAW)).rejects.toMatchObject({
        code: 'AGENT_PROTOCOL',
      })
    },
  )

  test.each(['SNP\u001b[2J', '', 'x'.repeat(33)])(
    'refuses the malformed TEE name %j',
    async (tee) => {
      const { socketPath } = await agent((_, socket) =>
        socket.write(encodeFrame(encodeResponse(encodeField(utf8ToBytes(tee))))),
      )
      await expect(source(socketPath).teeName()).rejects.toMatchObject({
        code: 'AGENT_PROTOCOL',
      })
    },
  )
})

describe('anything else is refused', () => {
  const evidence = () => encodeField(utf8ToBytes(evidenceJson(RAW)))
  const good = () => encodeResponse(evidence())
  const header = (length: number) =>
    concatBytes(uintBE(length, 4), encodeFrame(new Uint8Array()).subarray(4))
  const limit = MAX_EVIDENCE_BYTES + 1024
  const writing = (bytes: () => Uint8Array) => (_: ReceivedRequest, socket: Socket) =>
    void socket.write(bytes())
  const ending = (bytes: () => Uint8Array) => (_: ReceivedRequest, socket: Socket) =>
    void socket.end(bytes())

  test.each<[string, Parameters<typeof startTtrpcAgent>[0], string]>([
    [
      'evidence for other report data',
      giving(() => evidenceJson(RAW.toReversed())),
      'AGENT_PROTOCOL',
    ],
    ['the sample attester', giving(() => '{"svn":"1","report_data":"AA"}'), 'NOT_IN_TEE'],
    ['no evidence', giving(() => ''), 'AGENT_PROTOCOL'],
    ['garbage for evidence', giving(() => '\u0000'), 'AGENT_PROTOCOL'],
    [
      'bytes that are no text',
      writing(() => encodeFrame(encodeResponse(encodeField(Uint8Array.of(0xff, 0xfe))))),
      'AGENT_PROTOCOL',
    ],
    ['an empty response', writing(() => encodeFrame(new Uint8Array())), 'AGENT_PROTOCOL'],
    ['a status', writing(() => encodeFrame(encodeResponse(evidence(), 13))), 'AGENT_PROTOCOL'],
    [
      'a status out of range',
      writing(() => encodeFrame(encodeResponse(evidence(), -1))),
      'AGENT_PROTOCOL',
    ],
    [
      'a status that is no message',
      writing(() =>
        encodeFrame(concatBytes(encodeField(Uint8Array.of(0xff)), encodeField(evidence(), 2))),
      ),
      'AGENT_PROTOCOL',
    ],
    [
      'a status whose code is text',
      writing(() =>
        encodeFrame(concatBytes(encodeField(encodeField(RAW)), encodeField(evidence(), 2))),
      ),
      'AGENT_PROTOCOL',
    ],
    [
      'an answer that is a number',
      writing(() => encodeFrame(encodeResponse(Uint8Array.of(8, 1)))),
      'AGENT_PROTOCOL',
    ],
    [
      'a payload that is a number',
      writing(() => encodeFrame(Uint8Array.of(0x10, 1))),
      'AGENT_PROTOCOL',
    ],
    ['garbage for a response', writing(() => encodeFrame(RAW)), 'AGENT_PROTOCOL'],
    [
      'a response cut short inside',
      writing(() => encodeFrame(good().subarray(0, -1))),
      'AGENT_PROTOCOL',
    ],
    ['another stream', writing(() => encodeFrame(good(), 3)), 'AGENT_PROTOCOL'],
    ['a request', writing(() => encodeFrame(good(), 1, 1)), 'AGENT_PROTOCOL'],
    ['stream data', writing(() => encodeFrame(good(), 1, 3)), 'AGENT_PROTOCOL'],
    ['what is no frame', writing(() => utf8ToBytes('\0\0\0HTTP/1.1 200 OK\r\n')), 'AGENT_PROTOCOL'],
    ['a frame of 4 GiB', writing(() => header(0xff000000)), 'INPUT_TOO_LARGE'],
    ['a frame of a byte too many', writing(() => header(limit + 1)), 'INPUT_TOO_LARGE'],
    ['the largest frame, without its bytes', ending(() => header(limit)), 'AGENT_PROTOCOL'],
    ['half a header', ending(() => encodeFrame(good()).subarray(0, 5)), 'AGENT_PROTOCOL'],
    ['half a frame', ending(() => encodeFrame(good()).subarray(0, 500)), 'AGENT_PROTOCOL'],
    ['hanging up', (_, socket) => socket.destroy(), 'AGENT_PROTOCOL'],
    ['silence', () => {}, 'TIMEOUT'],
    ['silence inside a frame', writing(() => encodeFrame(good()).subarray(0, 500)), 'TIMEOUT'],
  ])('%s', async (_, answer, code) => {
    const { socketPath } = await agent(answer)
    const silent = code === 'TIMEOUT'
    await expect(source(socketPath, silent ? 100 : 30_000).collect(RAW)).rejects.toMatchObject({
      code,
    })
  })

  test('an error names the status but omits the agent’s message', async () => {
    const { socketPath } = await agent((_, socket) =>
      socket.write(encodeFrame(encodeResponse(new Uint8Array(), 13, 'a secret of the guest'))),
    )
    const error = await source(socketPath)
      .collect(RAW)
      .catch((reason: unknown) => reason)
    expect(String(error)).toContain('GetEvidence with INTERNAL')
    expect(JSON.stringify(error)).not.toContain('secret')
  })

  test('a socket without a listener gives AGENT_UNREACHABLE', async () => {
    const { socketPath, stop } = await agent(() => {})
    await stop()
    running.length = 0
    await expect(source(socketPath).collect(RAW)).rejects.toMatchObject({
      code: 'AGENT_UNREACHABLE',
    })
  })

  test('report data of the wrong length throws a RangeError', async () => {
    await expect(source('/nowhere').collect(RAW.subarray(1))).rejects.toThrow(RangeError)
  })
})

test('ttrpc messages match their known protobuf bytes', () => {
  // By hand: tag = field << 3 | wire type; 5 ms are 5,000,000 ns = 0xc0 0x96 0xb1 0x02 as a varint.
  const request = encodeTtrpcRequest({
    service: 'a.B',
    method: 'C',
    payload: encodeBytesMessage(Uint8Array.of(0xee)),
    timeoutNano: 5_000_000n,
  })
  expect(bytesToHex(request)).toBe('0a03612e421201431a030a01ee20c096b102')
  expect(parseTtrpcResponse(hexToBytes('0a02080512020a00'))).toEqual({
    code: 5,
    payload: Uint8Array.of(0x0a, 0),
  })
  expect(parseBytesMessage(hexToBytes('0a01ee'))).toEqual(Uint8Array.of(0xee))
})
