/** The part of libsql that the store uses; libsql declares no types. @module */

/** Only `exec`, `prepare` and `all` are asynchronous. */
export type Connection = {
  exec(sql: string): Promise<void>
  prepare(sql: string): Promise<Statement>
  close(): void
}

/** Parameters go in an array: a single object, even bytes, would be read as named parameters. */
export type Statement = {
  run(parameters: readonly unknown[]): void
  get(): unknown
  all(parameters: readonly unknown[]): Promise<readonly unknown[]>
}
