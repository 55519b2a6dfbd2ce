/** How a change of each setting affects which pods an operator accepts. @module */

type Kind =
  /** A switch, and what turning it on does. */
  | 'on-is-more'
  | 'on-is-less'
  /** A minimum (absent is 0), or a maximum. */
  | 'floor'
  | 'ceiling'
  /** A minimum for each position. */
  | 'floors'
  /** An allowlist. */
  | 'choices'
  /** As `choices`, but an empty list means any; or only an absent one does. */
  | 'any-when-empty'
  | 'any-when-absent'
  /** As `choices`, but without it another setting applies. */
  | 'override'
  /** A denylist, or a list of requirements. */
  | 'restrictions'
  /** Required bits, `0x…`. */
  | 'bits'
  /** Bits that may be set. */
  | 'allowed-bits'
  /** A minimum version, such as 1.55.21. */
  | 'version'
  /** The location of revocation data. */
  | 'source'
  /** No order among the values, so a change never counts as admitting less. */
  | 'neutral'

/** `*` stands for one part of a key. */
const RULES: Readonly<Record<string, Kind>> = {
  'attestation.methods': 'choices',
  'attestation.allow_self_asserted_initdata': 'on-is-more',
  'attestation.self_asserted_needs_opt_in': 'on-is-less',
  'attestation.require_hardened_boot': 'on-is-less',
  'attestation.accept_report_data_v1': 'on-is-more',
  'attestation.freshness_seconds': 'ceiling',
  'attestation.minimum_report_version': 'floor',
  'attestation.measurements': 'any-when-empty',
  'attestation.products': 'choices',
  'attestation.minimum_tcb.*.*': 'floor',
  'attestation.minimum_launch_tcb.*.*': 'floor',
  'attestation.tcb_floors': 'restrictions',
  'attestation.crl_dir': 'source',
  'attestation.vcek_dir': 'neutral',
  'attestation.fetch_vceks': 'neutral',
  'attestation.crl_refresh_seconds': 'neutral',
  'attestation.require_crl': 'on-is-less',
  'attestation.crl_grace_days': 'ceiling',
  'attestation.required_mitigations.*': 'bits',
  'attestation.platform_info.required': 'restrictions',
  'attestation.platform_info.refused': 'restrictions',
  'attestation.required_policy': 'restrictions',
  'attestation.allow_smt': 'on-is-more',
  'attestation.signers': 'choices',
  'attestation.vmpls': 'choices',
  'attestation.minimum_firmware.*': 'version',
  'attestation.minimum_guest_abi': 'version',
  'attestation.minimum_guest_svn': 'floor',
  'attestation.id_key_digests': 'any-when-empty',
  'attestation.author_key_digests': 'any-when-empty',
  'attestation.family_ids': 'any-when-empty',
  'attestation.image_ids': 'any-when-empty',
  'attestation.csp_ids': 'any-when-empty',
  'attestation.chip_ids': 'any-when-empty',
  'attestation.tdx.measurements': 'any-when-empty',
  'attestation.tdx.statuses': 'choices',
  'attestation.tdx.grace_days': 'ceiling',
  'attestation.tdx.allowed_advisories': 'any-when-absent',
  'attestation.tdx.denied_advisories': 'restrictions',
  'attestation.tdx.minimum_evaluation_number': 'floor',
  'attestation.tdx.minimum_tee_tcb_svn': 'floors',
  'attestation.tdx.mr_seams': 'any-when-empty',
  'attestation.tdx.rtmr0': 'any-when-empty',
  'attestation.tdx.rtmr1': 'any-when-empty',
  'attestation.tdx.rtmr2': 'any-when-empty',
  'attestation.tdx.rtmr3': 'any-when-empty',
  'attestation.tdx.mr_owners': 'any-when-empty',
  'attestation.tdx.mr_owner_configs': 'any-when-empty',
  'attestation.tdx.xfam': 'allowed-bits',
  'attestation.tdx.allow_pks': 'on-is-more',
  'attestation.tdx.allow_key_locker': 'on-is-more',
  'attestation.tdx.ppids': 'any-when-empty',
  'attestation.tdx.fmspcs': 'any-when-empty',
  'attestation.tdx.collateral_dir': 'neutral',
  'attestation.tdx.collateral_refresh_seconds': 'neutral',
  'attestation.azure.id_key_digests': 'any-when-empty',
  'attestation.azure.mrtds': 'any-when-empty',
  'attestation.azure.minimum_guest_svn': 'floor',
  'attestation.azure.require_secure_boot': 'on-is-less',
  'attestation.azure.allow_console': 'on-is-more',
  'attestation.azure.require_fresh_report': 'on-is-less',
  'attestation.*.images': 'any-when-empty',
  'attestation.aws.products': 'override',
  'attestation.*.products': 'any-when-absent',
  'attestation.*.project_id': 'neutral',
  'attestation.*.audiences': 'choices',
  'attestation.*.minimum_swversion': 'floor',
  'attestation.*.jwks_url': 'neutral',
  'attestation.*.jwks_file': 'neutral',
  'attestation.*.jwks.*': 'neutral',
  'attestation.*.refresh_seconds': 'neutral',
  'attestation.*.max_age_seconds': 'ceiling',
  'policy.allow_digest_only': 'on-is-more',
  'policy.serve_stopped_apps': 'on-is-more',
  'policy.allowed_apps': 'any-when-absent',
  'routes.app_sign': 'on-is-more',
  'routes.ecdsa_legacy': 'on-is-more',
}

/** @returns `undefined` for a key that says nothing about acceptance. */
export function ruleOf(path: string): Kind | undefined {
  const parts = path.split('.')
  const found = Object.entries(RULES).find(([pattern]) => {
    const wanted = pattern.split('.')
    return (
      wanted.length === parts.length && wanted.every((part, i) => part === '*' || part === parts[i])
    )
  })
  return found?.[1]
}
