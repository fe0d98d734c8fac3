import { fileURLToPath } from 'node:url';
import type { Clock } from '@daybook/runtime';
import type { BrokerConfig } from './common/config/config.ts';
import { brokerConfigErrors } from './limits.ts';
import type { ObjectStore } from './storage/offload/objects/object-store.ts';
import { type ObjectStoreOptions, openObjectStore } from './storage/offload/objects/open-store.ts';
import { Tier } from './storage/offload/tier.ts';

/** After this, the step fails visibly and starts again. */
const retryForMs = 120_000;

/** Undefined without a driver. Makes no request, so a broker starts while its bucket is unreachable. */
export async function openTier({
  config,
  clock,
  objectStore,
}: {
  config: BrokerConfig;
  clock: Clock;
  objectStore?: ObjectStore | undefined;
}): Promise<Tier | undefined> {
  const destination = offloadDestination(config);
  const retries = { retryForMs, onRetry: (error: Error): void => tier?.noteRetry(error) };
  const store = objectStore ?? (destination && (await openObjectStore({ ...destination, ...retries })));
  const tier = store && new Tier({ store, clock, bytesPerSecond: config.managedLedgerOffloadMaxBytesPerSecond });
  return tier;
}

/** Throws `BROKER_CONFIG_INVALID`, without repeating a URL, which may contain a password. */
export function offloadDestination(config: BrokerConfig): ObjectStoreOptions | undefined {
  const { managedLedgerOffloadDriver: driver, s3ManagedLedgerOffloadBucket: bucket, s3ManagedLedgerOffloadServiceEndpoint: endpoint } = config;
  if (driver === undefined) return undefined;
  if (driver === 'filesystem') return { folder: folderOf(config.fileSystemURI) };
  if (!bucket) throw brokerConfigErrors.INVALID(`managedLedgerOffloadDriver ${driver} needs s3ManagedLedgerOffloadBucket`);
  if (endpoint && !(/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint))) {
    throw brokerConfigErrors.INVALID('s3ManagedLedgerOffloadServiceEndpoint must be an http:// or https:// URL without credentials or a query');
  }
  return { bucket, endpoint, region: config.s3ManagedLedgerOffloadRegion, skipsPartHashes: true };
}

function folderOf(uri = ''): string {
  if (uri !== '' && !/^[a-z][a-z\d]*:\//i.test(uri)) return uri;
  try {
    return fileURLToPath(uri);
  } catch {
    throw brokerConfigErrors.INVALID('managedLedgerOffloadDriver filesystem needs fileSystemURI, as a path or a file:/// URL');
  }
}
