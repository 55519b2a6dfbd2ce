/** Sends requests to an app of the helper as its server would, but without a socket. @module */
import { Readable } from 'node:stream'
import { type App, respond } from '../../../helper/http.ts'

export function inProcess(app: App) {
  return {
    request: async (url: string | URL | Request, init: RequestInit = {}): Promise<Response> => {
      const incoming = Object.assign(
        Readable.from([Buffer.from(await new Response(init.body).arrayBuffer())]),
        {
          method: init.method ?? 'GET',
          url: `${url}`,
          headers: Object.fromEntries(new Headers(init.headers)),
        },
      )
      const { body, ...head } = await respond(app, incoming)
      return new Response(body, head)
    },
  }
}
