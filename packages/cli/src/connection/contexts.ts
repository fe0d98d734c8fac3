import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseRelaxedJson, readInputFile, textErrors } from '@daybook/runtime/text';
import { cliErrors } from '../common/errors.ts';

/** How to reach a cluster, and as whom. */
export interface Context {
  readonly url: string;
  readonly token?: string;
}

export interface Contexts {
  /** The name of the one that commands use. */
  readonly current?: string | undefined;
  readonly contexts: Readonly<Record<string, Context>>;
}

export function contextsFile(): string {
  return process.env.DAYBOOK_CONTEXTS ?? join(process.env.XDG_CONFIG_HOME ?? join(homedir(), '.config'), 'daybook', 'contexts.json');
}

export function readContexts(): Contexts {
  const file = contextsFile();
  if (!existsSync(file)) return { contexts: {} };
  const members = (value: unknown, what: string): Record<string, unknown> => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw textErrors.UNREADABLE(file, `${what} must be a JSON object`);
    return value as Record<string, unknown>;
  };
  /** Extra fields are allowed, unless one may be the misspelling of a field that is missing. */
  const fields = (value: unknown, what: string, names: readonly string[]): Record<string, unknown> => {
    const found = members(value, what);
    const unknown = Object.keys(found).find(
      (name) => !names.includes(name) && names.some((known) => !(known in found) && known[0] === name.trim()[0]?.toLowerCase()),
    );
    if (unknown !== undefined) throw textErrors.UNREADABLE(file, `${what} has the unknown field "${unknown}"; expected ${names.join(' and ')}`);
    return found;
  };
  const all = fields(parseRelaxedJson(readInputFile(file), file), 'the top level', ['current', 'contexts']);
  const contexts = members(all.contexts ?? (Object.keys(all).length === 0 ? {} : undefined), '"contexts"');
  for (const [name, context] of Object.entries(contexts)) {
    const { url, token } = fields(context, `context "${name}"`, ['url', 'token']);
    if (typeof url !== 'string' || typeof (token ?? '') !== 'string')
      throw textErrors.UNREADABLE(file, `"url" and "token" of context "${name}" must be strings`);
  }
  return { ...all, current: all.current ? String(all.current) : undefined, contexts: contexts as Contexts['contexts'] };
}

/** For its owner alone: there may be tokens in it. */
export function writeContexts(contexts: Contexts): void {
  const file = contextsFile();
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(file, `${JSON.stringify(contexts, undefined, 2)}\n`, { mode: 0o600 });
}

/** Throws `CLI_USAGE` for an unknown name: falling back to the default URL would address another cluster. */
export function contextNamed({ contexts }: Contexts, name: string): Context {
  if (Object.hasOwn(contexts, name)) return contexts[name] as Context;
  const names = Object.keys(contexts).join(', ') || 'none';
  throw cliErrors.USAGE(`there is no context ${name}: ${names} defined in ${contextsFile()}. Select one with 'daybook admin contexts use NAME'`);
}
