/**
 * Frames and events are "octet texts": one character per byte of UTF-8, so that those of a whole turn can be joined as text and written
 * with the cheap latin1 encoding.
 */

// biome-ignore lint/suspicious/noControlCharactersInRegex: everything in ASCII.
const ascii = /^[\x00-\x7f]*$/;

export function octets(text: string): string {
  return ascii.test(text) ? text : Buffer.from(text, 'utf8').toString('latin1');
}

/** A JSON text as octets. */
export function jsonText(text: string): string {
  return octets(JSON.stringify(text));
}
