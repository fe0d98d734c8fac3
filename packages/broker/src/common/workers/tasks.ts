import { decompress, loadCodec } from '../codecs/decompress.ts';
import { withoutMessages } from '../codecs/without-messages.ts';
import { checkSchema, identityDigest, objectionTo } from '../schemas/compatibility.ts';
import { decodeBase64Values } from '../schemas/value-decoder.ts';
import { encodeMessages } from '../schemas/value-encoder.ts';
import { matchingNames } from './matching-names.ts';
import { passwordHash } from './password-hash.ts';
import { filterValues } from './value-filter.ts';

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
