import { bookieId } from '@daybook/proto';
import { clusterErrors } from '../store/errors.js';
import { previousRelease } from '../store/feature-levels.js';
import type { MetadataStore } from '../store/metadata-store.js';
import { paths } from '../store/paths.js';
import { decodeBookieRecord } from './bookie-record.js';

/** Rejects with `CLUSTER_MEMBER_TOO_OLD` if a bookie or broker from before the previous release is running. */
export async function checkNoOldMembers(store: MetadataStore, { isBroker }: { isBroker: boolean }): Promise<void> {
  const check = async (kind: string, parent: string, levelOf: (name: string, record: Buffer) => number | undefined): Promise<void> => {
    const names = (await store.children(parent)).filter((name) => `${parent}/${name}` !== paths.readOnlyBookies);
    for (const [index, record] of (await Promise.all(names.map((name) => store.get(`${parent}/${name}`)))).entries()) {
      const level = record?.value.length ? levelOf(names[index] as string, record.value) : undefined;
      if (level !== undefined && level < previousRelease.featureLevel)
        throw clusterErrors.MEMBER_TOO_OLD(`${kind} ${names[index]}`, previousRelease.version);
    }
  };
  const ofBookie = (name: string, record: Buffer): number | undefined => decodeBookieRecord(bookieId(name), record, true)?.featureLevel;
  // A broker without a level is from before 0.3.0, or is a Pulsar broker that only shares the bookies.
  const ofBroker = (_: string, record: Buffer): number | undefined => JSON.parse(record.toString('utf8')).featureLevel ?? (isBroker ? 2 : undefined);
  await Promise.all([
    check('bookie', paths.availableBookies, ofBookie),
    check('bookie', paths.readOnlyBookies, ofBookie),
    check('broker', paths.brokers, ofBroker),
  ]);
}
