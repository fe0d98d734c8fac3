import { useInfiniteQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import { isDeadLetter } from '../api/dead-letters.js';
import { type Message, type Scan, type ScanPage, scan } from '../api/messages.js';
import { partsOf } from '../api/rest.js';
import { tailLengthMax, useTail } from '../api/tail.js';
import { count, plural } from '../ui/format.js';
import { Failure } from '../ui/parts.js';
import { useAccess } from '../ui/rights.js';
import { linkTo } from '../ui/route.js';
import { DownloadDialog } from './download.js';
import { MessageDetail } from './message-detail.js';
import { MessageList } from './message-list.js';
import { DeadLetters } from './move-back.js';
import { ScanForm } from './scan-form.js';

const pageLength = 100;
/** Earlier pages leave the list. */
const pagesShownMax = 20;

interface MessagesProps {
  topic: string;
  subscriptions: readonly string[];
}

/** Browses messages without consuming them. */
export function MessagesTab({ topic, subscriptions }: MessagesProps) {
  const [wanted, setWanted] = useState<{ search: Scan; turn: number }>({ search: { topic, direction: 'backward', filter: {} }, turn: 0 });
  const [isLive, setLive] = useState(false);
  const { search, turn } = wanted;
  const start = (next: Scan) => setWanted({ search: next, turn: turn + 1 });
  const live = (
    <label className="check">
      <input type="checkbox" checked={isLive} onChange={({ target }) => setLive(target.checked)} /> Live tail
    </label>
  );
  if (!topic.startsWith('persistent:')) return <p className="empty">A non-persistent topic stores no messages.</p>;
  const canTail = search.direction === 'backward';
  return (
    <>
      <ScanForm topic={topic} start={start} />
      <Results key={turn} {...{ topic, subscriptions, search }} isLive={isLive && canTail} controls={canTail && live} />
    </>
  );
}

function Results({ topic, subscriptions, search, isLive, controls }: MessagesProps & { search: Scan; isLive: boolean; controls: ReactNode }) {
  const [chosen, choose] = useState<Message>();
  const [mount] = useState(Math.random);
  const { data, error, isFetching, hasNextPage, fetchNextPage } = useInfiniteQuery({
    queryKey: ['messages', search, mount],
    queryFn: ({ pageParam: cursor, signal }) => scan({ ...search, cursor, count: pageLength }, signal),
    initialPageParam: search.cursor,
    getNextPageParam: ({ stoppedBy, cursor }) => (stoppedBy === 'end' ? undefined : cursor),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
  });
  const pages = data?.pages ?? [];
  const tail = useTail(search, pages[0]?.end, isLive);
  // A tail that has dropped or skipped messages no longer adjoins the pages.
  const isAdjoining = tail.messages.length < tailLengthMax && !tail.hasSkipped;
  const found = isAdjoining ? pages.flatMap((page) => page.messages).slice(-pagesShownMax * pageLength) : [];
  const messages = [...new Map([...tail.messages, ...found].map((message) => [message.messageId, message])).values()];
  return (
    <>
      <Failure error={error ?? tail.error} />
      <HeldNote heldBy={tail.heldBy ?? pages.at(-1)?.heldBy ?? []} />
      {messages.some((message) => isDeadLetter(topic, message)) && <DeadLetters topic={topic} subscriptions={subscriptions} showsNone />}
      <div className="status">
        <p className="muted" aria-live={isLive ? 'off' : 'polite'}>
          {isFetching ? 'Scanning …' : pages.length > 0 && summary(messages.length, isAdjoining ? pages : [], search)}
          {tail.hasSkipped && ' The topic is faster than the tail, which has skipped messages.'}
        </p>
        {hasNextPage && isAdjoining && (
          <button type="button" className="button" disabled={isFetching} onClick={() => void fetchNextPage()}>
            {pages.at(-1)?.stoppedBy === 'scan-limit' ? 'Continue scan' : 'Show more'}
          </button>
        )}
        {controls}
        <DownloadDialog scan={search} />
      </div>
      {messages.length > 0 && (
        <div className="messages">
          <MessageList messages={messages} chosen={chosen} choose={choose} />
          {chosen !== undefined && <MessageDetail topic={topic} message={chosen} subscriptions={subscriptions} close={() => choose(undefined)} />}
        </div>
      )}
    </>
  );
}

function summary(shownCount: number, pages: readonly ScanPage[], { filter, cursor }: Scan): string {
  const sum = (field: 'scannedCount' | 'unreadableCount') => pages.reduce((total, page) => total + page[field], 0);
  const stoppedBy = pages.at(-1)?.stoppedBy;
  const isFiltered = Object.keys(filter).length > 0;
  const none = isFiltered ? 'No match' : cursor === undefined ? 'No readable messages' : 'No messages at or after this position';
  return [
    `${shownCount === 0 ? none : isFiltered ? plural(shownCount, 'match', 'matches') : plural(shownCount, 'message')}.`,
    stoppedBy === 'scan-limit' && `The scan limit stopped the search after ${plural(sum('scannedCount'), 'message')}.`,
    stoppedBy === 'end' && isFiltered && 'The search is complete.',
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
