/** Like `JSON.parse`, but integers of up to 19 digits that a number cannot hold exactly become bigints. */
export function parseExact(text: string): unknown {
  const rounded: unknown = JSON.parse(text);
  if (!/\d{16}/.test(text)) return rounded;
  const marker = markerFor(JSON.stringify(rounded));
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
    /^-?\d{16,19}$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${marker}${token}"` : token,
  );
  return JSON.parse(marked, (_key, value: unknown) =>
    typeof value === 'string' && value.startsWith(marker) ? BigInt(value.slice(marker.length)) : value,
  );
}

/** Like `JSON.stringify`, but bigints are written as numbers. */
export function stringifyExact(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // Any cause other than a bigint throws again below.
    const withPrefix = (prefix: string): string =>
      JSON.stringify(value, (_key, item: unknown) => (typeof item === 'bigint' ? `${prefix}${item}` : item));
    const marker = markerFor(withPrefix(''));
    return withPrefix(marker).replace(new RegExp(`"${marker}(-?\\d+)"`, 'g'), '$1');
  }
}

/** A prefix that does not occur in `json`, under which bigints pass through the platform's JSON as strings. */
function markerFor(json: string): string {
  const taken = new Set(json.match(/bigint\d+:/g));
  let index = 0;
  while (taken.has(`bigint${index}:`)) index++;
  return `bigint${index}:`;
}
