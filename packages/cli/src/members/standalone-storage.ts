import { type Bookie, bookieConfigSchema, bookieMetadata, openBookie } from '@daybook/bookie';
import type { ConnectBookie } from '@daybook/ledger';
import { type BookieRegistry, createBookieRegistry, type MetadataStore, openEmbeddedStore } from '@daybook/metadata';
import type { Lifecycle } from '@daybook/runtime';
import { exitAtOnce, type NodeParts } from './node-parts.ts';
import { settingsOf } from './settings.ts';

export interface StandaloneStorage {
  store: MetadataStore;
  registry: BookieRegistry;
  connect: ConnectBookie;
}

interface StorageOptions {
  parts: NodeParts;
  config: Parameters<typeof settingsOf>[1];
  folder: string;
  /** See `BookieOptions.isInspecting`. */
  isInspecting?: boolean;
}

/** The embedded metadata and the bookie in a data directory. Both end with `lifecycle`. */
export async function openStandaloneStorage(
  lifecycle: Lifecycle,
  { parts, config, folder, isInspecting = false }: StorageOptions,
): Promise<StandaloneStorage> {
  const { clock, random, disk, logger, metrics } = parts;
  const onFatal = exitAtOnce(logger);
  let bookie: Bookie | undefined;
  const store = await openEmbeddedStore({
    disk,
    directory: `${folder}/metadata`,
    // Most likely the same disk: deleting what was consumed takes a few bytes there, too.
    onFull: async () => bookie?.makeRoom(),
    onFailure: onFatal,
  });
  await lifecycle.start({ name: 'metadata', close: () => store.close() });
  bookie = await openBookie({
    config: bookieConfigSchema.parse({
      ...settingsOf(bookieConfigSchema, config),
      journalDirectories: [`${folder}/journal`],
      ledgerDirectories: [`${folder}/ledgers`],
    }),
    clock,
    random,
    disk,
    logger,
    metrics,
    isInspecting,
    onFatal,
    metadata: bookieMetadata(store, { clock, random, logger, onFailure: onFatal }),
    dataDirectory: folder,
  });
  const { service } = bookie;
  lifecycle.onClose('bookie', () => bookie?.close());
  await bookie.register({ address: '', httpAddress: '' });
  const registry = await createBookieRegistry(store, { clock, logger });
  await lifecycle.start({ name: 'bookie registry', close: () => registry.close() });
  return { store, registry, connect: () => ({ service, close: () => {} }) };
}
