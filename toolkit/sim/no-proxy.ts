/** Keeps requests for the simulator away from a company's proxy. @module */

const HOSTS = ['127.0.0.1', 'localhost']
const PROXY_VARIABLES = ['http_proxy', 'https_proxy', 'all_proxy']

/**
 * Our own HTTP client exempts these hosts by itself. `fetch` with NODE_USE_ENV_PROXY does not, and
 * neither do curl or cast in a command that the simulator starts.
 */
// biome-ignore lint/style/noProcessEnv: `fetch` reads the list from there, and children inherit it
export function exemptSimulatorFromProxy(env: NodeJS.ProcessEnv = process.env): void {
  if (!PROXY_VARIABLES.some((name) => env[name] || env[name.toUpperCase()])) return

  // Programs disagree about which spelling wins, so each spelling keeps its own hosts.
  const { no_proxy: lowerCase, NO_PROXY: upperCase } = env
  env.no_proxy = addHosts(lowerCase || upperCase)
  env.NO_PROXY = addHosts(upperCase || lowerCase)
}

function addHosts(list = ''): string {
  // curl understands `*` only if it stands alone.
  if (list === '*') return list
  const listed = list.split(/[\s,]+/).filter((host) => host !== '')
  return [...new Set([...listed, ...HOSTS])].join(',')
}
