/** A request's path and query, split before anything is decoded, each part decoded exactly once. */
export interface RequestTarget {
  /** Non-empty parts of the path, decoded. */
  segments: readonly string[];
  /** True when the path ends with `/`. */
  endsWithSlash: boolean;
  /** The first value of each query parameter. */
  query: ReadonlyMap<string, string>;
}

/** Undefined for a path or query with a broken escape, one that is no UTF-8, or an encoded NUL: answered with 400 before any handler. */
export function parseRequestTarget(target: string): RequestTarget | undefined {
  const question = target.indexOf('?');
  const path = question < 0 ? target : target.slice(0, question);
  const segments: string[] = [];
  for (const part of path.split('/')) {
    if (part === '') continue;
    const segment = percentDecode(part);
    if (segment === undefined) return undefined;
    segments.push(segment);
  }
  const query = parseQuery(question < 0 ? '' : target.slice(question + 1));
  if (query === undefined) return undefined;
  return { segments, endsWithSlash: path.endsWith('/'), query };
}

/** The first value of each parameter; undefined for a broken escape. */
export function parseQuery(text: string): ReadonlyMap<string, string> | undefined {
  const query = new Map<string, string>();
  for (const pair of text.split('&')) {
    if (pair === '') continue;
    const equals = pair.indexOf('=');
    const name = percentDecode(formBlanks(equals < 0 ? pair : pair.slice(0, equals)));
    const value = percentDecode(formBlanks(equals < 0 ? '' : pair.slice(equals + 1)));
    if (name === undefined || value === undefined) return undefined;
    if (!query.has(name)) query.set(name, value);
  }
  return query;
}

/** In a query, unlike in a path, `+` is a blank. */
function formBlanks(text: string): string {
  return text.includes('+') ? text.replaceAll('+', ' ') : text;
}

/** Undefined for what stands for no text: two names must never become one. */
function percentDecode(text: string): string | undefined {
  if (!text.isWellFormed()) return undefined;
  if (!text.includes('%')) return text;
  try {
    const decoded = decodeURIComponent(text);
    return decoded.includes('\0') ? undefined : decoded;
  } catch {
    return undefined;
  }
}
