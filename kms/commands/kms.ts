/**
 * `eigenx-tee kms`. Results go to standard output, as do logs while serving (one JSON line each).
 * Refusals are thrown; the enclosing program prints them and sets the exit code.
 * @module
 */
import type { Command } from '@commander-js/extra-typings'
import { groupHelp } from '../../sdk/node/help-groups.ts'
import { addAuditCommands } from './declare/audit.ts'
import { addCollateralCommands } from './declare/collateral.ts'
import { addCustodyCommands } from './declare/custody.ts'
import { addMembershipCommands } from './declare/membership.ts'
import { addOperatorCommands } from './declare/operator.ts'

export function registerKmsCommands(program: Command): void {
  const kms = program.command('kms').description('set up, run and maintain an operator’s KMS node')
  addOperatorCommands(kms)
  addAuditCommands(kms)
  addMembershipCommands(kms)
  addCustodyCommands(kms)
  addCollateralCommands(kms)
  groupHelp(kms, {
    'Commands to run an operator': 'init serve status doctor apply audit collateral',
    'Commands to join and leave a set': 'register leave deregister',
    'Commands for key shares': 'backup restore recover import',
    'Commands for other tasks': 'deploy-log help',
  })
}
