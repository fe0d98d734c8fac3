export { CertificateFiles, tlsErrors } from './certificate-files.js';
export { RealClock } from './clock.js';
export { RealDisk } from './disk.js';
export { bufferAccountingFlags, keepHeapHeadroom, releaseBuffersWhenIdle } from './heap-headroom.js';
export { createHttpServer } from './http-server.js';
export { RealRandom } from './random.js';
export { rareWarnings, tellRefused } from './refused-connections.js';
export { usableMemoryBytes } from './usable-memory.js';
