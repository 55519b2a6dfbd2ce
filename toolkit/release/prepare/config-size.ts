/** The size of the pod's eigenx.toml, which grows with every sealed variable and pinned file. Pure. @module */
import { MAX_CONFIG_BYTES } from '../../../helper/config/eigenx-toml.ts'
import { configInvalid } from '../../../sdk/errors.ts'

/** The user's own file is small, so the parser's message would mislead. @throws EigenxError CONFIG_INVALID */
export function checkConfigSize(toml: string): void {
  if (toml.length <= MAX_CONFIG_BYTES) return
  throw configInvalid(
    'eigenx.toml',
    `with the list of each container’s sealed variables and pinned files, the pod’s eigenx.toml is larger than ${MAX_CONFIG_BYTES} bytes`,
    {
      hint: 'Give each container only the variables that it needs. Every line of an env_file counts for each service that has the file, so delete the lines without a value.',
    },
  )
}
