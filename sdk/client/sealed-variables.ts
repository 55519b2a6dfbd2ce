/** Variables that reached a container with their value still sealed. @module */
import { EigenxError } from '../errors.ts'
import type { DoctorFinding } from './types.ts'

export function findSealedVariables(
  variables: Readonly<Record<string, string | undefined>>,
): DoctorFinding[] {
  return Object.keys(variables)
    .filter((name) => variables[name]?.startsWith('sealed.'))
    .map((name) => ({
      subject: 'variable',
      state: 'bad',
      text: `SEALED_VALUE: ${stillSealed(name).shortMessage}`,
      hint: 'The CDH did not unseal it before the container started: see the hub findings.',
    }))
}

export function stillSealed(name: string): EigenxError<'SEALED_VALUE'> {
  return new EigenxError(
    'SEALED_VALUE',
    `the environment variable ${name} is still sealed`,
    { name },
    {
      hint: 'The CDH did not unseal it before the container started. `client.doctor()` tells why.',
    },
  )
}
