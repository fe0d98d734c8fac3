export { CertificateFiles, tlsErrors } from './certificate-files.ts';
export { RealClock } from './clock.ts';
export { RealDisk } from './disk.ts';
export { bufferAccountingFlags, keepHeapHeadroom, releaseBuffersWhenIdle } from './heap-headroom.ts';
export { createHttpServer } from './http-server.ts';
export { RealRandom } from './random.ts';
export { rareWarnings, tellRefused } from './refused-connections.ts';
export { usableMemoryBytes } from './usable-memory.ts';
