/*
 * A record's value may be a flat JSON object. Its string members count as users' texts, such as a job's key and the reason of its
 * failure. Where they are left out, the member `omitted` lists their names. Persisted.
 */

type Members = Record<string, unknown> & { omitted?: string[] };

export function hasTexts(value: string | undefined): boolean {
  return value?.[0] === '{' && value.includes('":"');
}

export function withoutTexts(value: string): string {
  if (!hasTexts(value)) return value;
  const { omitted = [], ...members }: Members = JSON.parse(value);
  const texts = Object.keys(members).filter((name) => typeof members[name] === 'string');
  for (const name of texts) delete members[name];
  return JSON.stringify({ ...members, omitted: [...new Set([...omitted, ...texts])] });
}

/** Puts back the omitted texts that an earlier value of the same record has. */
export function withTextsOf(value: string, earlier: string | undefined): string {
  if (!value.startsWith('{') || !hasTexts(earlier)) return value;
  const { omitted = [], ...members }: Members = JSON.parse(value);
  const known: Members = JSON.parse(earlier as string);
  for (const name of omitted) members[name] ??= known[name];
  const missing = omitted.filter((name) => members[name] === undefined);
  return JSON.stringify(missing.length === 0 ? members : { ...members, omitted: missing });
}
