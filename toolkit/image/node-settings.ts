/**
 * The settings with which a guest starts Node.js, to save memory. `npm run bench -- helper-memory`
 * measures them. Node exits on a flag that it does not know, so every flag must exist in all
 * supported versions.
 * @module
 */

const ALWAYS = [
  // A guest has few vCPUs.
  '--single-threaded',
  '--v8-pool-size=1',
  // Optimizing mcl pays off only with a large operator set.
  '--wasm-tiering-budget=2000000000',
]

/** Node 24 and later need more memory, and have V8's Maglev compiler. */
const FIRST_WITH_MAGLEV = 24
const WITH_MAGLEV = [
  '--optimize-for-size',
  // Drops the bytecode that only the boot needed.
  '--bytecode-old-age=1',
  // Maglev alone compiles hot JavaScript. The other compilers would take about 5 MiB more.
  '--no-opt',
  '--no-sparkplug',
]
const WITHOUT_MAGLEV = ['--max-semi-space-size=2']

/** @param version - Of Node.js, such as 26.1.0, if it is known. */
export function nodeFlags(version: string | undefined): string[] {
  const hasMaglev = Number.parseInt(version ?? '', 10) >= FIRST_WITH_MAGLEV
  return [...ALWAYS, ...(hasMaglev ? WITH_MAGLEV : WITHOUT_MAGLEV)]
}

/** glibc's malloc uses one arena, and returns the 32 KiB blocks of V8's parser to the kernel. */
export const MALLOC_SETTINGS = [
  'MALLOC_ARENA_MAX=1',
  'MALLOC_MMAP_THRESHOLD_=32768',
  'MALLOC_TRIM_THRESHOLD_=262144',
]
