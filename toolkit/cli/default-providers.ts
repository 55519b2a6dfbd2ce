/** The RPC providers of a `release` command that names none. @module */
import { parse } from 'smol-toml'
import * as z from 'zod'
import { type Io, readIfThere } from '../io.ts'

const FILE = { field: 'a network file', maxBytes: 256 * 1024 }
const Providers = z.object({ chain: z.object({ rpc_urls: z.array(z.string()) }) })

/** Reads `chain.rpc_urls` of ./network.toml. A command that needs no default works without the file. */
export async function readDefaultProviders(io: Io): Promise<readonly string[]> {
  try {
    return Providers.parse(parse((await readIfThere(io, 'network.toml', FILE)) ?? '')).chain
      .rpc_urls
  } catch {
    return []
  }
}
