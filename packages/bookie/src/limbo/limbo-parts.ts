import type { Parts, PartsContext } from '../bookie-parts.ts';
import type { Identity } from '../cookie.ts';
import { markerNames, readMarker, switchMarker } from '../marker-files.ts';
import type { MetadataAge } from '../metadata-age.ts';
import { Limbo } from './limbo.ts';
import { LimboExit } from './limbo-exit.ts';

/** With what a repair of the journal, or the loss of all disks, left for this start. */
export async function createLimbo({ options, ledgers, logger }: PartsContext): Promise<Limbo> {
  const limbo = await readMarker(options.disk, ledgers.working, markerNames.limbo);
  if (limbo === undefined) return new Limbo('nothing');
  logger.warn(
    { limbo },
    'this bookie may have lost entries: it reports none as absent, and accepts no new ones until the affected ledgers are identified',
  );
  return new Limbo('everything');
}

/** Undefined when there is nothing to find out, or nobody to ask: then an operator ends limbo. */
export function makeLimboExit(
  { options, limits, ledgers, logger }: PartsContext,
  { storage, appends, fences, readOnly, limbo }: Pick<Parts, 'storage' | 'appends' | 'fences' | 'readOnly' | 'limbo'>,
  { identity, metadataAge, onFatal }: { identity: Identity; metadataAge: MetadataAge; onFatal(error: unknown): void },
): LimboExit | undefined {
  const { metadata, clock, config, disk } = options;
  if (metadata?.ledgers === undefined || limbo.extent === 'nothing') return undefined;
  return new LimboExit({
    limbo,
    bookieId: identity.bookieId,
    storage,
    undurable: appends.undurable,
    fences,
    ledgers: metadata.ledgers,
    clusterId: identity.instanceId,
    instanceId: () => metadataAge.confirm().then(() => metadata.instanceId({ mayCreate: false })),
    clock,
    settleMs: limits.limboSettleMs,
    metadataOpsPerSecond: config.gcMetadataOpRateLimit,
    onNarrowed: () => readOnly.endLimbo(),
    forget: () => switchMarker(disk, ledgers, markerNames.limbo, undefined),
    onFatal,
    logger,
  });
}
