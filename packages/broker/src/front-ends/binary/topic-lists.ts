import type { Command } from '@daybook/proto';
import { crc32c, DaybookError } from '@daybook/runtime';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import { splitNamespaceName } from '../../cluster/policies/names.ts';
import { sortedNames, type TopicGroup } from '../../common/contract/topic-groups.ts';
import type { Work } from '../../common/contract/work.ts';
import { lookUpTopics } from '../shared/lookups.ts';
import { matchingTopics } from '../shared/topic-pattern.ts';
import type { Peer } from './peer.ts';
import { PushedSession } from './pushed-session.ts';
import { Rejection } from './server-errors.ts';

const retryMs = 1000;
/** Clients refuse a frame that is much larger than the largest message. */
export const listBytesMax = 8 * 1024 * 1024;
const withoutDomain = (text: string): string => text.replace(/^\^?(non-)?persistent:\/\//, '');

function* listOf(groups: readonly TopicGroup[]): Generator<void, { topics: string[]; topicsHash: string }> {
  const topics = yield* sortedNames(groups, listBytesMax);
  return { topics, topicsHash: yield* hashOfList(topics) };
}

/** The CRC32C of sorted names, as the hex digits of its little-endian bytes. */
export function* hashOfList(topics: readonly string[]): Generator<void, string> {
  let crc = 0;
  for (let from = 0; from < topics.length; from += 2000) {
    crc = crc32c(Buffer.from((from === 0 ? '' : ',') + topics.slice(from, from + 2000).join(',')), crc);
    yield;
  }
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(crc);
  return bytes.toString('hex');
}

/** Runs `respond` in slices. `matches` is undefined if the broker cannot evaluate the pattern. */
async function withTopics(
  peer: Peer,
  { namespace, mode, topicsPattern }: Command<'GET_TOPICS_OF_NAMESPACE'>,
  respond: (all: readonly TopicGroup[], matches: readonly TopicGroup[] | undefined) => Generator<void, void>,
): Promise<void> {
  const { broker } = peer.parts;
  const { tenant } = splitNamespaceName(namespace);
  await broker.gate.check('namespace consumer', peer.identity, () => ({ tenant, namespaceName: namespace }));
  const nonPersistent = (): Promise<string[]> => broker.admin.liveTopics(namespace, {});
  await lookUpTopics(broker, { namespaceName: namespace, mode }, nonPersistent, async (all, work) =>
    inSlices(work.clock, work.owner, respond(all, await filtered(work, all, topicsPattern))),
  );
}

/** Undefined for a pattern that JavaScript cannot evaluate as Java would, or not in time. The client then filters by itself. */
async function filtered(work: Work, groups: readonly TopicGroup[], pattern: string | undefined): Promise<TopicGroup[] | undefined> {
  if (pattern === undefined || /\\[^\WdDwWsSbB]|&&/.test(pattern)) return undefined;
  return matchingTopics(work, withoutDomain(pattern), groups, ({ full }) => withoutDomain(full)).catch(() => undefined);
}

export function getTopics(peer: Peer, command: Command<'GET_TOPICS_OF_NAMESPACE'>): Promise<void> {
  return withTopics(peer, command, function* (all, matches) {
    const { topics, topicsHash } = yield* listOf(matches ?? all);
    const changed = topicsHash !== command.topicsHash;
    const { requestId } = command;
    peer.send('GET_TOPICS_OF_NAMESPACE_RESPONSE', { requestId, topics: changed ? topics : [], filtered: matches !== undefined, topicsHash, changed });
  });
}

/** The names of `topics` that `others` lacks. Both are sorted. */
export function* missingIn(others: readonly string[], topics: readonly string[]): Generator<void, string[]> {
  const missing: string[] = [];
  let at = 0;
  yield* eachInSteps(topics, 4000, (full) => {
    while (at < others.length && (others[at] as string) < full) at++;
    if (others[at] !== full) missing.push(full);
  });
  return missing;
}

/** Tells a pattern consumer about topics that are created or deleted. */
export class TopicListWatcher extends PushedSession<Command<'WATCH_TOPIC_LIST'>> {
  #known: readonly TopicGroup[] = [];
  #isChanged = false;
  #isUpdating = false;

  async open(): Promise<void> {
    await this.#withMatches((matches) => this.#confirm(matches));
    this.keep(this.peer.parts.broker.topics.watch(this.command.namespace, () => void this.#update()));
    void this.#update();
  }

  #withMatches(respond: (matches: readonly TopicGroup[]) => Generator<void, void>): Promise<void> {
    return withTopics(this.peer, this.command, (_, matches) => {
      if (matches === undefined) throw new Rejection('NotAllowedError', 'The broker cannot evaluate this pattern: the client has to poll');
      return respond(matches);
    });
  }

  *#confirm(matches: readonly TopicGroup[]): Generator<void, void> {
    const { topics, topicsHash } = yield* listOf(matches);
    this.#known = matches;
    this.peer.send('WATCH_TOPIC_LIST_SUCCESS', { ...this.command, topic: topicsHash === this.command.topicsHash ? [] : topics, topicsHash });
  }

  async #update(): Promise<void> {
    this.#isChanged = true;
    if (this.#isUpdating) return;
    this.#isUpdating = true;
    while (this.#isChanged && !this.closed.aborted) {
      this.#isChanged = false;
      try {
        await this.#withMatches((matches) => this.#report(matches));
      } catch (error) {
        if (!(error instanceof DaybookError) || error.retry === 'never') break;
        this.#isChanged = true;
        await this.peer.parts.clock.sleep(retryMs);
      }
    }
    this.#isUpdating = false;
  }

  *#report(matches: readonly TopicGroup[]): Generator<void, void> {
    const isKnown = ({ name, partitions }: TopicGroup, index: number): boolean =>
      name.full === this.#known[index]?.name.full && partitions === this.#known[index].partitions;
    if (matches.length === this.#known.length && matches.every(isKnown)) return;
    const before = yield* sortedNames(this.#known);
    const { topics, topicsHash } = yield* listOf(matches);
    const newTopics = yield* missingIn(before, topics);
    const deletedTopics = yield* missingIn(topics, before);
    this.#known = matches;
    if (newTopics.length + deletedTopics.length === 0 || this.closed.aborted) return;
    this.peer.send('WATCH_TOPIC_UPDATE', { watcherId: this.command.watcherId, newTopics, deletedTopics, topicsHash });
  }
}
