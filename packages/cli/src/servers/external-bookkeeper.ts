import { apacheFrameBytesDefault } from '@daybook/ledger/apache';
import { type BookieRegistry, type MetadataStore, withLedgerStore } from '@daybook/metadata';
import { messageMetadataBytesMax } from '@daybook/proto';
import type { Logger, Random } from '@daybook/runtime';
import { ledgersParentUrl } from '../members/pulsar-conf.ts';
import type { MetadataConfig, WaitingRoom } from './waiting-room.ts';

interface ExternalConfig {
  readonly bookkeeperMetadataServiceUri?: string | undefined;
  readonly nettyMaxFrameSizeBytes?: number | undefined;
  readonly maxMessageSize: number;
}

/** Connects to a broker's metadata, and to BookKeeper's if that is elsewhere. */
export async function openBrokerMetadata(room: WaitingRoom, config: ExternalConfig & MetadataConfig, random: Random): Promise<MetadataStore> {
  const uri = config.bookkeeperMetadataServiceUri;
  const metadata = uri === undefined ? config.metadata : ledgersParentUrl(uri);
  const own = await room.awaitMetadata(config);
  let ledgerStore: MetadataStore | undefined;
  try {
    // Credentials would hide new ledgers from Apache's bookies.
    if (metadata !== config.metadata)
      ledgerStore = await room.awaitMetadata({ ...config, metadata, metadataCredentials: undefined }, { isOwnTree: false });
    return await withLedgerStore(own, ledgerStore, random);
  } catch (error) {
    await Promise.all([own.close(), ledgerStore?.close()]);
    throw error;
  }
}

/** Message metadata, the entry's header and digest, and the fields of an add request. */
const frameOverheadBytes = messageMetadataBytesMax + 1024;

/**
 * Lowers `maxMessageSize` to what fits in a frame of an Apache bookie. The bookie responds to a larger frame by closing
 * the connection, which would fail the writes of every topic.
 */
export function fittingMessageSize(config: ExternalConfig, registry: Pick<BookieRegistry, 'list' | 'onChange'>, logger: Logger): number {
  const maxMessageSize = (config.nettyMaxFrameSizeBytes ?? apacheFrameBytesDefault) - frameOverheadBytes;
  if (config.maxMessageSize <= maxMessageSize) return config.maxMessageSize;
  const hasApache = () => registry.list().some(({ isApache }) => isApache);
  const expectsApache = config.bookkeeperMetadataServiceUri !== undefined && registry.list().length === 0;
  if (config.nettyMaxFrameSizeBytes !== undefined || hasApache() || expectsApache) {
    logger.info({ maxMessageSize }, 'maxMessageSize is lowered to fit the nettyMaxFrameSizeBytes of Apache bookies');
    return maxMessageSize;
  }
  const watch = registry.onChange(() => {
    if (!hasApache()) return;
    watch.stop();
    logger.warn({ maxMessageSize }, 'an Apache bookie has joined and may refuse larger messages: set nettyMaxFrameSizeBytes and restart this broker');
  });
  return config.maxMessageSize;
}
