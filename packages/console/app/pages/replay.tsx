import { type AnyMessageId, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { useState } from 'react';
import { type Position, parsePosition } from '../../src/positions.ts';
import { type Scan, scan } from '../api/messages.ts';
import { backlogIn, physicalTopics, statsOf } from '../api/partitions.ts';
import { adminPath } from '../api/rest.ts';
import { Field, FormDialog } from '../ui/form-dialog.tsx';
import { localTime, plural, time } from '../ui/format.ts';

interface ReplayDialogProps {
  topic: string;
  subscriptions: readonly string[];
  /** `7:5`; without it the reader chooses. */
  from?: string;
}

/** A subscription gets everything from a position on again. */
export function ReplayDialog({ topic, subscriptions, from }: ReplayDialogProps) {
  const [place, setPlace] = useState(from === undefined ? 'time' : 'message');
  const [only] = subscriptions.length === 1 ? subscriptions : [];
  return (
    <FormDialog
      opener={from === undefined ? 'Replay' : 'Replay from here'}
      title={only === undefined ? 'Replay' : `Replay to ${only}`}
      description={
        <p>All messages from this position are redelivered, including acknowledged ones. An older backlog is kept. Consumers stay connected.</p>
      }
      submit="Replay"
      act={async (fields, attempt) => {
        const subscription = String(fields.get('subscription') ?? only);
        const { holders, start, query } = await startOf(topic, place, fields);
        const { messages, startsAfterDeleted, stoppedBy } = await scan({ direction: 'forward', count: 1, ...start }, attempt.signal);
        const [first] = messages;
        // A scan does not read a compacted view, which a subscription may get again.
        if (first === undefined && stoppedBy === 'end' && (startsAfterDeleted || place !== 'message'))
          attempt.confirm(`No message from this position on is stored.${startsAfterDeleted ? ' Earlier ones are gone.' : ''}`);
        if (startsAfterDeleted && first !== undefined && place !== 'oldest')
          attempt.confirm(`Messages before ${time(first.publishTime)} are gone, so the replay starts there.`);
        for (const name of holders) await attempt.send(`${adminPath(name, 'subscription', subscription, 'replay')}?${query}`, 'POST');
        const backlog = plural(backlogIn(await statsOf(topic), subscription), 'message');
        return `${subscription} gets the stored messages from this position again. Its backlog is now ${backlog}.`;
      }}
    >
      {only === undefined && (
        <Field label="Subscription">
          <select name="subscription">
            {subscriptions.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </Field>
      )}
      <Field label="From">
        <select value={place} onChange={({ target }) => setPlace(target.value)}>
          <option value="time">a time</option>
          <option value="message">a message</option>
          <option value="oldest">the oldest stored message</option>
        </select>
      </Field>
      {place === 'time' && (
        <Field label="Published at or after">
          <input name="time" type="datetime-local" step="1" required defaultValue={localTime(Date.now() - 3_600_000)} />
        </Field>
      )}
      {place === 'message' && (
        <Field
          label="Message"
          hint="A message ID in any form. A batch is replayed whole. On a partitioned topic, only this message's partition is replayed."
        >
          <input name="position" required defaultValue={from} autoComplete="off" />
        </Field>
      )}
    </FormDialog>
  );
}

/** The topics to replay, the scan that finds the first message, and the query of the request. */
async function startOf(
  topic: string,
  place: string,
  fields: FormData,
): Promise<{ holders: string[]; start: Omit<Scan, 'direction'>; query: string }> {
  if (place !== 'message') {
    const sinceMs = place === 'time' ? pastTimeMs(String(fields.get('time'))) : 0;
    return { holders: [topic], start: { topic, filter: { sinceMs } }, query: `timestamp=${sinceMs}` };
  }
  const position = positionIn(String(fields.get('position')));
  const holders = await physicalTopics(topic, position);
  const cursor = `${position.ledgerId}:${Math.max(0, position.entryId)}`;
  return { holders, start: { topic: holders[0] ?? topic, cursor, filter: {} }, query: `messageId=${cursor}` };
}

function pastTimeMs(text: string): number {
  const timeMs = new Date(text).getTime();
  if (timeMs > Date.now()) throw new Error('This time is in the future. To skip messages, use "Clear backlog".');
  return Math.max(0, timeMs);
}

export function messageIdIn(text: string): AnyMessageId {
  const id = parseAnyMessageId(text);
  if (id === undefined) throw new Error(`Expected ${messageIdForms}`);
  return id;
}

/** The whole entry of a message. `7:-1` is the start of a ledger, as a subscription's position shows it. */
function positionIn(text: string): Position {
  const { ledgerId, entryId } = (/^\s*\d+:-1\s*$/.test(text) ? parsePosition(text) : undefined) ?? messageIdIn(text);
  return { ledgerId, entryId };
}
