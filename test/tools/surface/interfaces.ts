/**
 * The public surface beside the exports, one fact a line: bins, commands, flags, routes, settings,
 * metrics and error codes.
 * @module
 */
import type { CommandUnknownOpts } from '@commander-js/extra-typings'
import * as z from 'zod'
import { DocumentSchema } from '../../../helper/config/eigenx-toml.ts'
import { HELPER_API } from '../../../helper/socket/api.ts'
import type { Flags } from '../../../kms/compat/flags.ts'
import { SERVER_FLAGS } from '../../../kms/compat/server-flags.ts'
import { ConfigSchema } from '../../../kms/config/schema.ts'
import { OPERATOR_API } from '../../../kms/http/api.ts'
import { METRICS, type MetricRow } from '../../../kms/telemetry/metric-table.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { ERRORS } from '../../../sdk/errors.ts'
import { toOpenApi } from '../../../sdk/openapi.ts'
import { CLIENT_COMMANDS, CLIENT_FLAGS } from '../../../toolkit/cli/go-client/flags.ts'
import { createProgram } from '../../../toolkit/cli/program.ts'
import type { Io } from '../../../toolkit/io.ts'
import { MANAGER_API } from '../../../toolkit/manager/api.ts'

const SERVERS = {
  kms: toOpenApi(OPERATOR_API, ''),
  helper: toOpenApi(HELPER_API, ''),
  delegation: toOpenApi(MANAGER_API, ''),
}

export function interfaceLines(): string[] {
  return [
    ...Object.keys(manifest.bin).map((name) => `bin ${name}`),
    ...commandLines(
      createProgram({} as Io, () => undefined),
      'command',
    ),
    ...goFlagLines('kms-server', SERVER_FLAGS),
    ...goFlagLines('kms-client', CLIENT_FLAGS),
    ...Object.entries(CLIENT_COMMANDS).flatMap(([name, { flags }]) =>
      goFlagLines(`kms-client ${name}`, flags),
    ),
    ...Object.entries(SERVERS).flatMap(([server, document]) => routeLines(server, document)),
    ...settingLines('operator.toml', ConfigSchema),
    ...settingLines('eigenx.toml', DocumentSchema),
    ...Object.entries(METRICS).flatMap(([kind, rows]) =>
      Object.entries<MetricRow>(rows).flatMap(([name, [, ...labels]]) => [
        `metric ${name} in ${kind}`,
        ...labels.map((label) => `metric ${name}{${label}}`),
      ]),
    ),
    ...Object.entries(ERRORS).map(([code, [, status]]) => `error ${code} ${status}`),
  ]
}

function commandLines(command: CommandUnknownOpts, parent: string): string[] {
  const path = `${parent} ${command.name()}`
  const flags = command.options.flatMap((option) => [
    ...[option.long, option.short]
      .flatMap((flag) => flag ?? [])
      .map((flag) => `${flag}${option.required ? ' VALUE' : ''}`),
    ...(option.mandatory ? [] : [`${option.long} is optional`]),
    ...(option.argChoices ?? []).map((choice) => `${option.long}=${choice}`),
  ])
  const positional = command.registeredArguments
  const counts = [
    ...positional.flatMap(({ required }, at) => (required ? [] : at)),
    positional.length,
  ]
  return [
    ...[...flags, ...counts.map((count) => `takes ${count}`)].map((fact) => `${path} ${fact}`),
    ...command.commands.flatMap((child) => commandLines(child, path)),
  ]
}

function goFlagLines(command: string, flags: Flags): string[] {
  return Object.entries(flags).flatMap(([name, { kind, aliases = [], variable }]) =>
    [...[name, ...aliases].map((one) => `--${one}`), ...(variable ? [`$${variable}`] : [])].map(
      (spelling) => `command ${command} ${spelling}: ${kind}`,
    ),
  )
}

/** Other tests hold each OpenAPI document against its server. */
function routeLines(server: string, { paths }: { paths?: unknown }): string[] {
  return Object.entries<object>(Object(paths)).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `route ${server} ${path} ${method}`),
  )
}

function settingLines(file: string, schema: z.ZodType): string[] {
  const visit = (path: string, part: unknown): string[] => {
    const node: z.core.JSONSchema.JSONSchema = Object(part)
    return [
      ...(node.enum ?? [node.type ?? []].flat()).map((value) => `${path}: ${value}`),
      ...[...(node.anyOf ?? []), ...(node.oneOf ?? [])].flatMap((one) => visit(path, one)),
      ...(node.items === undefined ? [] : visit(`${path}[]`, node.items)),
      ...Object.entries(node.properties ?? {}).flatMap(([name, child]) => {
        const key = `${path}.${name.replace(/(?<=.)[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`
        return [
          ...visit(key, child),
          ...(node.required?.includes(name) ? [] : [`${key} is optional`]),
        ]
      }),
    ]
  }
  return visit(`setting ${file} `, z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }))
}
