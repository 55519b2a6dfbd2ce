#!/usr/bin/env node
import { env } from 'node:process'
/** The program `kms-server`. @module */
import { exitWith } from '../../sdk/node/exit.ts'
import { runServerProgram } from './server-program.ts'
import { openTerminal } from './terminal.ts'

exitWith(await runServerProgram(process.argv.slice(2), env, openTerminal('kms-server')))
