/** The Node process and its environment variables, for code that also loads in browsers. @module */

/** @returns `undefined` in a browser. */
export function findProcess(): NodeJS.Process | undefined {
  const found: NodeJS.Process | undefined = globalThis.process
  return typeof found?.getBuiltinModule === 'function' ? found : undefined
}

/** @returns `undefined` if the variable is not set, and in a browser. */
export function readEnvironment(name: string): string | undefined {
  return findProcess()?.env[name]
}

/** Whether this is Node.js itself. Other runtimes imitate `process`, and Node 20 has no `navigator`. */
export function isNode(): boolean {
  const { bun, deno, node }: Partial<NodeJS.ProcessVersions> = findProcess()?.versions ?? {}
  const agent = globalThis.navigator?.userAgent ?? 'Node.js'
  return node !== undefined && (bun ?? deno) === undefined && agent.startsWith('Node.js')
}
