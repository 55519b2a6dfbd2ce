/** `image check`. @module */
import { printable } from '../../sdk/node/printable.ts'
import { type CheckOptions, checkImage, type ImageReport } from '../image/check.ts'
import { readText } from '../image/input.ts'
import type { ExitCode, Io } from '../io.ts'

const ANCHORS = [
  { anchor: 'host_data', label: 'HOST_DATA', platform: 'SEV-SNP' },
  { anchor: 'mr_config_id', label: 'MRCONFIGID', platform: 'TDX' },
  { anchor: 'pcr8', label: 'PCR 8', platform: 'Azure vTPM' },
  { anchor: 'nitro_tpm', label: 'NitroTPM', platform: 'AWS NitroTPM' },
] as const

/** @param options - Its `cmdline` is the path of a file. */
export async function runImageCheck(
  io: Io,
  image: string,
  options: CheckOptions,
): Promise<ExitCode> {
  const cmdline = options.cmdline === undefined ? undefined : readText('--cmdline', options.cmdline)
  const report = await checkImage(image, { ...options, cmdline })
  printReport(io, report)
  for (const warning of report.warnings) io.err(`Warning: ${printable(warning)}`)
  return report.findings.length + report.helper.problems.length === 0 ? 0 : 1
}

export function printReport(io: Io, report: ImageReport): void {
  const { layout, findings, anchors, helper, volumeProblems } = report
  const row = (label: string, text: string): void => io.out(`${label.padEnd(12)}${printable(text)}`)
  for (const { code, path, message } of findings)
    io.out(`${code}  ${printable(path)}\n  ${printable(message)}`)
  row('Layout', layout === 'kata' ? 'Kata' : 'podVM')
  for (const { anchor, label } of ANCHORS)
    row(label, anchors[anchor] === undefined ? 'enforced' : `not enforced: ${anchors[anchor]}`)
  if (!helper.installed) row('Helper', 'not installed')
  else if (helper.problems.length === 0) row('Helper', 'starts at boot')
  for (const problem of helper.problems) row('Helper', `will not start: ${problem}`)
  row(
    'Volumes',
    volumeProblems.length === 0 ? 'supported' : `not supported: ${volumeProblems.join('; ')}`,
  )
  row('Hardened', 'unknown: it depends on the firmware and the kernel command line')
  const enforced = ANCHORS.filter(({ anchor }) => anchors[anchor] === undefined)
  io.out(
    findings.length > 0
      ? 'This image does not qualify for enforces_initdata = true.'
      : `This image qualifies for enforces_initdata = true only with ${enforced.map(({ platform }) => platform).join(' or ')} evidence.`,
  )
}
