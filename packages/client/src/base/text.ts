type Codecs = Pick<typeof globalThis, 'TextEncoder' | 'TextDecoder'>;

/** Jest's jsdom environment hides these classes of Node.js. */
const codecs: Codecs = typeof TextDecoder === 'function' ? { TextEncoder, TextDecoder } : globalThis.process.getBuiltinModule('util');

export const encoder: InstanceType<Codecs['TextEncoder']> = new codecs.TextEncoder();
/** A leading U+FEFF is part of a user's text. */
export const decoder: InstanceType<Codecs['TextDecoder']> = new codecs.TextDecoder('utf-8', { ignoreBOM: true });
