import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { type FormEvent, type KeyboardEvent, useState } from 'react';
import { originOf } from '../api/dead-letters.js';
import { look, type Message, placeOf, type Start, textOf } from '../api/messages.js';
import { bytes, count, plural, time } from '../ui/format.js';
import { Failure } from '../ui/parts.js';
import { useMayChange } from '../ui/rights.js';
import { MessageDetail } from './message-detail.js';
import { DeadLetterStatus, MoveBackDialog } from './move-back.js';
import { localTime, positionIn } from './replay.js';

interface Wanted {
  readonly from: Start;
  readonly search: string;
  /** Looks again when it changes. */
  readonly turn: number;
}

const shownMax = 100;

/** Looks at messages. Nobody loses one by it. */
export function MessagesTab({ topic, subscriptions }: { topic: string; subscriptions: readonly string[] }) {
  const [wanted, setWanted] = useState<Wanted>({ from: 'newest', search: '', turn: 0 });
  const [chosenId, setChosenId] = useState<string>();
  const { data, error, isFetching } = useQuery({
    queryKey: ['messages', topic, wanted],
    queryFn: ({ signal }) => look({ topic, ...wanted, count: shownMax, signal }),
    staleTime: Number.POSITIVE_INFINITY,
    placeholderData: keepPreviousData,
    retry: false,
  });
  const messages = wanted.from === 'newest' ? (data?.messages.toReversed() ?? []) : (data?.messages ?? []);
  const chosen = messages.find(({ id }) => id === chosenId) ?? messages[0];
  const letters = messages.filter((message) => originOf(message) !== undefined);
  const mayChange = useMayChange();
  return (
    <>
      <LookForm look={(from, search) => setWanted({ from, search, turn: wanted.turn + 1 })} />
      <Failure error={error} />
      {letters.length > 0 && mayChange && (
        <div className="letters">
          <DeadLetterStatus topic={topic} />
          <MoveBackDialog topic={topic} subscriptions={subscriptions} />
        </div>
      )}
      <p className="muted status" aria-live="polite">
        {isFetching ? 'Loading …' : data !== undefined && found(messages.length, data.seenCount, wanted.search)}
      </p>
      {chosen !== undefined && (
        <div className="messages">
          <MessageList messages={messages} chosen={chosen} choose={setChosenId} />
          <MessageDetail topic={topic} message={chosen} subscriptions={subscriptions} />
        </div>
      )}
    </>
  );
}

function found(shownCount: number, seenCount: number, search: string): string {
  if (shownCount === 0) return search === '' ? 'No messages at or after this position.' : `No match in ${plural(seenCount, 'message')}.`;
  return search === '' ? plural(shownCount, 'message') : `${plural(shownCount, 'message')} of ${count(seenCount)} scanned`;
}

function LookForm({ look: start }: { look(from: Start, search: string): void }) {
  const [place, setPlace] = useState('newest');
  const [error, setError] = useState<Error | null>(null);
  const submit = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget);
    try {
      start(startIn(place, fields), String(fields.get('search')).trim());
      setError(null);
    } catch (failure) {
      setError(failure as Error);
    }
  };
  return (
    <form className="look" onSubmit={submit}>
      <select aria-label="Start position" value={place} onChange={({ target }) => setPlace(target.value)}>
        <option value="newest">Newest</option>
        <option value="oldest">Oldest</option>
        <option value="time">From a time</option>
        <option value="position">From a message</option>
      </select>
      {place === 'time' && (
        <input
          name="time"
          type="datetime-local"
          step="1"
          required
          aria-label="Published at or after"
          defaultValue={localTime(Date.now() - 3_600_000)}
        />
      )}
      {place === 'position' && <input name="position" required aria-label="Message, as ledger:entry" placeholder="ledger:entry" />}
      <input name="search" type="search" aria-label="Search in key, properties or text" placeholder="Search key, properties, text   /" />
      <button type="submit" className="button">
        Search
      </button>
      <Failure error={error} />
    </form>
  );
}

function startIn(place: string, fields: FormData): Start {
  if (place === 'time') return { publishTimeMs: new Date(String(fields.get('time'))).getTime() };
  return place === 'position' ? positionIn(String(fields.get('position'))) : (place as 'newest' | 'oldest');
}

interface MessageListProps {
  messages: readonly Message[];
  chosen: Message;
  choose(id: string): void;
}

function MessageList({ messages, chosen, choose }: MessageListProps) {
  const move = (event: KeyboardEvent) => {
    const step = { ArrowDown: 'nextElementSibling', ArrowUp: 'previousElementSibling' }[event.key] as 'nextElementSibling' | undefined;
    const next = step && document.activeElement?.closest('li')?.[step]?.querySelector('button');
    if (!next) return;
    event.preventDefault();
    next.focus();
    next.click();
  };
  return (
    <ol className="list" aria-label="Messages" onKeyDown={move}>
      {messages.map((message) => (
        <li key={message.id}>
          <button type="button" aria-pressed={message === chosen} onClick={() => choose(message.id)}>
            <span className="id">{placeOf(message)}</span>
            <span className="at">{time(message.publishTime, { isShort: true })}</span>
            <span className="key">{message.key}</span>
            <span className="preview">{textOf(message)?.slice(0, 160) ?? `${bytes(message.payload.length * 0.75)} of binary data`}</span>
          </button>
        </li>
      ))}
    </ol>
  );
}
