export { type Add, type AddIds, encodeAddResponses, PlainAddDecoder } from './add-frames.js';
export { decodeAvailability, encodeAvailability } from './availability.js';
export { FrameSplitter, frameBytesMax, isV2Frame } from './frames.js';
export { isSecretProof, secretPluginName, secretProof } from './secret-proof.js';
export { codeOfStatus, status, statusOfCode } from './status.js';
export { decodeV2Request, decodeV2Response, encodeV2Request, encodeV2Response, type V2Request, type V2Response, v2Flag } from './v2.js';
export {
  type AuthMessage,
  addFlag,
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type Header,
  highPriority,
  infoFlag,
  operation,
  type Request,
  type Response,
  readFlag,
} from './v3.js';
