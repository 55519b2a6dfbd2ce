#!/usr/bin/env node
/** The program `kms-server`. @module */
import { env } from 'node:process'
import { exitWith } from '../../sdk/node/exit.ts'
import { runServerProgram } from './server-program.ts'
import { openTerminal } from './terminal.ts'

const code = await runServerProgram(process.argv.slice(2), env, openTerminal('kms-server'))
exitWith(code, { isService: true })
