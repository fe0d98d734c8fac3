import { useInfiniteQuery } from '@tanstack/react-query';
import { type ReactNode, useMemo, useState } from 'react';
import { searchIn } from '../../src/search.ts';
import { isDeadLetter } from '../api/dead-letters.ts';
import { type Message, type Scan, type ScanPage, scan } from '../api/messages.ts';
import { partsOf } from '../api/rest.ts';
import { tailLengthMax, useTail } from '../api/tail.ts';
import { count, plural } from '../ui/format.ts';
import { Failure } from '../ui/parts.tsx';
import { useAccess } from '../ui/rights.ts';
import { linkTo, linkToTopic, useRoute } from '../ui/route.ts';
import { DownloadDialog } from './download.tsx';
import { MessageDetail } from './message-detail.tsx';
import { MessageList } from './message-list.tsx';
import { DeadLetters } from './move-back.tsx';
import { messageIdIn } from './replay.tsx';
import { ScanForm } from './scan-form.tsx';

const pageLength = 100;
/** The list grows no further. */
const listLimits = { messages: 10_000, bytes: 64 * 1024 * 1024 };

interface MessagesProps {
  topic: string;
  subscriptions: readonly string[];
}

/** Browses messages without consuming them. */
export function MessagesTab({ topic, subscriptions }: MessagesProps) {
  const { query } = useRoute();
  const asked = query.toString();
  const search = useMemo(() => scanIn(topic, asked), [topic, asked]);
  const [isLive, setLive] = useState(false);
  /** The form keeps its fields and the focus when it starts a search, and is filled again when the address changes otherwise. */
  const [form, setForm] = useState({ asked, number: 0, turn: 0, submitted: asked });
  const [isEdited, setEdited] = useState(false);
  if (form.asked !== asked) {
    setForm({ ...form, asked, number: form.number + Number(asked !== form.submitted), submitted: asked });
    setEdited(false);
  }
  const start = (next: Record<string, string>) => {
    const submitted = new URLSearchParams(next).toString();
    setForm({ ...form, submitted, turn: form.turn + Number(submitted === asked) });
    setEdited(false);
    location.hash = linkToTopic(topic, 'messages', next);
  };
  const live = (
    <label className="check">
      <input type="checkbox" checked={isLive} onChange={({ target }) => setLive(target.checked)} /> Live tail
    </label>
  );
  if (!topic.startsWith('persistent:')) return <p className="empty">A non-persistent topic stores no messages.</p>;
  const canTail = !(search instanceof Error) && search.direction === 'backward';
  return (
    <>
      <ScanForm key={form.number} query={query} start={start} edited={() => setEdited(true)} />
      {search instanceof Error ? (
        <Failure error={search} />
      ) : (
        <Results
          key={`${form.turn} ${asked}`}
          {...{ topic, subscriptions, search }}
          isLive={isLive && canTail}
          controls={
            <>
              {canTail && live}
              <DownloadDialog scan={search} isEdited={isEdited} />
            </>
          }
        />
      )}
    </>
  );
}

function scanIn(topic: string, query: string): Scan | Error {
  try {
    const search = searchIn(new URLSearchParams(query));
    if (search.from !== undefined) messageIdIn(search.from);
    return { topic, ...search };
  } catch (error) {
    return error as Error;
  }
}

function Results({ topic, subscriptions, search, isLive, controls }: MessagesProps & { search: Scan; isLive: boolean; controls: ReactNode }) {
  const [clicked, choose] = useState<Message>();
  const [mount] = useState(Math.random);
  const { data, error, isFetching, hasNextPage, fetchNextPage } = useInfiniteQuery({
    queryKey: ['messages', search, mount],
    queryFn: ({ pageParam: cursor, signal }) => scan({ ...search, cursor, count: pageLength }, signal),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: ({ stoppedBy, cursor }) => (stoppedBy === 'end' ? undefined : cursor),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
    refetchInterval: false,
  });
  const pages = data?.pages ?? [];
  const tail = useTail(search, pages[0]?.end, isLive);
  // A tail that has dropped or skipped messages no longer adjoins the pages.
  const isAdjoining = tail.messages.length < tailLengthMax && !tail.hasSkipped;
  const found = isAdjoining ? pages.flatMap((page) => page.messages) : [];
  const messages = [...new Map([...tail.messages, ...found].map((message) => [message.messageId, message])).values()];
  const chosen = messages.find(({ messageId }) => messageId === clicked?.messageId) ?? clicked;
  const isFull = found.length >= listLimits.messages || found.reduce((sum, { payload }) => sum + payload.length, 0) >= listLimits.bytes;
  const letters = messages.filter((message) => isDeadLetter(topic, message));
  return (
    <>
      <Failure error={error ?? tail.error} />
      <HeldNote heldBy={tail.heldBy ?? pages.at(-1)?.heldBy ?? []} />
      {letters.length > 0 && <DeadLetters topic={topic} showsNone isTracked={letters.some(({ isPendingLetter }) => isPendingLetter !== undefined)} />}
      <div className="status">
        <p className="muted" aria-live={isLive ? 'off' : 'polite'}>
          {isFetching ? 'Scanning …' : pages.length > 0 && summary(messages.length, isAdjoining ? pages : [], search)}
          {!isAdjoining && ' The tail shows only the newest.'}
          {isFull && hasNextPage && ' The list is full: narrow the search, or download the matches.'}
          {tail.hasSkipped && ' The topic is faster than the tail, which has skipped messages.'}
        </p>
        {hasNextPage && isAdjoining && !isFull && (
          <button type="button" className="button" aria-disabled={isFetching} onClick={() => void (isFetching || fetchNextPage())}>
            {pages.at(-1)?.stoppedBy === 'scan-limit' ? 'Continue scan' : 'Show more'}
          </button>
        )}
        {controls}
      </div>
      {messages.length > 0 && (
        <div className="messages">
          <MessageList topic={topic} messages={messages} chosen={chosen} choose={choose} />
          {chosen !== undefined && <MessageDetail topic={topic} message={chosen} subscriptions={subscriptions} close={() => choose(undefined)} />}
        </div>
      )}
    </>
  );
}

function summary(shownCount: number, pages: readonly ScanPage[], { filter, from }: Scan): string {
  const sum = (field: 'scannedCount' | 'unreadableCount') => pages.reduce((total, page) => total + page[field], 0);
  const stoppedBy = pages.at(-1)?.stoppedBy;
  const isFiltered = Object.keys(filter).length > 0;
  const none = isFiltered ? 'No match' : from === undefined ? 'No readable messages' : 'No messages at or after this position';
  return [
    `${shownCount === 0 ? none : isFiltered ? plural(shownCount, 'match', 'matches') : plural(shownCount, 'message')}.`,
    stoppedBy === 'scan-limit' && `The scan limit stopped the search after ${plural(sum('scannedCount'), 'message')}.`,
    stoppedBy === 'count' && 'There are more.',
    stoppedBy === 'end' && isFiltered && 'The search is complete.',
    pages[0]?.startsAfterDeleted && 'Earlier messages have been deleted.',
    sum('unreadableCount') > 0 && `The filter could not read the value of ${plural(sum('unreadableCount'), 'message')}.`,
  ]
    .filter(Boolean)
    .join(' ');
}

const heldShownMax = 3;

function HeldNote({ heldBy }: { heldBy: ScanPage['heldBy'] }) {
  const { isSuperuser } = useAccess();
  if (heldBy.length === 0) return null;
  return (
    <div className="note held-by">
      {heldBy.slice(0, heldShownMax).map(({ topic, transaction = '', position, entriesCount }) => (
        <p key={topic}>
          Open transaction {isSuperuser ? <a href={linkTo(['transactions'], { filter: transaction })}>{transaction}</a> : transaction} hides{' '}
          {plural(entriesCount, 'entry', 'entries')} of {partsOf(topic).name}, from {position} on, until it ends.
        </p>
      ))}
      {heldBy.length > heldShownMax && <p>Transactions also hide entries in {count(heldBy.length - heldShownMax)} more partitions.</p>}
    </div>
  );
}
