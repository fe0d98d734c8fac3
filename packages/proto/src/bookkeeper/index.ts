export { decodeAvailability, encodeAvailability } from './availability.js';
export { FrameSplitter, frameBytesMax, isV2Frame } from './frames.js';
export { codeOfStatus, status, statusOfCode } from './status.js';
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
  writeFlag,
} from './v3.js';
