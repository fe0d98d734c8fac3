/** The part of this package that runs in browsers: no module below imports anything of Node. Bundlers take `@daybook/proto/browser`. */
export * from '../any-message-id.ts';
export { protoErrors } from '../errors.ts';
export * from '../ids.ts';
export { type JsonLimits, jsonLimitsDefault, parseJson, stringifyJson } from '../json.ts';
export * from '../message-id.ts';
export * from '../topic-name.ts';
