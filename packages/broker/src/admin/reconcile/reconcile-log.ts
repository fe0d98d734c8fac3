import { deleteKey, paths } from '@daybook/metadata';
import {
  encodeManagedCursorInfo,
  type LedgerId,
  type LedgerInfo,
  type ManagedLedgerInfo,
  newLedgerInfo,
  topicNameOfManagedLedger,
} from '@daybook/proto';
import { replicatorPrefix } from '../../common/contract/replication.ts';
import { registerReplicatedTopic } from '../../features/replication/replicated-topics.ts';
import { isUnfinished, LedgerList } from '../../storage/chain/ledger-list.ts';
import { ownerOfLedger } from '../../storage/chain/next-ledger.ts';
import { cursorsOf, newCursorInfo } from '../../storage/cursors/cursor-record.ts';
import { stampIn } from '../../storage/entry-stamp.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { ledgerOf } from '../../storage/offload/offload-records.ts';
import { defaultSettings } from '../../storage/settings.ts';
import { brokersCursorNamed, declarations, incarnationKey, logOfCompacted } from '../../storage/stored-state.ts';
import type { FoundLedger, LedgerActions, MetadataActions, SurveyedLedger } from './ledger-actions.ts';
import { reconcileOffloaded } from './reconcile-offload.ts';

/** Keeps the messages of a recreated topic whose subscriptions are unknown. */
const holdingSubscription = 'recovered';
const neverStops = new AbortController().signal;

export function readList({ store, clock, random }: MetadataActions, log: string): Promise<LedgerList> {
  return LedgerList.read({ store, clock, random, settings: defaultSettings }, log);
}

export async function updateList(run: MetadataActions, list: LedgerList, change: (info: ManagedLedgerInfo) => ManagedLedgerInfo): Promise<void> {
  if (await run.beforeWrite()) await list.update(change, neverStops);
}

export async function writeLedgers(run: MetadataActions, list: LedgerList, ledgers: readonly LedgerInfo[]): Promise<void> {
  if (await run.beforeWrite()) await list.replaceLedgers(ledgers, neverStops);
}

export async function surveyAll(run: LedgerActions, ledgers: readonly FoundLedger[]): Promise<SurveyedLedger[]> {
  const surveyed: SurveyedLedger[] = [];
  for (const ledger of ledgers) {
    const survey = await run.survey(ledger);
    if (survey !== undefined) surveyed.push({ ...ledger, survey });
  }
  return surveyed;
}

export const entriesCountOf = ({ survey }: SurveyedLedger): number => (survey.record?.lastEntryId ?? -1) + 1;

/** What other logs tell about a topic since the copy was taken. */
interface LostHistory {
  /** The topic was compacted, so the view may hold all its messages. */
  readonly hasNewView: boolean;
  /** Trimmed ledgers that must not return, because they may hold aborted messages. */
  readonly trimmed: ReadonlySet<LedgerId>;
}

/** Removes the ledgers that are gone from a log, and appends those that were written after its last one. */
export async function reconcileLog(
  run: LedgerActions,
  log: string,
  all: readonly FoundLedger[],
  { hasNewView, trimmed }: LostHistory,
): Promise<void> {
  const list = await readList(run, log);
  const listed = await list.ledgers();
  const listedIds = new Set(listed.map(({ ledgerId }) => ledgerId));
  const lastId = listed.at(-1)?.ledgerId;
  // Without a record, an old ledger was deleted before the copy was taken, perhaps with its topic.
  const isLater = ({ ledgerId, version }: FoundLedger) =>
    lastId === undefined ? version !== undefined || ledgerId >= run.firstPendingId : ledgerId > lastId && !listedIds.has(ledgerId);
  const data = all.filter(({ cursor }) => cursor === undefined);
  for (const { ledgerId } of lastId === undefined ? data.filter((ledger) => !isLater(ledger)) : [])
    run.result.unattached.push({ ledgerId, log, why: 'it is older than the metadata, which does not have its topic' });
  const surveyData = async (isWanted: (ledger: FoundLedger) => boolean): Promise<SurveyedLedger[]> =>
    (await surveyAll(run, data.filter(isWanted))).map((one) =>
      trimmed.has(one.ledgerId) ? { ...one, survey: { ...one.survey, record: undefined } } : one,
    );
  const offloaded = await reconcileOffloaded(
    run,
    log,
    [...listedIds].filter((ledgerId) => !trimmed.has(ledgerId)),
    data,
  );
  const old = await surveyData(({ ledgerId }) => listedIds.has(ledgerId) && !offloaded.has(ledgerId));
  const isView = logOfCompacted(log) !== undefined;
  // A later compaction replaces a compacted log instead of extending it.
  const later = isView ? [] : await surveyData(isLater);
  const gone = old.filter(({ survey }) => survey.record === undefined);
  for (const ledger of gone) run.reportGone(ledger, ledger.survey.heldCount);
  if (isView && gone.length > 0) await run.decisions.add(log, 'damaged');
  reportUnattached(run, list, later, trimmed);
  if (list.info.isDeleting) return;
  const added = later.filter((ledger) => entriesCountOf(ledger) > 0);
  for (const ledger of [...old, ...added]) await run.keep(ledger, ledger.survey);
  const isCreated = list.isAbsent && (added.length > 0 || hasNewView);
  if (isCreated || (listed.length === 0 && (added[0]?.ledgerId ?? -1) >= run.firstNewId)) await run.decisions.add(log, 'created');
  if (gone.length > 0 || added.length > 0 || isCreated) await replaceLedgers(run, list, { listed, old, added });
  for (const ledger of gone) await run.forget(ledger);
  const cursorLedgers = all.filter(({ cursor }) => cursor !== undefined);
  if (!list.isAbsent || isCreated) await reconcileCursors(run, log, cursorLedgers);
  if ((!list.isAbsent || isCreated) && data.length > 0) await prepareReplays(run, log);
  if (run.decisions.has(log, 'created')) await holdCreatedTopic(run, log);
}

function reportUnattached(run: LedgerActions, list: LedgerList, later: readonly SurveyedLedger[], trimmed: ReadonlySet<LedgerId>): void {
  for (const { ledgerId, survey } of later.filter(({ survey }) => survey.heldCount > 0)) {
    const whyUnusable = trimmed.has(ledgerId) ? 'it was trimmed, and may hold aborted messages' : 'some of its entries are missing';
    const why = survey.record === undefined ? whyUnusable : list.info.isDeleting && 'its topic was being deleted';
    if (why) run.result.unattached.push({ ledgerId, log: list.name, why });
  }
}

interface LedgerChanges {
  readonly listed: readonly LedgerInfo[];
  readonly old: readonly SurveyedLedger[];
  readonly added: readonly SurveyedLedger[];
}

/** Writes the list: `listed` without those that are gone, followed by `added`. */
export async function replaceLedgers(run: MetadataActions, list: LedgerList, { listed, old, added }: LedgerChanges): Promise<void> {
  const { store } = run;
  const surveyed = new Map(old.map((ledger) => [ledger.ledgerId, ledger]));
  const kept: LedgerInfo[] = [];
  for (const info of listed) {
    const ledger = surveyed.get(info.ledgerId);
    if (ledger === undefined || isUnfinished(info) || (ledger.survey.record !== undefined && (info.entries ?? 0) > 0)) kept.push(info);
    else if (entriesCountOf(ledger) > 0) kept.push({ ...info, ...(await closedInfo(run, ledger)) });
  }
  for (const ledger of added) {
    kept.push(await closedInfo(run, ledger));
    run.result.reattached.push({ ledgerId: ledger.ledgerId, log: list.name, entriesCount: entriesCountOf(ledger) });
  }
  kept.sort((a, b) => (a.restoredId ?? a.ledgerId) - (b.restoredId ?? b.ledgerId));
  // A list must end with a ledger that was not restored, and an empty one would mean a deleted log. The next owner skips a missing last ledger.
  const last = kept.at(-1);
  if (last === undefined || last.restoredId !== undefined) kept.push(newLedgerInfo(listed.at(-1)?.ledgerId ?? (await run.unusedId())));
  if (!(await run.beforeWrite())) return;
  const keptIds = new Set(kept.map(({ ledgerId }) => ledgerId));
  // An upload that has finished since may be the only copy. Without its record, the object stays until `reconcile-objects.ts` finds it.
  for (const id of await store.children(paths.offloadedLog(list.name)))
    if (surveyed.has(ledgerOf(id)) && !keptIds.has(ledgerOf(id))) await deleteKey(store, paths.offloadRecord(list.name, id));
  await list.replaceLedgers(kept, neverStops);
}

/** Retention counts from the time of closing, so the present is the safe guess. */
async function closedInfo({ clock }: MetadataActions, ledger: SurveyedLedger): Promise<LedgerInfo> {
  const entries = entriesCountOf(ledger);
  const last = await ledger.survey.read(entries - 1);
  return {
    ledgerId: ledger.ledgerId,
    restoredId: ownerOfLedger(ledger.record)?.restoredId,
    entries,
    size: ledger.survey.record?.length,
    timestampMs: clock.wallMs(),
    lastStamp: last && stampIn(last.payload),
  };
}

/** A cursor whose ledger is gone falls back to the older position in its record. Newer acknowledgements are not restored. */
async function reconcileCursors(run: LedgerActions, log: string, ledgers: readonly FoundLedger[]): Promise<void> {
  for (const ledger of await surveyAll(
    run,
    ledgers.filter(({ version }) => version !== undefined),
  ))
    await (ledger.survey.record === undefined ? run.forget(ledger) : run.keep(ledger, ledger.survey));
  const names = new Set(ledgers.filter(({ ledgerId }) => ledgerId >= run.firstNewId).map(({ cursor }) => cursor as string));
  for (const { name } of await cursorsOf(run, log)) names.delete(name);
  for (const name of names) if ((brokersCursorNamed(name)?.reconciliation ?? 'recreates') === 'recreates') await createCursor(run, log, name);
}

/** The state that follows from the returned messages is rebuilt when the topic is loaded. A cursor that finds nothing removes itself. */
export async function prepareReplays(run: MetadataActions, log: string): Promise<void> {
  for (const { cursor, reconciliation } of topicNameOfManagedLedger(log) === undefined ? [] : declarations) {
    const path = reconciliation === 'replays' && cursor !== undefined ? paths.cursor(log, cursor) : undefined;
    if (path !== undefined && (await run.store.get(path)) === undefined && (await run.beforeWrite()))
      await run.store.put(path, encodeManagedCursorInfo(newCursorInfo(beforeAll, run.clock.wallMs())), 'absent');
  }
}

async function createCursor(run: MetadataActions, log: string, name: string): Promise<void> {
  run.result.createdSubscriptions.push({ log, name });
  if (!(await run.beforeWrite())) return;
  const replicated = name.startsWith(replicatorPrefix) ? topicNameOfManagedLedger(log) : undefined;
  if (replicated !== undefined) await registerReplicatedTopic(run.store, replicated);
  const properties = replicated === undefined ? [] : [{ name: incarnationKey, value: 0n }];
  await run.store.put(paths.cursor(log, name), encodeManagedCursorInfo({ ...newCursorInfo(beforeAll, run.clock.wallMs()), properties }), 'absent');
}

/** The topic's policies and its subscriptions without acknowledgements are lost, so nothing else would keep its messages. */
export async function holdCreatedTopic(run: MetadataActions, log: string): Promise<void> {
  const { store, result } = run;
  const topic = topicNameOfManagedLedger(log);
  if (topic === undefined || topic.tenant === 'pulsar') return;
  result.createdTopics.push(log);
  if ((await store.get(paths.cursor(log, holdingSubscription))) === undefined) await createCursor(run, log, holdingSubscription);
  const namespaceName = `${topic.tenant}/${topic.namespace}`;
  const isMissing = (await store.get(paths.namespace(namespaceName))) === undefined;
  if (isMissing && !result.missingNamespaces.includes(namespaceName)) result.missingNamespaces.push(namespaceName);
}
