import { paths } from '@daybook/metadata';
import { comparePositions, noEntry, type Position } from '@daybook/proto';
import { compactionKey } from '../../features/compaction/compaction.ts';
import { decodeCompactedEntry } from '../../features/subscriptions/reading/compacted-entry.ts';
import type { ViewRecord } from '../../features/subscriptions/reading/compacted-view.ts';
import { type LedgerList, propertiesOf, withProperties } from '../../storage/chain/ledger-list.ts';
import { unstamped } from '../../storage/entry-stamp.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { compactedLogNames } from '../../storage/stored-state.ts';
import type { FoundLedger, LedgerActions, SurveyedLedger } from './ledger-actions.ts';
import { entriesCountOf, readList, replaceLedgers, surveyAll, updateList } from './reconcile-log.ts';

/** The output of one compaction, complete or not. */
interface View {
  readonly slot: 0 | 1;
  readonly ledgers: SurveyedLedger[];
  /** The position in the topic of its last entry. */
  upTo: Position;
}

/** Points a compacted topic at the view that reaches furthest, since the messages before its end may be trimmed. */
export async function reconcileCompaction(run: LedgerActions, log: string, byLog: ReadonlyMap<string, readonly FoundLedger[]>): Promise<void> {
  const list = await readList(run, log);
  if (!list.exists && !run.result.createdTopics.includes(log)) return;
  const record = await attachView(run, list, byLog);
  if (record !== null) await noteTrimmed(run, list, record.upTo);
}

/** Returns the record of the view that the topic has afterwards. */
async function attachView(run: LedgerActions, list: LedgerList, byLog: ReadonlyMap<string, readonly FoundLedger[]>): Promise<ViewRecord | null> {
  const names = compactedLogNames(list.name);
  const stored = JSON.parse(propertiesOf(list.info).get(compactionKey) ?? 'null') as ViewRecord | null;
  const isIntact = stored !== null && !run.decisions.has(names[stored.slot] as string, 'damaged');
  const newer = names.map((name) => (byLog.get(name) ?? []).filter(({ ledgerId }) => ledgerId >= run.firstNewId));
  const view = await furthestView(run, newer);
  if (view === undefined || (isIntact && comparePositions(view.upTo, stored.upTo) <= 0)) return stored;
  for (const ledger of view.ledgers) await run.keep(ledger, ledger.survey);
  await replaceLedgers(run, await readList(run, names[view.slot] as string), { listed: [], old: [], added: view.ledgers });
  const record: ViewRecord = { slot: view.slot, upTo: view.upTo, removedCount: 0, endedMs: run.clock.wallMs(), tookMs: 0 };
  await updateList(run, list, (info) => withProperties(info, (all) => all.set(compactionKey, JSON.stringify(record))));
  return record;
}

/** Readers get the view's entries from before the first ledger only up to `lastTrimmed`, and the lost history may have trimmed more. */
async function noteTrimmed(run: LedgerActions, list: LedgerList, viewEnd: Position): Promise<void> {
  const start = await startOfLedgers(run, list);
  const lastTrimmed = start !== undefined && comparePositions(start, viewEnd) < 0 ? start : viewEnd;
  if (comparePositions(lastTrimmed, list.info.lastTrimmed ?? beforeAll) > 0) await updateList(run, list, (info) => ({ ...info, lastTrimmed }));
}

/** The position before the first ledger that exists. The last listed one may only be a placeholder. */
async function startOfLedgers({ store }: LedgerActions, list: LedgerList): Promise<Position | undefined> {
  for (const { ledgerId, restoredId, entries = 0 } of await list.ledgers())
    if (entries > 0 || (await store.get(paths.ledger(ledgerId))) !== undefined) return { ledgerId: restoredId ?? ledgerId, entryId: noEntry };
  return undefined;
}

/** An unfinished view is right as far as it goes: the rest is read from the topic. */
async function furthestView(run: LedgerActions, bySlot: readonly (readonly FoundLedger[])[]): Promise<View | undefined> {
  const views: View[] = [];
  const ledgers = await surveyAll(
    run,
    bySlot.flat().sort((a, b) => a.ledgerId - b.ledgerId),
  );
  for (const ledger of ledgers.filter((one) => entriesCountOf(one) > 0)) {
    const slot = bySlot[0]?.some(({ ledgerId }) => ledgerId === ledger.ledgerId) ? 0 : 1;
    const first = await positionAt(ledger, 0);
    const last = await positionAt(ledger, entriesCountOf(ledger) - 1);
    if (first === undefined || last === undefined) continue;
    const view = views.at(-1);
    if (view?.slot === slot && comparePositions(first, view.upTo) > 0) {
      view.ledgers.push(ledger);
      view.upTo = last;
    } else views.push({ slot, ledgers: [ledger], upTo: last });
  }
  return views.sort((a, b) => comparePositions(a.upTo, b.upTo)).at(-1);
}

async function positionAt({ survey }: SurveyedLedger, entryId: number): Promise<Position | undefined> {
  const entry = await survey.read(entryId);
  return entry && decodeCompactedEntry(unstamped({ position: beforeAll, payload: entry.payload }).payload).entry.position;
}
