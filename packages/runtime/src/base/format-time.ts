/** A time of `Clock.wallMs` for people and records: `2030-01-31T12:00:00.000Z`. */
export function isoTime(wallMs: number): string {
  // biome-ignore lint/style/noRestrictedGlobals: formats a time that came from a Clock, does not read one.
  return new Date(wallMs).toISOString();
}

/** The inverse of {@link isoTime}. Undefined for any other text, and for a time that does not exist, such as 30 February. */
export function parseIsoTime(text: string): number | undefined {
  // biome-ignore lint/style/noRestrictedGlobals: parses a time, does not read one.
  const wallMs = Date.parse(text);
  return !Number.isNaN(wallMs) && isoTime(wallMs) === text ? wallMs : undefined;
}
