export { type Add, type AddIds, encodeAddResponses, PlainAddDecoder } from './add-frames.ts';
export { decodeAvailability, encodeAvailability } from './availability.ts';
export { FrameSplitter, frameBytesMax, isV2Frame } from './frames.ts';
export { isSecretProof, secretPluginName, secretProof } from './secret-proof.ts';
export { codeOfStatus, status, statusOfCode } from './status.ts';
export { decodeV2Request, decodeV2Response, encodeV2Request, encodeV2Response, type V2Request, type V2Response, v2Flag } from './v2.ts';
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
} from './v3.ts';
