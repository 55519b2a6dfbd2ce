import { expect, test } from 'vitest'
import * as z from 'zod'
import { type Api, json, toOpenApi } from '../../sdk/openapi.ts'
import { findMisfit } from '../kit/openapi.ts'

const Tag = z.object({ name: z.string() })
const Pet = z.object({ tags: z.array(Tag) })
const path = z.object({ id: z.string().describe('Which one') })
const api: Api = {
  title: 'Pets',
  description: 'An example.',
  schemas: { Pet, Tag },
  routes: [
    {
      method: 'get',
      path: '/pets/{id}',
      summary: 'Read',
      parameters: { path, query: z.object({ full: z.boolean().optional() }) },
      responses: { 200: { description: 'Found', content: json(Pet) } },
    },
    {
      method: 'post',
      path: '/pets/{id}',
      summary: 'Write',
      request: json(z.null()),
      responses: {},
    },
  ],
}

test('a route table becomes an OpenAPI document with references', () => {
  const { paths, components } = toOpenApi(api, '1')
  const content = (schema: object) => ({ 'application/json': { schema } })
  const ref = (name: string) => ({ $ref: `#/components/schemas/${name}` })
  expect(paths).toEqual({
    '/pets/{id}': {
      get: {
        summary: 'Read',
        parameters: [
          {
            name: 'id',
            in: 'path',
            required: true,
            description: 'Which one',
            schema: { type: 'string' },
          },
          { name: 'full', in: 'query', required: false, schema: { type: 'boolean' } },
        ],
        responses: { 200: { description: 'Found', content: content(ref('Pet')) } },
      },
      post: {
        summary: 'Write',
        requestBody: { required: true, content: content({ type: 'null' }) },
        responses: {},
      },
    },
  })
  expect(components).toEqual({
    schemas: {
      Pet: {
        type: 'object',
        required: ['tags'],
        properties: { tags: { type: 'array', items: ref('Tag') } },
      },
      Tag: { type: 'object', required: ['name'], properties: { name: { type: 'string' } } },
    },
  })
})

test.each<[Response, unknown]>([
  [Response.json({ tags: [{ name: 'a' }] }), undefined],
  [Response.json({ tags: [] }, { status: 201 }), expect.stringContaining('status not described')],
  [new Response('text'), expect.stringContaining('text/plain not described')],
  [Response.json({}), expect.stringContaining('expected array')],
  [Response.json({ tags: [{ name: 'a', age: 1 }] }), expect.stringContaining('.tags.0.age not')],
])('validates a response against its route: %#', async (response, misfit) => {
  expect(await findMisfit(api, 'GET', '/pets/7?full=true', response)).toEqual(misfit)
})
