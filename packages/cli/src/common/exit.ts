import { printable, printableLines } from '@daybook/runtime/text';

/** Exit codes of every sub-command, also told by `daybook --help`. */
export const exitCodes = {
  ok: 0,
  /** It ran and failed: the reason is on standard error. */
  failed: 1,
  /** The command line or the configuration is wrong. */
  usage: 2,
} as const;

/** By code and not by table: this file is loaded before any of the packages that define them. */
const usageErrors: ReadonlySet<string | undefined> = new Set([
  'AUTH_CONFIG_BAD_KEY',
  'AUTH_CONFIG_BAD_SIGN_IN',
  'AUTH_CONFIG_NO_KEY',
  'AUTH_CONFIG_NO_SUPERUSER',
  'CLI_BAD_KEY_FILE',
  'CLI_OPEN_TO_ALL',
  'CLI_USAGE',
  'CONFIG_INVALID',
  'CONFIG_UNREADABLE',
  'BROKER_CONFIG_INVALID',
  'CLUSTER_BAD_METADATA_URL',
  'LEDGER_BAD_QUORUM',
  'TEXT_MALFORMED',
  'TEXT_UNREADABLE',
  'TLS_BAD_FILES',
  'BAD_ARGUMENT', // Of the client library.
]);

/** Of our own errors and of those of the client library, which has nothing in common with the rest. */
function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error ? String(error.code) : undefined;
}

export function exitCodeOf(error: unknown): number {
  return usageErrors.has(codeOf(error)) ? exitCodes.usage : exitCodes.failed;
}

export function isDebugging(): boolean {
  return process.env.DAYBOOK_DEBUG === '1';
}

/** What a person should read: the error's own text; with `DAYBOOK_DEBUG=1` its code, the stacks and the causes too. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return `daybook: ${String(error)}`;
  // A broker's reason is one line: a line feed in it comes from a name.
  if (!isDebugging()) return `daybook: ${error.name === 'ClientError' ? printable(error.message) : printableLines(error.message)}`;
  const code = codeOf(error);
  let text = `daybook: ${code === undefined ? '' : `[${code}] `}${error.stack ?? error.message}`;
  for (let cause = error.cause; cause !== undefined; cause = cause instanceof Error ? cause.cause : undefined) {
    text += `\ncaused by: ${cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)}`;
  }
  return printableLines(text);
}
