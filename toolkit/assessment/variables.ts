/**
 * Classifies variables by name. Those that the app itself reads are covered by its source. Those
 * that a loader, shell or language runtime reads are not, and no list of them is complete. Do not
 * extend these lists: `--strict` reviews every variable, and uses a name only to fail a release. Pure.
 * @module
 */
import { CODE_VARIABLES } from '../../policy/judge/container.ts'
import { splitVariable } from '../../policy/variable.ts'

export type Variable = {
  name: string
  value: string
  isSealed: boolean
  /** The guard fills secrets into the value's placeholders. */
  isFilled?: boolean
}

const FURTHER_LOADERS =
  /^(?:PATH|SHELL|PS4|CDPATH|LOCPATH|NLSPATH|TCLLIBPATH|PGOPTIONS|SPRING_APPLICATION_JSON)$|^(?:NODE_(?:REPL_|COMPILE_CACHE|DEBUG|TLS_|USE_|V8_|ICU_|REDIRECT_)|JULIA_|R_|GUILE_|GST_|GIO_|MONO_|ELIXIR_|PHP_|RUBY|LOADER_|SPRING_CONFIG_|ASPNETCORE_HOSTING)|_CA_BUNDLE$/
/** Words with which programs usually name code, or a place to load it from. */
const CODE_WORDS =
  /PRELOAD|STARTUP|PLUGIN|ENTRYPOINT|(?:LOAD|LIB|LIBRARY|CLASS|INCLUDE|SEARCH)_?(?:PATH|DIR)|(?:^|_)(?:REQUIRE|IMPORT|MODULES?|HOOKS?|SCRIPTS?|CMD|COMMAND|EXEC|EVAL|INIT|SHELL|PAGER|EDITOR|FLAGS)(?:_|$)/
/** No runtime loads code from these, whatever they begin with. */
const CREDENTIAL = /(?:^|_)(?:PASSWORD|PASSPHRASE|TOKEN|SECRET|(?:SECRET|API|ACCESS)_KEY)$/
const OTHER_SECRET =
  /(?:PASSWORD|PASSWD|APIKEY)$|(?:^|_)(?:PASS|KEY|SALT|SEED|CERT|USER|USERNAME|ID|URL|URI|DSN)$/

/** Apps name their own settings with these prefixes too. */
const FRAMEWORK = /^(?:FLASK|DJANGO|GIT|GUNICORN)_/
/** The variables from which those frameworks themselves load code. */
const FRAMEWORK_LOADER =
  /^(?:FLASK_(?:APP$|DEBUG$|ENV(?:_FILE)?$|RUN_)|DJANGO_SETTINGS_MODULE$|GUNICORN_CMD_ARGS$|GIT_(?:CONFIG|SSL_|SSH$|(?:\w+_)?(?:COMMAND|DIR|EDITOR)$|EXEC_PATH$|EXTERNAL_DIFF$|ASKPASS$|PAGER$))/
/** These programs take any of their options from a variable, such as the URL of their packages. */
const OPTION_FAMILY = /^(?:NPM_CONFIG|YARN|COREPACK|PIP|UV|UWSGI|SPRING_CONFIG|EIGENX)_/

/**
 * `loads`: a known runtime loads code by it. `prefix`: it only begins like such a variable, as
 * FLASK_SQLALCHEMY_DATABASE_URI does. `may load`: a word in its name suggests code.
 */
export function powerOf(name: string): 'loads' | 'prefix' | 'may load' | 'none' {
  const upper = name.trim().toUpperCase()
  const isPlain = /^[\w.-]+$/.test(name)
  if (isPlain && CREDENTIAL.test(upper)) return 'none'
  if ([name, upper].some((one) => CODE_VARIABLES.test(one) || FURTHER_LOADERS.test(one))) {
    const isOfApp = FRAMEWORK.test(upper)
      ? !FRAMEWORK_LOADER.test(upper)
      : OTHER_SECRET.test(upper) && !OPTION_FAMILY.test(upper)
    return isPlain && isOfApp ? 'prefix' : 'loads'
  }
  return isPlain && !CODE_WORDS.test(upper) ? 'none' : 'may load'
}

/** Whether the name is that of a password, key or address, whose value is data. */
export const isNameOfData = (name: string): boolean =>
  powerOf(name) === 'none' && [CREDENTIAL, OTHER_SECRET].some((one) => one.test(name.toUpperCase()))

/** Whether a value is the commit of an image's provenance, in full or as git abbreviates it. */
export const isCommit = (value: string, commit: string | undefined): boolean =>
  /^[0-9a-f]{7,64}$/.test(value) && commit?.startsWith(value) === true

/** The guest trims a value before it looks for `sealed.`. */
export function parseVariable(item: string): Variable {
  const [name, value] = splitVariable(item)
  return { name, value, isSealed: /^\p{White_Space}*sealed\./u.test(value) }
}
