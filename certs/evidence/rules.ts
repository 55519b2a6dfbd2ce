/**
 * The checks of evidence by their stable names: the source of each rule, and its error message. A
 * leading `*` stands for any document or certificate that is checked in that way. The rules of an
 * appraisal carry their own messages.
 * @module
 */

export type RuleText = { source: string; message?: string; hint?: string }

const PCK_PROFILE = 'Intel SGX PCK Certificate and CRL Profile'
const PCS_API = 'Intel SGX and TDX PCS API version 4'
const AMD_LEAVES = 'AMD 57230, VCEK and VLEK certificates'
const AMD_CRLS = 'AMD 57230, certificate revocation lists'
const QUOTE_FORMAT = 'Intel TDX DCAP Quoting Library API, quote format'
const TOKEN_CLAIMS = 'Confidential Space, attestation token claims'
const OPERATOR = 'operator policy'
const NITRO_TPM = 'EC2 User Guide, NitroTPM Attestation Document'

export const RULES = {
  'aws.root': {
    source: 'pinned trust anchors',
    message: 'the certificate chain of the NitroTPM document does not start at a trusted root',
    hint: 'Simulated instances have a root of their own; production trusts only the AWS Nitro root.',
  },
  'aws.chain-signature': {
    source: 'RFC 5280, 6.1.3',
    message: 'a certificate of the NitroTPM document is not issued by the one before it',
  },
  'aws.chain-constraints': {
    source: 'RFC 5280, 6.1.4',
    message:
      'a certificate of the NitroTPM document is used against its basic constraints or key usage',
  },
  'aws.chain-validity': {
    source: 'RFC 5280, 4.1.2.5',
    hint: 'A document expires after three hours. Check the clock, or give `verify` the time with --at.',
  },
  'aws.document-signature': {
    source: 'RFC 9052, 4.4',
    message: 'the NitroTPM document is not signed by the key of its certificate',
  },
  'aws.document-kind': {
    source: NITRO_TPM,
    message:
      'the document is not from a NitroTPM: it has no nitrotpm_pcrs, or the pcrs of a Nitro Enclave',
  },
  'aws.user-data': { source: 'docs/explanation/protocol.md' },
  'initdata.nitrotpm-pcr8': { source: 'docs/explanation/protocol.md' },
  'azure.tdreport-hashes': {
    source: 'Intel TDX Module ABI, TDREPORT_STRUCT',
    message: 'the hashes in the TDREPORT do not match its contents',
  },
  'azure.tdreport-equals-quote': {
    source: 'Intel TDX Module ABI, TDREPORT_STRUCT',
    message: 'the quote was made from another TDREPORT',
  },
  'azure.hardware': {
    source: 'Microsoft, CVM guest attestation design',
    message: 'the report is of another kind of hardware than the evidence',
  },
  'azure.runtime-data-hash': {
    source: 'Microsoft, CVM guest attestation design',
    message: 'the hardware report does not vouch for the runtime data',
  },
  'azure.quote-signature': {
    source: 'RFC 8017, RSASSA-PKCS1-v1_5',
    message: 'the quote is not signed by the vTPM of the report',
  },
  'azure.quote-pcr-selection': {
    source: 'TCG TPM 2.0 Library, Part 2',
    message: 'the quote does not cover all PCRs',
  },
  'azure.quote-pcr-digest': {
    source: 'TCG TPM 2.0 Library, Part 2',
    message: 'the PCR values do not match the quote',
  },
  'azure.user-data-equals-nonce': {
    source: 'CoCo az-snp-vtpm evidence, version 2',
    message: 'the hardware report was made for another request than the quote',
  },
  'ecdsa.challenge-age': {
    source: 'docs/explanation/protocol.md, The ecdsa method',
    hint: 'Sign a new challenge with the current time.',
  },
  'ecdsa.public-key': {
    source: 'SEC 1, 2.3.4',
    message: 'the public key is not a point of secp256k1',
  },
  'ecdsa.signature': {
    source: 'SEC 1, 4.1.4',
    message: 'the signature is not one over this request by this key',
  },
  'initdata.host-data': { source: 'CoCo initdata specification, SNP' },
  'initdata.mr-config-id': { source: 'CoCo initdata specification, TDX' },
  'initdata.pcr8': { source: 'CoCo initdata specification, Azure vTPM' },
  'initdata.enforced-by-image': { source: OPERATOR },
  'initdata.image-binds-initdata': { source: OPERATOR },
  'report-data.nonce': { source: 'docs/explanation/protocol.md, Report data on Azure' },
  'snp.crl.number': {
    source: 'RFC 5280, 5.2.3',
    message: 'a newer revocation list of this series was seen before',
  },
  'snp.crl.issuer': {
    source: AMD_CRLS,
    message: 'the revocation list was not issued by the root of its product line',
  },
  'snp.crl.signature': {
    source: 'RFC 8017, RSASSA-PSS',
    message: 'the revocation list is not signed by AMD',
  },
  'snp.crl.issued': {
    source: 'RFC 5280, 5.1.2.4',
    message: 'the revocation list is not valid yet',
    hint: 'Compare the clock.',
  },
  'snp.crl.leaf': { source: AMD_CRLS, message: 'AMD revoked a certificate of the chain' },
  'snp.crl.present': { source: OPERATOR, hint: 'The operator must load the current list.' },
  'snp.crl.seen-before': {
    source: 'RFC 5280, 5.3.1',
    message: 'AMD revoked the CA that signed the certificate',
  },
  'snp.crl.current': {
    source: 'RFC 5280, 5.1.2.5',
    message: 'this operator’s CRL has expired',
    hint: 'The operator must load the current list.',
  },
  'snp.report-signature': {
    source: 'AMD 56860, ATTESTATION_REPORT',
    message: 'the report is not signed by the key of its certificate',
  },
  'snp.signer': {
    source: 'AMD 56860, ATTESTATION_REPORT',
    hint: 'The host must let the firmware sign with a VCEK or a VLEK.',
  },
  'snp.signature-form': {
    source: 'AMD 56860, ATTESTATION_REPORT',
    message: 'the signature is not two P-384 scalars',
  },
  'snp.cpu-known': {
    source: 'AMD 56860, CPUID_FAM_ID and CPUID_MOD_ID',
    message: 'the report is from a processor that this verifier does not support',
  },
  'snp.one-leaf': {
    source: AMD_LEAVES,
    hint: 'Send the VCEK or VLEK certificate of the report; authorities other than the pinned ones are refused.',
  },
  'snp.leaf-issuer': {
    source: AMD_LEAVES,
    message: 'the certificate names no trusted CA as its issuer',
  },
  'snp.leaf-kind-equals-signer': { source: AMD_LEAVES },
  'snp.product': {
    source: AMD_LEAVES,
    message: 'the certificate is of another product line than the report',
  },
  'snp.leaf-signature': {
    source: 'RFC 8017, RSASSA-PSS',
    message: 'the certificate is not signed by AMD',
  },
  'snp.leaf-kind-equals-issuer': {
    source: AMD_LEAVES,
    message: 'subject and issuer of the certificate disagree about its kind',
  },
  'snp.leaf-product-name': { source: AMD_LEAVES, message: 'the certificate names another product' },
  'snp.leaf-tcb-equals-reported': {
    source: AMD_LEAVES,
    message: 'the certificate is for another TCB than the report states',
    hint: 'Fetch the certificate for the reported TCB of this chip.',
  },
  'snp.leaf-hwid-equals-chip-id': { source: AMD_LEAVES },
  'snp.tcb-order': {
    source: 'AMD 56860, TCB_VERSION',
    message:
      'the reported TCB exceeds the committed one, or the committed TCB exceeds the current one',
  },
  'snp.firmware-order': {
    source: 'AMD 56860, CURRENT_MAJOR to COMMITTED_BUILD',
    message: 'the committed firmware version exceeds the current one',
  },
  'snp.leaf-validity': {
    source: 'RFC 5280, 4.1.2.5',
    hint: 'Fetch the current certificate from the host or AMD; also compare the clock.',
  },
  'snp.intermediate-validity': {
    source: 'RFC 5280, 4.1.2.5',
    hint: 'Fetch the current certificate from the host or AMD; also compare the clock.',
  },
  'snp.root-validity': {
    source: 'RFC 5280, 4.1.2.5',
    hint: 'Fetch the current certificate from the host or AMD; also compare the clock.',
  },
  'snp.crl.intermediate': { source: AMD_CRLS, message: 'AMD revoked a certificate of the chain' },
  'snp.policy.tcb-floor': { source: OPERATOR },
  'tdx.pck-chain.leaf': {
    source: PCK_PROFILE,
    message: 'the quote does not carry a PCK certificate',
  },
  'tdx.pck-chain.leaf-name': {
    source: PCK_PROFILE,
    message: 'the first certificate is not a PCK certificate of the Platform CA',
  },
  'tdx.pck-chain.leaf-signature': {
    source: 'RFC 5758, ECDSA',
    message: 'the PCK certificate is not signed by the Platform CA',
  },
  'tdx.pck-crl.of-platform-ca': {
    source: PCK_PROFILE,
    message: 'the CRL is from another CA than the PCK certificate',
  },
  'tdx.qe-vendor': { source: QUOTE_FORMAT, message: "the quote is not of Intel's quoting enclave" },
  'tdx.qe-report-signature': {
    source: QUOTE_FORMAT,
    message: 'the report of the quoting enclave is not signed by the PCK of the platform',
  },
  'tdx.attestation-key-binding': {
    source: QUOTE_FORMAT,
    message: 'the quoting enclave does not vouch for this attestation key',
  },
  'tdx.attestation-key': {
    source: 'SEC 1, 3.2.2',
    message: 'the attestation key is not a point of P-256',
  },
  'tdx.quote-signature': {
    source: QUOTE_FORMAT,
    message: 'the quote is not signed by its attestation key',
  },
  'tdx.qe-not-debug': {
    source: 'Intel SDM, SGX ATTRIBUTES',
    message: 'the quoting enclave runs in debug mode: its key is not secret',
  },
  'tdx.collateral': { source: PCS_API },
  'tdx.collateral.seen-before': {
    source: PCS_API,
    message: 'the collateral is of an older TCB recovery event than the operator knows',
  },
  'tdx.platform-equals-collateral': {
    source: PCS_API,
    message: 'the collateral is for another kind of platform',
  },
  'tdx.qe-mrsigner': {
    source: PCS_API,
    message: "the enclave is not signed by Intel's quoting enclave signer",
  },
  'tdx.qe-isvprodid': { source: PCS_API, message: 'the enclave is not the TD quoting enclave' },
  'tdx.qe-miscselect': {
    source: PCS_API,
    message: "the MISCSELECT of the quoting enclave differs from Intel's QE identity",
  },
  'tdx.qe-attributes': {
    source: PCS_API,
    message: "the attributes of the quoting enclave differ from Intel's QE identity",
  },
  'tdx.module-identity-now': { source: PCS_API, message: "the TDX module is not Intel's" },
  'tdx.tcb-status': { source: PCS_API },
  'tdx.root-crl.signature': {
    source: PCK_PROFILE,
    message: 'the CRL is not signed by its CA',
  },
  'tdx.pck-crl.signature': {
    source: PCK_PROFILE,
    message: 'the CRL is not signed by its CA',
  },
  'tdx.module-identity': { source: PCS_API, message: "the TDX module is not Intel's" },
  'tdx.event-log-replay': { source: 'Intel TDX Module ABI, TDG.MR.RTMR.EXTEND' },
  'token.algorithm': {
    source: 'RFC 7515, section 4.1.1',
    message: 'the token is not signed by an algorithm of its issuers',
  },
  'token.signature': {
    source: 'RFC 7515, section 5.2',
    message: 'the signature of the token does not verify',
  },
  'token.issuer': { source: 'RFC 7519, section 4.1', message: 'the token is from another issuer' },
  'token.audience': {
    source: 'RFC 7519, section 4.1',
    message: 'the token is not for operators alone',
  },
  'token.times': {
    source: 'RFC 7519, section 4.1',
    message: 'the token does not state its validity period',
  },
  'token.not-expired': {
    source: 'RFC 7519, section 4.1',
    message: 'the token has expired',
    hint: 'Request a fresh token from the launcher: each token is valid for one start.',
  },
  'token.not-before': { source: 'RFC 7519, section 4.1', message: 'the token is not valid yet' },
  'token.issued-at': {
    source: 'RFC 7519, section 4.1',
    message: 'the token was issued in the future',
  },
  'token.lifetime': {
    source: OPERATOR,
    message: 'the lifetime of the token exceeds the maximum',
  },
  'token.software-name': {
    source: TOKEN_CLAIMS,
    message: 'the guest is not a Confidential Space image',
  },
  'token.hardware-model': { source: TOKEN_CLAIMS, message: 'the guest does not run on TDX' },
  'token.attester-tcb': {
    source: TOKEN_CLAIMS,
    message: 'the evidence behind the token is not rooted in Intel hardware',
  },
  'token.tcb-status': {
    source: 'Intel Trust Authority, gcp_attester_tcb_status',
    message: 'the platform is not up to date',
  },
  'token.software-version': {
    source: OPERATOR,
    message: 'the Confidential Space image is older than the operator allows',
  },
  'token.secure-boot': { source: TOKEN_CLAIMS, message: 'the guest booted without secure boot' },
  'token.debug-state': { source: 'RFC 9711, section 4.2.8', message: 'the guest can be debugged' },
  'token.support-attributes': {
    source: TOKEN_CLAIMS,
    message: 'the Confidential Space image is not a stable one',
  },
  'token.project': { source: OPERATOR, message: 'the guest runs in another project' },
  'token.nonce': { source: 'docs/how-to/confidential-space.md' },
  'token.app': { source: 'docs/how-to/confidential-space.md' },
  '*.signer-name': {
    source: PCK_PROFILE,
    message: 'the collateral is not signed by a TCB signing certificate',
  },
  '*.signer-signature': {
    source: 'RFC 5758, ECDSA',
    message: 'the TCB signing certificate is not signed by the root',
  },
  '*.length': { source: PCK_PROFILE, message: 'the chain is not a certificate and the root' },
  '*.root': {
    source: 'pinned trust anchors',
    message: 'the chain does not end in a trusted root',
    hint: "Pre-production and simulated platforms have roots of their own; production trusts Intel's alone.",
  },
  '*.root-self-signed': {
    source: PCK_PROFILE,
    message: 'the root does not sign itself under its own name',
  },
  '*.platform-ca-name': { source: PCK_PROFILE },
  '*.platform-ca-signature': {
    source: 'RFC 5758, ECDSA',
    message: 'the Platform CA is not signed by the root',
  },
  '*.validity': {
    source: 'RFC 5280, 4.1.2.5',
    hint: 'Fetch the current one; also compare the clock.',
  },
  '*.signature': {
    source: PCS_API,
    message: 'the collateral is not signed by the TCB signing certificate',
  },
  '*.not-revoked': { source: 'RFC 5280, 6.3' },
  '*.issuer': { source: PCK_PROFILE, message: 'the CRL is from another CA' },
} satisfies Record<string, RuleText>
