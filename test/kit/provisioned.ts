import { encodeInitdata } from '../../policy/initdata/parse.ts'
import type { Initdata } from '../../policy/types.ts'
import { bytesToHex } from '../../sdk/bytes.ts'

/** What the Cloud API Adaptor's process-user-data writes into /run/peerpod. */
export function provisionedFiles(
  { toml, digest, data }: Initdata,
  prefix = '',
): Record<string, string> {
  const files = {
    ...Object.fromEntries(
      ['aa.toml', 'cdh.toml', 'policy.rego'].map((name) => [name, data[name] ?? '']),
    ),
    initdata: encodeInitdata(toml),
    'initdata.digest': bytesToHex(digest),
  }
  return Object.fromEntries(Object.entries(files).map(([name, text]) => [prefix + name, text]))
}
