import { badArgument } from '../base/errors.ts';
import type { CallOptions } from '../base/types.ts';
import { queryText, topicPath, urlPart } from '../base/url.ts';
import type { AdminCalls } from '../generated/admin-calls.ts';

type Scalar = string | number | boolean;
type Method = keyof AdminCalls;

/** What stands in braces. */
type NamesIn<Path extends string> = Path extends `${string}{${infer Name}}${infer Rest}` ? Name | NamesIn<Rest> : never;
/** The name of a topic says its tenant and namespace, too. */
type Needed<Path extends string> = Path extends `${string}{topic}${string}` ? Exclude<NamesIn<Path>, 'tenant' | 'namespace'> : NamesIn<Path>;
type QueryOf<Call> = Call extends { query: infer Name extends string } ? Name : never;

type Given<Of extends Method, Path extends keyof AdminCalls[Of] & string> = { [Name in Needed<Path>]: Scalar } & {
  [Name in QueryOf<AdminCalls[Of][Path]>]?: Scalar;
} & CallOptions;

/** The path parameters and query parameters of a call. */
export type AdminOptions<Of extends Method, Path extends keyof AdminCalls[Of] & string> = [Needed<Path>] extends [never]
  ? [options?: Given<Of, Path>]
  : [options: Given<Of, Path>];

/** A path without placeholders. */
export type PlainPath<Path extends string> = Path extends `${string}{${string}` ? never : Path;

const wholeTopic = /(persistent\/)?\{tenant\}\/\{namespace\}\/\{topic\}/;

/** Puts values in place of their names in braces; those that are left are the query. */
export function completePath(path: string, options: CallOptions & Readonly<Record<string, unknown>>): { path: string; limits: CallOptions } {
  const { timeoutMs, signal, ...others } = options;
  const values: Record<string, unknown> = others;
  const take = (name: string): string => {
    const value = values[name];
    if (value === undefined || value === '') throw badArgument(`the path parameter ${name} is missing: pass { ${name}: ... }`);
    delete values[name];
    return String(value);
  };
  const complete = path
    .replace(wholeTopic, (_all, domain?: string) => {
      const topic = topicPath(take('topic'));
      return domain === undefined ? topic.slice(topic.indexOf('/') + 1) : topic;
    })
    .replace(/\{(\w+)\}/g, (_all, name: string) => urlPart(name, take(name)));
  return {
    path: complete + queryText(values as Record<string, Scalar | undefined>),
    limits: { ...(timeoutMs !== undefined && { timeoutMs }), ...(signal !== undefined && { signal }) },
  };
}
