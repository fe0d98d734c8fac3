import { decompress, loadCodec } from '../codecs/decompress.js';
import { withoutMessages } from '../codecs/without-messages.js';
import { checkSchema, identityDigest, objectionTo } from '../schemas/compatibility.js';
import { decodeBase64Values } from '../schemas/value-decoder.js';
import { encodeMessages } from '../schemas/value-encoder.js';
import { matchingNames } from './matching-names.js';
import { passwordHash } from './password-hash.js';
import { filterValues } from './value-filter.js';

/** What `inWorker` can run. The modules behind it must not use a broker's state. */
export const tasks = {
  decompress: (...args: Parameters<typeof decompress>) => loadCodec(args[0]).then(() => decompress(...args)),
  withoutMessages,
  passwordHash,
  checkSchema,
  identityDigest,
  objectionTo,
  decodeBase64Values,
  encodeMessages,
  filterValues,
  matchingNames,
};
