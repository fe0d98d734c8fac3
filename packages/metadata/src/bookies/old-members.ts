import { bookieId } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { clusterErrors } from '../store/errors.ts';
import { previousRelease } from '../store/feature-levels.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { decodeBookieRecord } from './bookie-record.ts';

interface Member {
  /** Such as `bookie b1`. */
  readonly name: string;
  readonly level: number | undefined;
  /** `host:port`, or empty. */
  readonly httpAddress: string;
}

export interface OldMembersWait {
  readonly clock: Clock;
  readonly isBroker: boolean;
  /** Whether a member reports at this address that it is ready. False proves nothing. */
  isReadyAt(httpAddress: string): Promise<boolean>;
  /** Called again and again while a registration has neither expired nor proved alive. */
  onWaiting(obstacle: Error): Promise<void>;
}

/** The highest `metadataSessionTimeoutMs` of any release, and the time by which ZooKeeper may be late. */
const sessionMaxMs = 125_000;
const pollMs = 250;

/**
 * Waits until no bookie or broker from before the previous release is registered. The registration of a killed member lasts until
 * its session expires. Rejects with `CLUSTER_MEMBER_TOO_OLD` once such a member proves alive: it responds, or outlasts any session.
 */
export async function outlastOldMembers(store: MetadataStore, { clock, isBroker, isReadyAt, onWaiting }: OldMembersWait): Promise<void> {
  // ZooKeeper gives each session its whole timeout again when it restarts.
  let connectedAtMs = clock.monoMs();
  const session = store.onSession(() => {
    connectedAtMs = clock.monoMs();
  });
  try {
    for (;;) {
      const isOverdue = clock.monoMs() - connectedAtMs > sessionMaxMs;
      const old = (await readMembers(store, isBroker)).filter(({ level }) => level !== undefined && level < previousRelease.featureLevel);
      if (old[0] === undefined) return;
      const areReady = await Promise.all(old.map(({ httpAddress }) => httpAddress !== '' && isReadyAt(httpAddress)));
      const alive = isOverdue ? old[0] : old[areReady.indexOf(true)];
      if (alive !== undefined) throw clusterErrors.MEMBER_TOO_OLD(alive.name, previousRelease.version);
      await onWaiting(new Error(`waiting for the registration of ${old[0].name} to expire: it is from a release before ${previousRelease.version}`));
      await clock.sleep(pollMs);
    }
  } finally {
    session.stop();
  }
}

async function readMembers(store: MetadataStore, isBroker: boolean): Promise<Member[]> {
  const read = async (parent: string, decode: (id: string, record: Buffer) => Member): Promise<Member[]> => {
    const ids = (await store.children(parent)).filter((id) => `${parent}/${id}` !== paths.readOnlyBookies);
    const records = await Promise.all(ids.map((id) => store.get(`${parent}/${id}`)));
    return records.flatMap((record, index) => (record?.value.length ? decode(ids[index] as string, record.value) : []));
  };
  const bookie = (id: string, record: Buffer): Member => {
    const found = decodeBookieRecord(bookieId(id), record, true);
    return { name: `bookie ${id}`, level: found?.featureLevel, httpAddress: found?.httpAddress ?? '' };
  };
  const broker = (id: string, record: Buffer): Member => {
    // A broker without a level is from before 0.3.0, or is a Pulsar broker that only shares the bookies.
    const level = JSON.parse(record.toString('utf8')).featureLevel ?? (isBroker ? 2 : undefined);
    return { name: `broker ${id}`, level, httpAddress: id };
  };
  return (await Promise.all([read(paths.availableBookies, bookie), read(paths.readOnlyBookies, bookie), read(paths.brokers, broker)])).flat();
}
