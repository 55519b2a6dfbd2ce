/** The log unit's files in the container guard's folder. @module */

export const LOG_SOCKET = 'logs.sock'
export const FIFO_SUFFIX = '.fifo'
