import { decodeMessage, encodeMessage, type KeyValue } from '@daybook/proto';
import { sourcePositionKey } from '@daybook/proto/internal';
import { replicatorPrefix } from '../../../common/contract/replication.ts';
import type { MessageFacts } from '../../../common/contract/topic.ts';
import type { EncodedMessage } from '../../../common/rules/publish-all.ts';

type ReplicatedFacts = Pick<MessageFacts, 'replicatedFrom' | 'properties'>;

/** The cluster that a producer name such as `pulsar.repl.a-->b` claims to replicate from. */
export function claimedSource(producerName: string | undefined): string | undefined {
  return producerName?.startsWith(replicatorPrefix) ? producerName.slice(replicatorPrefix.length).split('-->', 1)[0] : undefined;
}

/** The ledger id and entry id in the source; undefined if the property is missing or malformed. */
export function sourcePositionOf(facts: ReplicatedFacts): readonly [ledgerId: string, entryId: string] | undefined {
  const match = /^(\d{1,18}):(\d{1,18})$/.exec(propertyOf(facts) ?? '');
  return match === null ? undefined : [match[1] as string, match[2] as string];
}

/** Whether a stored entry came from an authorised replicator: see {@link vouched}. */
export function isReplicated(facts: ReplicatedFacts): boolean {
  return facts.replicatedFrom !== undefined && propertyOf(facts) !== undefined;
}

/**
 * Makes {@link isReplicated} true exactly if the entry's producer replicates from the cluster that the entry names. Recovery reads
 * positions from stored entries, so no other client may store one. Pulsar before 4.0.4 sends none, and gets an empty one.
 */
export function vouched(entry: Uint8Array, facts: MessageFacts, replicatesFrom: string | undefined): EncodedMessage {
  const isAuthorised = facts.replicatedFrom === replicatesFrom;
  if (facts.markerType !== undefined || isAuthorised === isReplicated(facts)) return { entry, facts };
  const { metadata, payload } = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  const properties = metadata.properties.filter(({ key }) => key !== sourcePositionKey);
  if (isAuthorised) properties.push({ key: sourcePositionKey, value: '' });
  return { entry: encodeMessage({ metadata: { ...metadata, properties }, payload }), facts: { ...facts, properties } };
}

/** The replicator appends its property, so the last one counts. */
function propertyOf({ properties }: ReplicatedFacts): string | undefined {
  return (properties as readonly KeyValue[] | undefined)?.findLast(({ key }) => key === sourcePositionKey)?.value;
}
