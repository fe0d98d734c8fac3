import { type AnyMessageId, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { useState } from 'react';
import { type Position, parsePosition } from '../../src/positions.js';
import { physicalTopics } from '../api/partitions.js';
import { refresh } from '../api/queries.js';
import { adminPath, call } from '../api/rest.js';
import { Field, FormDialog } from '../ui/form-dialog.js';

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
      act={async (fields) => {
        const subscription = String(fields.get('subscription') ?? only);
        const replay = (name: string, query: string) =>
          call(`${adminPath(name, 'subscription', subscription, 'replay')}?${query}`, { method: 'POST' });
        if (place === 'message') {
          const position = positionIn(String(fields.get('position')));
          for (const name of await physicalTopics(topic, position))
            await replay(name, `messageId=${position.ledgerId}:${Math.max(0, position.entryId)}`);
        } else await replay(topic, `timestamp=${place === 'time' ? pastTimeMs(String(fields.get('time'))) : 0}`);
        await refresh();
        return `${subscription} gets the stored messages from this position again.`;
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

/** As a field for times wants it. */
export function localTime(ms: number): string {
  const at = new Date(ms);
  return new Date(ms - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}
