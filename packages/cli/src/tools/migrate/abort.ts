import { setTimeout as sleep } from 'node:timers/promises';
import { parseTopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { discardCopy, isInUse, isUnfinishedCopy, loadStatusesOf } from './discard.ts';
import type { Redirect } from './redirect.ts';
import { endPlan } from './resume.ts';
import { logsOf, requestsAtOnceMax, type Selection } from './selection.ts';
import type { Sides } from './sides.ts';
import { isMigrated, storedLog } from './source-log.ts';

interface Unfinished {
  readonly namespace: string;
  /** The topics to discard, with their number of partitions on the target. */
  readonly topics: Map<string, number>;
  copiesCount: number;
  openCount: number;
}

/** A topic that saw the mark just before its removal has stored its termination by then. */
const terminationWaitMs = 1000;

/** Undoes what the command has done for the selection, or changes nothing. Returns the number of topics whose copies it deleted. */
export async function abortMigration(sides: Sides, selection: Selection, redirect: Redirect): Promise<number> {
  const { record } = sides;
  const all: Unfinished[] = [];
  for (const namespace of [...(await selection.namespacesIn(sides.target.calls)).values()].flat())
    all.push(await unfinishedIn(sides, selection, namespace));
  const begun = all.filter(({ namespace, topics }) => topics.size > 0 || redirect.isBegun(namespace));
  if (begun.length === 0 && all.some(({ openCount }) => openCount > 0))
    throw cliErrors.NOT_DONE('it is too late to abort: the cut-over is complete, and Daybook serves the topics. See "Going back" in docs/moving.md');

  const namespaces = begun.map(({ namespace }) => namespace);
  const marked: string[] = [];
  for (const namespace of namespaces) if (await redirect.isMarked(namespace)) marked.push(namespace);
  await refuseIfTerminated(sides, selection, namespaces);
  const isClusterMarked = await redirect.isClusterMarked();
  const foreign = marked.find((namespace) => isClusterMarked || !record.get('namespace', namespace).isMarked);
  if (foreign !== undefined)
    throw cliErrors.NOT_DONE(
      `nothing was changed: Pulsar redirects the clients of ${foreign} because of a migration mark that this command did not set. Remove it first`,
    );
  await redirect.unmark(marked);
  // An interrupted abort may have removed the mark a moment ago.
  if (namespaces.some((namespace) => record.get('namespace', namespace).isMarked)) {
    await sleep(terminationWaitMs);
    await refuseIfTerminated(sides, selection, namespaces).catch(async (error: unknown) => {
      for (const namespace of marked) await redirect.mark(namespace);
      throw error;
    });
  }
  for (const { namespace, topics } of begun) {
    await forEachOf(topics, requestsAtOnceMax, ([topic, partitions]) => discardCopy(sides, topic, partitions));
    await redirect.allowCreation(namespace);
    await record.set('namespace', namespace, { isCuttingOver: undefined, isMarked: undefined });
  }
  await redirect.clearUrls();
  await endPlan(record, selection);
  return begun.reduce((sum, { copiesCount }) => sum + copiesCount, 0);
}

/** Asks the target and the record, because the source may no longer have a topic that was copied. */
async function unfinishedIn(sides: Sides, selection: Selection, namespace: string): Promise<Unfinished> {
  const { record } = sides;
  const found: Unfinished = { namespace, topics: new Map(), copiesCount: 0, openCount: 0 };
  const recorded = record.names('topic').filter((topic) => parseTopicName(topic).namespaceName === namespace && selection.has(topic));
  const { topics } = await selection.topicsIn(sides.target.calls, namespace);
  await forEachOf(new Set([...topics.keys(), ...recorded]), requestsAtOnceMax, async (topic) => {
    const partitions = topics.get(topic) ?? 0;
    const statuses = [...(await loadStatusesOf(sides, topic, partitions)).values()];
    const hasCopy = statuses.some((status) => isUnfinishedCopy(sides, status));
    if (hasCopy && statuses.some((status) => isInUse(sides, status)))
      throw cliErrors.NOT_DONE(`nothing was changed: a partition of ${topic} is already open on Daybook. Finish with --cut-over`);
    const firstLogs = [...logsOf(topic, 0), ...logsOf(topic, 1)];
    if (!hasCopy && (statuses.some((status) => status?.id === sides.id) || firstLogs.some((log) => record.get('log', log).end))) found.openCount++;
    else if (hasCopy || (statuses.length > 0 && record.get('topic', topic).isBegun)) found.topics.set(topic, partitions);
    if (hasCopy) found.copiesCount++;
  });
  return found;
}

/** Includes topics that are newer than the last copy. */
async function refuseIfTerminated({ source }: Sides, selection: Selection, namespaces: readonly string[]): Promise<void> {
  for (const namespace of namespaces) {
    const logs = [...(await selection.topicsIn(source.calls, namespace)).topics].flatMap(([topic, partitions]) => logsOf(topic, partitions));
    await forEachOf(logs, requestsAtOnceMax, async (log) => {
      if (isMigrated(await storedLog(source.calls, log)))
        throw cliErrors.NOT_DONE(`Pulsar has terminated ${log}, which cannot be undone: finish with --cut-over`);
    });
  }
}
