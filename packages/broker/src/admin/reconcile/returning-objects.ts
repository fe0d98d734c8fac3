import { paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { comparePositions, type LedgerInfo, newLedgerInfo, noEntry, type Position } from '@daybook/proto';
import { type LedgerList, propertiesOf } from '../../storage/chain/ledger-list.ts';
import type { LedgerDescription } from '../../storage/offload/ledger-description.ts';
import type { WrittenObject } from '../../storage/offload/objects/entry-object.ts';
import type { OffloadRecord } from '../../storage/offload/offload-records.ts';
import { OffloadRecords } from '../../storage/offload/offload-records.ts';
import { createdKey } from '../../topics/base/log-properties.ts';
import type { MetadataActions } from './ledger-actions.ts';
import { holdCreatedTopic, prepareReplays, readList, updateList, writeLedgers } from './reconcile-log.ts';

/** An object of this cluster that has no offload record. */
export interface FoundObject extends LedgerDescription {
  readonly id: string;
  readonly object: WrittenObject;
}

const positionIdOf = ({ ledgerId, restoredId }: Pick<LedgerInfo, 'ledgerId' | 'restoredId'>): LedgerId => restoredId ?? ledgerId;

/** Trims the oldest ledgers of a log whose objects have been deleted since the copy was taken. */
export async function dropExpired(run: MetadataActions, log: string, exists: (id: string) => boolean): Promise<void> {
  const records = new OffloadRecords(run.store, log);
  await records.load(await run.store.children(paths.offloadedLog(log)));
  const list = await readList(run, log);
  const listed = list.exists ? await list.ledgers() : [];
  const isExpired = ({ ledgerId }: LedgerInfo): boolean => {
    const record = records.completeOf(ledgerId);
    return record !== undefined && record.state !== 'copied' && !exists(record.id);
  };
  const expired = listed.slice(
    0,
    Math.max(
      0,
      listed.findIndex((info) => !isExpired(info)),
    ),
  );
  const last = expired.at(-1);
  if (last === undefined) return;
  const lastTrimmed = { ledgerId: positionIdOf(last), entryId: (last.entries ?? 0) - 1 } as Position;
  await updateList(run, list, (info) => ({ ...info, lastTrimmed }));
  await writeLedgers(run, list, listed.slice(expired.length));
  for (const { ledgerId, entries } of expired) run.result.gone.push({ ledgerId, log, entriesCount: entries, heldCount: 0 });
}

/** Lists the ledgers of these objects in their log again. Resolves with the step that writes their records. */
export async function returnObjects(run: MetadataActions, log: string, objects: readonly FoundObject[]): Promise<() => Promise<void>> {
  const list = await readList(run, log);
  const listed = new Map((list.exists ? await list.ledgers() : []).map((info) => [info.ledgerId, info]));
  // The object of an older ledger that the metadata does not know is what a deleted topic has left. Its record has it purged.
  const createdMs = Number(propertiesOf(list.info).get(createdKey) ?? Number.POSITIVE_INFINITY);
  const belongs = ({ ledgerId, closedAtMs }: FoundObject): boolean =>
    !list.info.isDeleting &&
    (ledgerId >= run.firstNewId || listed.has(ledgerId) || closedAtMs >= createdMs || (list.exists && !Number.isFinite(createdMs)));
  const chosen = new Map(objects.filter(belongs).map((one) => [one.ledgerId, one]));
  const missing = [...chosen.values()].filter(({ ledgerId, entries }) => listed.get(ledgerId)?.entries !== entries);
  if (missing.length > 0) {
    if (list.isAbsent) await run.decisions.add(log, 'created');
    for (const { ledgerId, restoredId, entries, bytes: size, closedAtMs: timestampMs, lastStamp } of missing) {
      listed.set(ledgerId, { ledgerId, restoredId, entries, size, timestampMs, lastStamp });
      run.result.reattached.push({ ledgerId, log, entriesCount: entries });
    }
    await relist(run, list, [...listed.values()]);
  }
  if (chosen.size > 0) await prepareReplays(run, log);
  if (run.decisions.has(log, 'created')) await holdCreatedTopic(run, log);
  return async () => {
    const records = new OffloadRecords(run.store, log);
    const atMs = run.clock.wallMs();
    for (const one of objects) {
      const { id, object } = one;
      const state = (await run.store.get(paths.ledger(one.ledgerId))) === undefined ? 'moved' : 'releasing';
      const isOnBookies = state === 'releasing' && !missing.includes(one);
      const record: OffloadRecord =
        chosen.get(one.ledgerId) === one ? { id, atMs, object, state: isOnBookies ? 'copied' : state } : { id, atMs, state: 'abandoned' };
      if (await run.beforeWrite()) await records.write(record);
    }
  };
}

/** An earlier step may have ended the list with a placeholder, and have counted the returning ledgers as trimmed. */
async function relist(run: MetadataActions, list: LedgerList, ledgers: readonly LedgerInfo[]): Promise<void> {
  const sorted = ledgers.toSorted((a, b) => positionIdOf(a) - positionIdOf(b));
  const kept = sorted.filter((info) => info.entries !== undefined || info === sorted.at(-1));
  const start = { ledgerId: positionIdOf(kept[0] as LedgerInfo), entryId: noEntry };
  const { lastTrimmed } = list.info;
  if (lastTrimmed !== undefined && comparePositions(start, lastTrimmed) < 0) await updateList(run, list, (info) => ({ ...info, lastTrimmed: start }));
  // The next owner looks for the last ledger on the bookies.
  await writeLedgers(run, list, kept.at(-1)?.entries === undefined ? kept : [...kept, newLedgerInfo(await run.unusedId())]);
}
