import { messageIdText, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { z } from 'zod';
import { type Attempt, jobKeyLengthMax, type WorkerNotice } from '../../common/contract/jobs.ts';
import { cutReason } from '../../common/payloads/letter-format.ts';
import type { ClientReport, Source } from '../routing/worker-routes.ts';
import { parseMessageId } from '../shared/message-id-text.ts';
import { octets } from '../shared/octet-texts.ts';

/* The frames of a worker: docs/reference/websocket-extensions.md#workers. */

export const extensionMsMax: number = 24 * 60 * 60 * 1000;

const attemptShape = z.object({
  id: z.string(),
  topic: z.string().optional(),
  count: z.int32().min(0),
  key: z.string().max(jobKeyLengthMax).optional(),
  leftMs: z
    .number()
    .max(2 ** 31)
    .optional(),
  isAlone: z.boolean().optional(),
  failure: z
    .object({
      reason: z
        .string()
        .transform((reason) => cutReason(reason))
        .optional(),
      isFinal: z.boolean().optional(),
      delayMs: z.number().min(0).max(Number.MAX_SAFE_INTEGER).optional(),
    })
    .optional(),
});

const reportShape = z.object({
  report: z.enum(['update', 'release', 'hold', 'reclaim', 'leave']),
  attempts: z.array(attemptShape),
  serial: z.uint32().optional(),
  from: z.object({ topic: z.string().optional(), partition: z.int32() }).optional(),
  hasMore: z.boolean().optional(),
});

/** A string result says what is wrong. `hasMore`: the next report continues this one. */
export function readReport(frame: Buffer): (ClientReport & { readonly hasMore: boolean }) | string {
  return readJson(frame, 'report', (json) => {
    const { report: kind, attempts, serial, from, hasMore = false } = reportShape.parse(json);
    return { kind, attempts: attempts.map(attemptOf), serial, from, hasMore };
  });
}

/** Reads the attempt that an `extendAckTimeout` command names. A string result says what is wrong. */
export function readAttempt(frame: Buffer): (Attempt & Source) | string {
  return readJson(frame, 'attempt', (json) => attemptOf(attemptShape.parse(json)));
}

function readJson<T>(frame: Buffer, subject: string, read: (json: unknown) => T): T | string {
  try {
    return read(JSON.parse(frame.toString('utf8')));
  } catch (error) {
    return `the ${subject} cannot be read: ${error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message}`;
  }
}

function attemptOf({ id, ...rest }: z.infer<typeof attemptShape>): Attempt & Source {
  const parsed = parseMessageId(id);
  if (parsed.kind !== 'position') throw new Error(`${id.slice(0, 60)} is not the id of a delivered message`);
  const { ledgerId, entryId, partition, batchIndexes, batchSize = 0 } = parsed.position;
  const index = batchIndexes?.[0];
  if (index !== undefined && !(index < batchSize)) throw new Error(`${id.slice(0, 60)} does not have the size of its batch`);
  return { ...rest, partition, ref: index === undefined ? { ledgerId, entryId } : { ledgerId, entryId, batch: { index, size: batchSize } } };
}

export function workerNoticeText(topic: TopicName, notice: WorkerNotice): string {
  const from = { topic: partitionedTopicOf(topic).full, partition: topic.partition ?? -1 };
  if (notice.kind === 'reclaim') return octets(JSON.stringify({ reclaim: { ...from, serial: notice.serial } }));
  if (notice.kind === 'keys') return octets(JSON.stringify({ keys: { ...from, ...notice, kind: undefined } }));
  const { ref, count, cause, key, serial } = notice;
  const id = messageIdText(ref.ledgerId, ref.entryId, from.partition, ref.batch?.index ?? -1, ref.batch?.size ?? 0);
  return octets(JSON.stringify({ lost: { ...from, id, count, cause, key, serial } }));
}
