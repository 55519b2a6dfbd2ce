/** A genuine signature of each vendor, under the built-in roots. Needs `.ci/install-samples`. */
import { existsSync, readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { AMD_ANCHORS } from '../../certs/amd/anchors.ts'
import { appraiseSnp, DEFAULT_SNP_POLICY } from '../../certs/amd/policy.ts'
import { verifySnp } from '../../certs/amd/verify.ts'
import { INTEL_ANCHORS } from '../../certs/intel/anchors.ts'
import { parseTdxCollateral } from '../../certs/intel/collateral-bundle.ts'
import { verifyTdx, verifyTdxQuote } from '../../certs/intel/verify.ts'
import { readEnvironment } from '../../sdk/environment.ts'
import { refusalOf } from '../kit/errors.ts'
import { flipBit } from '../kms/kit.ts'

const FOLDER = '/var/cache/eigenx-tee/samples'
/** Intel's collateral was valid on this day. */
const NOW = Date.UTC(2023, 5, 28) / 1000
const amd = (name: string) =>
  new Uint8Array(readFileSync(`${FOLDER}/go-sev-guest/verify/testdata/${name}`))
const intel = (name: string) => readFileSync(`${FOLDER}/go-tdx-guest/testing/${name}`)

function readCollateral() {
  const chains = `${intel('test_cases.go')}`.match(/-----BEGIN%20[^"]+/g)?.map(decodeURIComponent)
  const { tcbInfo, signature } = JSON.parse(`${intel('testdata/sample_tcbInfo_response')}`)
  const enclave = JSON.parse(`${intel('testdata/sample_qeIdentity_response')}`)
  return parseTdxCollateral(
    JSON.stringify({
      root_ca_crl: intel('testdata/rootcrl.der').toString('hex'),
      pck_crl: intel('testdata/pckcrl').toString('hex'),
      pck_crl_issuer_chain: chains?.[0],
      tcb_info: JSON.stringify(tcbInfo),
      tcb_info_signature: signature,
      tcb_info_issuer_chain: chains?.[1],
      qe_identity: JSON.stringify(enclave.enclaveIdentity),
      qe_identity_signature: enclave.signature,
      qe_identity_issuer_chain: chains?.[2],
    }),
  )
}

describe.skipIf(!readEnvironment('CI') && !existsSync(FOLDER))(
  'the samples of Debian’s packages',
  () => {
    it('AMD’s report verifies only unchanged, and the default policy refuses its old version', () => {
      const verify = (report: Uint8Array) =>
        verifySnp({ report, certificates: [amd('vcek.testcer')] }, AMD_ANCHORS, NOW).claims
      const report = amd('attestation.bin')
      expect(verify(report)).toMatchObject({ product: 'Milan', signer: 'VCEK' })
      expect(refusalOf(() => verify(flipBit(report, 0x50)))).toMatchInlineSnapshot(`
      {
        "code": "EVIDENCE_INVALID",
        "details": {
          "check": "snp.report-signature",
        },
      }
    `)
      expect(
        refusalOf(() => appraiseSnp(verify(report), DEFAULT_SNP_POLICY)),
      ).toMatchInlineSnapshot(`
      {
        "code": "EVIDENCE_NOT_ALLOWED",
        "details": {
          "check": "snp.policy.report-version",
        },
      }
    `)
    })

    it('Intel’s quote and collateral verify only unchanged, and the TCB is below every level', () => {
      // The file has text after the quote. The length of the signature data is at offset 632.
      const file = intel('testdata/tdx_prod_quote_SPR_E4.dat')
      const quote = new Uint8Array(file.subarray(0, 636 + file.readUInt32LE(632)))
      expect(
        refusalOf(() => verifyTdxQuote(flipBit(quote, 600), INTEL_ANCHORS, NOW)),
      ).toMatchInlineSnapshot(`
      {
        "code": "EVIDENCE_INVALID",
        "details": {
          "check": "tdx.quote-signature",
        },
      }
    `)
      const { claims } = verifyTdx({ quote, collateral: readCollateral() }, INTEL_ANCHORS, NOW)
      expect(claims).toMatchObject({ fmspc: '50806f000000', tcb: { status: 'NotSupported' } })
    })
  },
)
