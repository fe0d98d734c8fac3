import { partitionOf, type TopicName } from '@daybook/proto';
import type { Action } from '../../common/contract/admin-calls.js';
import type { BrokerApi } from '../../common/contract/broker.js';
import { ancestorsOf, descendantsOf } from '../../common/contract/segment-layout.js';
import type { InitialPosition, SeekTarget } from '../../common/contract/topic.js';
import { Refused } from '../shared/error-mapping.js';
import type { ClientMessageId } from '../shared/message-id-text.js';

/** A consumer's seek as an action on all segments. With a message as the target, unrelated segments go to its publish time. */
export async function seekAction({ scalableTopics }: BrokerApi, name: TopicName, subscription: string, to: SeekTarget): Promise<Action> {
  const action = { kind: 'seek', subscription } as const;
  if (typeof to === 'string') return { ...action, publishTimeMs: to === 'earliest' ? 0 : Number.MAX_SAFE_INTEGER };
  if ('publishTimeMs' in to) return { ...action, publishTimeMs: to.publishTimeMs };
  const layout = await scalableTopics.layoutOf(name);
  const { partition: id = -1, ledgerId, entryId } = to.position as ClientMessageId;
  const isPruned = id >= 0 && id < layout.nextSegmentId && !layout.segments.some(({ segmentId }) => segmentId === id);
  if (isPruned) return { ...action, publishTimeMs: 0 };
  const isKnown = id >= 0 && id < layout.nextSegmentId;
  const publishTimeMs = isKnown ? await scalableTopics.call(partitionOf(name, id), 'publishTimeOf', { ledgerId, entryId }) : null;
  if (publishTimeMs === null) throw new Refused(400, `the message id does not belong to ${name.full}`);
  const starts: Record<number, InitialPosition> = { [id]: to };
  for (const ancestor of ancestorsOf(layout, [id])) starts[ancestor] = 'latest';
  for (const descendant of descendantsOf(layout, [id])) starts[descendant] = 'earliest';
  return { ...action, publishTimeMs, starts };
}
