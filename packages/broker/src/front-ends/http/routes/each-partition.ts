import { type TopicName, topicUrlPath } from '@daybook/proto';
import { type Clock, forEachOf } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { statusOf } from '../../shared/error-mapping.js';
import { type ForwardedCall, forwardedHeader, textOfDone } from '../../shared/forward.js';
import { type Answer, jsonAnswer } from '../answer.js';

const partitionsAtOnceMax = 32;
/** A loaded partition answers without I/O, so nothing else would let the event loop turn. */
const partitionMs = 0.1;

/** What came of a call for one partition: its answer with the body as it is, or why there is none. */
export type PartitionResult = { readonly partition: TopicName; readonly answer: Answer; readonly text: string } | { readonly error: unknown };

/** Runs `act` for every partition, some at a time; it ends when all have ended. */
export async function eachPartition(
  clock: Clock,
  { name, partitions }: { name: TopicName; partitions: readonly TopicName[] },
  act: (partition: TopicName) => Promise<Answer>,
): Promise<PartitionResult[]> {
  const results: PartitionResult[] = [];
  await forEachOf(partitions.entries(), partitionsAtOnceMax, async ([index, partition]) => {
    await takeTurn(clock, name.tenant, partitionMs);
    try {
      const answer = await act(partition);
      const text = await textOfDone(answer);
      results[index] = { partition, answer, text };
    } catch (error) {
      results[index] = { error };
    }
  });
  return results;
}

/**
 * One answer for all partitions: lists together, what differs by partition. What one of them has already, or no longer has, stops nothing as long as another one did it: so a call that was interrupted can be
 * made again.
 */
export function answerForAll(results: readonly PartitionResult[]): Answer {
  const done = results.filter((result) => 'answer' in result);
  const failures = results.flatMap((result) => ('error' in result ? [result.error] : []));
  const isRepetition = (error: unknown) => [404, 409].includes(statusOf(error) ?? 500);
  const failure = failures.find((error) => !isRepetition(error)) ?? (done.length === 0 ? failures[0] : undefined);
  if (failure !== undefined) throw failure;
  const [first] = done;
  if (first === undefined || done.every(({ text }) => text === first.text)) return { ...first!.answer, body: first!.text };
  const values: unknown[] = done.map(({ text }) => (text === '' ? null : JSON.parse(text)));
  if (values.every((value) => Array.isArray(value))) return jsonAnswer([...new Set(values.flat())]);
  return jsonAnswer({ partitions: Object.fromEntries(done.map(({ partition }, index) => [partition.full, values[index]])) });
}

/** A call for a partitioned topic as one of ours for a partition: the same, or with another path below it. */
export function forPartition(call: ForwardedCall, partition: TopicName, below?: string): ForwardedCall {
  const [path = '', ...query] = call.url.split('?');
  const rest = below ?? path.split('/').slice(7).join('/');
  const { [forwardedHeader]: _, ...headers } = call.headers;
  const url = `/admin/v2/${topicUrlPath(partition)}${rest === '' ? '' : '/'}${rest}`;
  return { method: call.method, url: [url, ...query].join('?'), headers, body: call.body, identity: call.identity };
}
