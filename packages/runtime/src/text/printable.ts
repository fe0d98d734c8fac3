/** Control characters, line separators, and the marks that change the direction of text. */
const unprintable = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

function escaped(character: string): string {
  return shortEscapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/** Makes text safe for one line of a terminal. The escapes are JSON's, so JSON keeps its meaning. */
export function printable(text: string): string {
  return text.replaceAll(unprintable, escaped);
}

/** As {@link printable}, but keeps line feeds and tabs. */
export function printableLines(text: string): string {
  return text.replaceAll(unprintable, (character) => (character === '\n' || character === '\t' ? character : escaped(character)));
}
