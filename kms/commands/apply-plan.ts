/** The changes that `kms apply` would make to an operator.toml. It writes no file. @module */
import { printable } from '../../sdk/node/printable.ts'
import { parseKmsConfigOf } from '../config/load.ts'
import { describeListChange } from '../config/member-list.ts'
import { diffPolicies, type PolicyChange } from '../config/policy-diff.ts'
import { publishPolicy } from '../config/published-policy.ts'
import { warnOfNewSeats } from '../membership/new-seats.ts'
import type { Network } from '../network/file.ts'
import { replaceAttestation, replaceMemberList } from './apply-section.ts'

/** The operator.toml at `path`, and the network file at `file`. */
type Inputs = { text: string; path: string; network: Network; file: string }
type Print = (line: string) => void

export type Plan = {
  rewritten: string
  /** The parts of the file that change. */
  sections: readonly string[]
  /** Why `--yes` is needed, if it is: the words between the two files' names. */
  needsConsent?: string | undefined
}

/** Prints each change. @throws EigenxError CONFIG_INVALID */
export function planChanges(inputs: Inputs, print: Print): Plan {
  const policy = planAttestation(inputs, print)
  const members = planMemberList({ ...inputs, text: policy.rewritten }, print)
  return {
    rewritten: members.rewritten,
    sections: [...policy.sections, ...members.sections],
    needsConsent: members.needsConsent ?? policy.needsConsent,
  }
}

function planAttestation({ text, path, network, file }: Inputs, print: Print): Plan {
  const before = publishPolicy(parseKmsConfigOf(path, text))
  const rewrite = (
    stricter: readonly string[],
  ): { rewritten: string; changes: readonly PolicyChange[] } => {
    const rewritten = replaceAttestation(text, network.document.attestation ?? {}, path, stricter)
    return {
      rewritten,
      changes: diffPolicies(before, publishPolicy(parseKmsConfigOf(path, rewritten))),
    }
  }
  // Every new guest needs --yes, which must not also drop a floor or a list of the operator's own.
  const widened = rewrite([]).changes.flatMap(({ name, admitsMore }) => (admitsMore ? name : []))
  const { rewritten, changes } = rewrite(widened)
  for (const name of widened.filter((one) => changes.every((change) => change.name !== one)))
    print(printable(`kept         ${name}, which ${file} does not set`))
  for (const { subject, before: was, after: is, admitsMore } of changes) {
    print(printable(`${admitsMore ? 'admits more' : 'admits less'}  ${subject}`))
    print(printable(`             ${was} -> ${is}`))
  }
  if (changes.length === 0) return { rewritten: text, sections: [] }
  const needsConsent = changes.some(({ admitsMore }) => admitsMore) ? 'admits more than' : undefined
  return { rewritten, sections: ['[attestation]'], needsConsent }
}

/** A removal needs consent too, because it can lower the threshold. */
function planMemberList({ text, path, network, file }: Inputs, print: Print): Plan {
  const before = parseKmsConfigOf(path, text).epoch.exactMembers
  const after = network.config.epoch.exactMembers
  if (before && !after)
    print(printable(`kept         epoch.exact_members, which ${file} does not set`))
  const lines = after ? describeListChange(before, after) : []
  if (!after || lines.length === 0) return { rewritten: text, sections: [] }
  for (const line of lines) print(line)
  const staying = after.filter(({ operator }) => before?.some((one) => one.operator === operator))
  const warning = before && warnOfNewSeats(staying.length, after.length - staying.length)
  if (warning) print(warning)
  return {
    rewritten: replaceMemberList(text, after, path),
    sections: ['epoch.exact_members'],
    needsConsent: 'changes the member list of',
  }
}
