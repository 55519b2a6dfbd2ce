import { expect, test } from 'vitest'
import { exemptSimulatorFromProxy } from '../../../toolkit/sim/no-proxy.ts'

const PROXY = 'http://127.0.0.1:3128'
const LOOPBACK = '127.0.0.1,localhost'

test.each<[NodeJS.ProcessEnv, string | undefined, string | undefined]>([
  [{}, undefined, undefined],
  [{ HTTP_PROXY: PROXY }, LOOPBACK, LOOPBACK],
  [{ all_proxy: PROXY, no_proxy: '*' }, '*', '*'],
  [{ https_proxy: PROXY, NO_PROXY: 'a, 127.0.0.1' }, `a,${LOOPBACK}`, `a,${LOOPBACK}`],
  [{ http_proxy: PROXY, no_proxy: 'a', NO_PROXY: 'b' }, `a,${LOOPBACK}`, `b,${LOOPBACK}`],
])('with %j, the hosts without a proxy are %s and %s', (env, lowerCase, upperCase) => {
  exemptSimulatorFromProxy(env)
  expect([env.no_proxy, env.NO_PROXY]).toEqual([lowerCase, upperCase])
})
