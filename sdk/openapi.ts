/** An HTTP API as a table of routes with zod schemas, and its OpenAPI 3.1 document. @module */
import * as z from 'zod'

/** By media type. */
export type Content = Readonly<Record<string, z.ZodType>>
export type ApiResponse = { description: string; content?: Content }

export type ApiRoute = {
  method: 'get' | 'post'
  /** With parameters in braces: `/blob/{hash}`. */
  path: string
  summary: string
  operationId?: string
  deprecated?: boolean
  parameters?: { path?: z.ZodObject; query?: z.ZodObject; header?: z.ZodObject }
  request?: Content
  responses: Readonly<Partial<Record<number | 'default', ApiResponse>>>
}

export type Api = {
  title: string
  description: string
  /** Listed once under `components`, and referred to by name. */
  schemas?: Readonly<Record<string, z.ZodType>>
  routes: readonly ApiRoute[]
}

type JsonSchema = z.core.JSONSchema.JSONSchema
type Json = Readonly<Record<string, unknown>>

export const json = (schema: z.ZodType): Content => ({ 'application/json': schema })
export const TEXT: Content = { 'text/plain': z.string() }
export const BINARY: Content = { 'application/octet-stream': z.string().meta({ format: 'binary' }) }

/** Input mode leaves `z.object` open, so a client that validates accepts fields added later. */
const OPTIONS = { io: 'input' } as const
const uri = (name: string): string => `#/components/schemas/${name}`

export function toOpenApi(
  { title, description, schemas = {}, routes }: Api,
  version: string,
): Json {
  const names = z.registry<{ id: string }>()
  for (const [id, schema] of Object.entries(schemas)) names.add(schema, { id })
  const schemaOf = (schema: z.ZodType): JsonSchema => {
    const name = names.get(schema)?.id
    return name === undefined ? embedded(z.toJSONSchema(schema, OPTIONS)) : { $ref: uri(name) }
  }
  const contentOf = (content: Content) =>
    mapValues(content, (schema) => ({ schema: schemaOf(schema) }))
  const paths: Record<string, Json> = {}
  for (const { method, path, parameters, request, responses, ...about } of routes) {
    const operation = {
      ...about,
      ...(parameters && { parameters: parametersOf(parameters) }),
      ...(request && { requestBody: { required: true, content: contentOf(request) } }),
      responses: mapValues(responses, ({ description, content }) => ({
        description,
        ...(content && { content: contentOf(content) }),
      })),
    }
    paths[path] = { ...paths[path], [method]: operation }
  }
  const components = mapValues(z.toJSONSchema(names, { ...OPTIONS, uri }).schemas, embedded)
  return {
    openapi: '3.1.0',
    info: { title, version, description, license: { name: 'MIT', identifier: 'MIT' } },
    paths,
    components: { schemas: components },
  }
}

function parametersOf(parameters: NonNullable<ApiRoute['parameters']>): Json[] {
  return Object.entries(parameters).flatMap(([place, object]) => {
    const { properties = {}, required = [] } = z.toJSONSchema(object, OPTIONS)
    return Object.entries(properties).map(([name, property]) => {
      const { description, ...schema }: JsonSchema = Object(property)
      const about = description === undefined ? {} : { description }
      return { name, in: place, required: required.includes(name), ...about, schema }
    })
  })
}

/** A schema inside the document has no dialect or base URI of its own. */
function embedded({ $schema, $id, ...schema }: JsonSchema): JsonSchema {
  return schema
}

function mapValues<T, U>(
  record: Readonly<Partial<Record<string, T>>>,
  map: (value: T) => U,
): Record<string, U> {
  return Object.fromEntries(
    Object.entries(record).flatMap(([key, value]) =>
      value === undefined ? [] : [[key, map(value)]],
    ),
  )
}
