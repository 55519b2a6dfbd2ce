/** The `[container_guard]` table of eigenx.toml, which `release prepare` writes. @module */
import * as z from 'zod'
import { MAX_LOG_RECIPIENTS } from '../../policy/container-guard.ts'
import { GuardedContainers } from '../../policy/guard-table.ts'
import { HelperAccess } from '../../policy/helper-access.ts'
import { HostAliases } from '../../policy/hosts.ts'
import { OpenPorts } from '../../policy/open-ports.ts'
import { isRecipient } from '../logs/age.ts'

export const ContainerGuardSchema = z
  .strictObject({
    logs_to: z
      .array(z.string().refine(isRecipient, 'expected an X25519 age recipient (age1…)'))
      .max(MAX_LOG_RECIPIENTS)
      .default([]),
    open_ports: OpenPorts.optional(),
    helper_access: HelperAccess.optional(),
    hosts: HostAliases.optional(),
    containers: GuardedContainers.optional(),
  })
  .refine(
    (table) => table.open_ports === undefined || table.containers !== undefined,
    'has open_ports without guarded start',
  )
  .refine(
    (table) => table.hosts === undefined || table.containers !== undefined,
    'has hosts without guarded start',
  )
  .refine(
    (table) => table.helper_access === undefined || table.open_ports !== undefined,
    'has helper_access without open_ports',
  )
  .refine(
    ({ helper_access: names = [], containers = {} }) =>
      names.every((name) => Object.hasOwn(containers, name)),
    'has helper_access for an unknown container',
  )
