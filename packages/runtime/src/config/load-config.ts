import { dirname } from 'node:path';
import type { ZodObject, z } from 'zod';
import { defineErrors } from '../base/errors.ts';
import type { Property } from '../text/properties.ts';
import { type ConfigFile, readConfigFile } from './config-file.ts';
import { type ConfigKey, configKeys, environmentPrefix } from './config-keys.ts';
import { type ConfigProblem, issueProblems, problemsText, unknownKeyText } from './config-problems.ts';
import { settingValue, ValueFault } from './config-values.ts';

export const configErrors = defineErrors('CONFIG', {
  INVALID: { retry: 'never', text: (problems: string) => `the configuration is not valid:\n${problems}` },
  UNREADABLE: { retry: 'never', text: (file: string, detail: string) => `the configuration file ${file} cannot be read: ${detail}` },
});

export interface LoadConfigOptions<Schema extends ZodObject> {
  /** A `z.strictObject`. */
  schema: Schema;
  /** JSON, with comments and trailing commas allowed, or Java properties. */
  file?: string | undefined;
  /** Maps the keys of a properties file to settings. Without it, every key must be a setting. */
  translate?: (properties: readonly Property[], keys: readonly ConfigKey[]) => readonly Property[];
  /** Usually `process.env`. */
  environment?: Readonly<Record<string, string | undefined>>;
  /** `DAYBOOK_` variables that are no settings, such as the one that names the file. */
  environmentIgnored?: readonly string[];
  /** By name of the setting; `undefined` means not given. */
  flags?: Readonly<Record<string, unknown>>;
}

export type DeepReadonly<T> = T extends (infer Item)[]
  ? readonly DeepReadonly<Item>[]
  : T extends object
    ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
    : T;

/** File < environment < flags, checked as a whole and frozen. Throws CONFIG_INVALID with every problem in its text, or CONFIG_UNREADABLE. */
export function loadConfig<Schema extends ZodObject>(options: LoadConfigOptions<Schema>): DeepReadonly<z.output<Schema>> {
  const { schema, file, environment = {}, environmentIgnored = [], flags = {} } = options;
  const keys = configKeys(schema);
  const given = new GivenValues(keys);
  if (file !== undefined) {
    const content = readFile(file);
    if ('values' in content) given.addJson(file, content.values, content.lines);
    else given.addProperties(file, options.translate?.(content.properties, keys) ?? content.properties);
  }
  given.addEnvironment(environment, new Set(environmentIgnored));
  given.addFlags(flags);
  const parsed = schema.safeParse(given.values);
  const problems = [...given.problems];
  if (!parsed.success) problems.push(...issueProblems(parsed.error.issues, keys, given));
  if (problems.length > 0) throw configErrors.INVALID(problemsText(problems));
  return deepFrozen(parsed.data) as DeepReadonly<z.output<Schema>>;
}

/** What was given, merged, with the place each value came from. */
class GivenValues {
  values: Record<string, unknown> = {};
  readonly problems: ConfigProblem[] = [];
  readonly #sources = new Map<string, string>();
  readonly #keys: readonly ConfigKey[];
  #file: string | undefined;

  constructor(keys: readonly ConfigKey[]) {
    this.#keys = keys;
  }

  addJson(file: string, values: Record<string, unknown>, lines: ReadonlyMap<string, number>): void {
    this.#file = file;
    this.values = values;
    for (const [name, line] of lines) this.#sources.set(name, `file ${file}, line ${line}`);
    for (const key of this.#keys) {
      const value = values[key.name];
      if (value !== undefined) this.#set(key, value, this.sourceOf(key.name) as string, dirname(file));
    }
  }

  addProperties(file: string, properties: readonly Property[]): void {
    const names = this.#keys.map((key) => key.name);
    for (const { name, value, line } of properties) {
      if (value === '') continue;
      const key = this.#keys[names.indexOf(name)];
      const source = `file ${file}, line ${line}`;
      if (key !== undefined) this.#set(key, value, source, dirname(file));
      else this.problems.push({ key: name, value: undefined, source, text: unknownKeyText(name, names) });
    }
  }

  addEnvironment(environment: Readonly<Record<string, string | undefined>>, ignored: ReadonlySet<string>): void {
    const byName = new Map(this.#keys.map((key) => [key.environmentName, key]));
    for (const [name, text] of Object.entries(environment)) {
      if (!name.startsWith(environmentPrefix) || text === undefined || isServiceLink(name, text)) continue;
      const key = byName.get(name);
      if (key !== undefined) this.#set(key, key.isSecret ? text : text.replace(/[\r\n]+$/, ''), `environment ${name}`);
      else if (!ignored.has(name))
        this.problems.push({ key: name, value: undefined, source: 'environment', text: unknownKeyText(name, [...byName.keys()]) });
    }
  }

  addFlags(flags: Readonly<Record<string, unknown>>): void {
    const names = this.#keys.map((key) => key.name);
    for (const [name, value] of Object.entries(flags)) {
      if (value === undefined) continue;
      const key = this.#keys.find((candidate) => candidate.name === name);
      if (key !== undefined) this.#set(key, value, `flag --${name}`);
      else this.problems.push({ key: name, value: undefined, source: 'flag', text: unknownKeyText(name, names) });
    }
  }

  sourceOf(name: string): string | undefined {
    return this.#sources.get(name) ?? (this.#file === undefined ? undefined : `file ${this.#file}`);
  }

  #set(key: ConfigKey, given: unknown, source: string, folder?: string): void {
    this.#sources.set(key.name, source);
    try {
      this.values[key.name] = settingValue(key, given, folder);
    } catch (error) {
      if (!(error instanceof ValueFault)) throw error;
      this.problems.push({ key: key.name, value: key.isSecret ? undefined : given, source, text: error.message });
    }
  }
}

/** Kubernetes puts the address of each service into the environment: one called `daybook` would look like settings of ours. */
function isServiceLink(name: string, text: string): boolean {
  return (
    /_SERVICE_(HOST|PORT(_\w+)?)$/.test(name) || /_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name) || /^(tcp|udp|sctp):\/\//.test(text)
  );
}

function readFile(file: string): ConfigFile {
  try {
    return readConfigFile(file);
  } catch (error) {
    const detail = (error as Error).message.replace(`cannot read ${file}: `, '').replace(`${file}, `, '');
    throw configErrors.UNREADABLE(file, detail, { cause: error });
  }
}

function deepFrozen<T>(value: T): T {
  if (typeof value === 'object' && value !== null && !Object.isFrozen(value)) {
    Object.freeze(value);
    for (const inner of Object.values(value)) deepFrozen(inner);
  }
  return value;
}
