/** Responds to the probes with which monitors find out whether a key route leads to this operator. @module */
import { equalBytes, utf8ToBytes } from '../../sdk/bytes.ts'
import { requestInvalid } from '../../sdk/errors.ts'
import { requireAllowedApp } from '../authorize/fields.ts'
import { asEigenxError } from '../errors.ts'
import { APP_PROBE, ROUTE_PROBE } from '../peer/probe.ts'
import type { RouteHandler } from './guard.ts'
import { type RequestContext, refuse } from './responses.ts'

const PROBE = utf8ToBytes(ROUTE_PROBE)
const HEAD_BYTES = 80

/** A probe is refused like any malformed request, but is neither logged nor counted. */
export function withProbes(
  operator: string,
  handle: RouteHandler<RequestContext>,
  allowedApps?: ReadonlySet<string>,
): RouteHandler<RequestContext> {
  return async (c, admitted) => {
    const [, appId] =
      APP_PROBE.exec(String.fromCharCode(...admitted.body.subarray(0, HEAD_BYTES))) ?? []
    if (appId === undefined && !equalBytes(admitted.body, PROBE)) return handle(c, admitted)
    try {
      if (appId !== undefined) requireAllowedApp(allowedApps, appId)
    } catch (error) {
      return refuse(c, asEigenxError(error))
    }
    return refuse(c, requestInvalid('body', `This probe has reached operator ${operator}.`))
  }
}
