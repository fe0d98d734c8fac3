import { parseAnyMessageId } from '@daybook/proto/browser';
import { type ReactElement, useEffect, useRef, useState } from 'react';
import type { JobList, ListedJobState } from '../../src/answers.ts';
import { type JobQuery, type Queue, useJobs, withoutBlanks } from '../api/jobs.ts';
import { useExplanation, useTopicStats } from '../api/queries.ts';
import { partsOf } from '../api/rest.ts';
import { count, plural, withVisibleControls } from '../ui/format.ts';
import { Badge, Failure, Reasons } from '../ui/parts.tsx';
import { linkTo, linkToQueue, linkToSubscription, replaceRoute, useRoute } from '../ui/route.ts';
import { JobPage } from './job-page.tsx';
import { jobStates, useHeld } from './job-parts.tsx';
import { JobTable } from './job-table.tsx';
import './jobs.css';

const unfinished = ['running', 'retrying', 'waiting', 'delayed'] as const;
const typingPauseMs = 300;

type LinkOf = (changes: Partial<JobQuery>, id?: string) => string;

/** The jobs of a subscription, or with `id` one of them. The address keeps the list's state, search and page for the way back. */
export function QueuePage({ topic, name, id }: Queue & { id: string | undefined }): ReactElement {
  const { query: given } = useRoute();
  const query = { state: given.get('state') ?? '', search: given.get('search') ?? '', after: given.get('after') ?? '' };
  const linkOf: LinkOf = (changes, job) => linkToQueue(topic, name, job, withoutBlanks({ ...query, ...changes }));
  /** The page before each one that this visit has reached. */
  const [previous] = useState(() => new Map<string, string>());
  const { namespace, name: local } = partsOf(topic);
  // The link that had the focus has left with the other view.
  // biome-ignore lint/correctness/useExhaustiveDependencies: it runs for each change of view.
  useEffect(() => document.getElementById('content')?.focus(), [id]);
  return (
    <>
      <nav aria-label="Breadcrumb" className="crumbs">
        <a href={linkTo(['subscriptions'])}>Subscriptions</a> /{' '}
        <a href={linkToSubscription(topic, name)}>{withVisibleControls(`${namespace}/${local}`)}</a>
        {id !== undefined && (
          <>
            {' / '}
            <a href={linkOf({})}>Jobs of {withVisibleControls(name)}</a>
          </>
        )}
      </nav>
      {id === undefined ? <Jobs queue={{ topic, name }} {...{ query, linkOf, previous }} /> : <JobPage key={id} queue={{ topic, name }} id={id} />}
    </>
  );
}

interface JobsProps {
  queue: Queue;
  query: JobQuery;
  linkOf: LinkOf;
  previous: Map<string, string>;
}

function Jobs({ queue, query, linkOf, previous }: JobsProps): ReactElement {
  const { data, error, isPlaceholderData } = useJobs(queue, query);
  const [list, hold] = useHeld(isPlaceholderData ? undefined : data);
  const stats = useTopicStats(queue.topic).data?.subscriptions[queue.name];
  const { reasons: allReasons = [] } = useExplanation(queue.topic).data?.subscriptions?.[queue.name] ?? {};
  // The counts tell the rest.
  const reasons = allReasons.filter(({ code, wayOut }) => wayOut !== undefined || code === 'workers-busy');
  const further = list?.jobs.length === 0 ? list.next : undefined;
  useEffect(() => {
    if (further === undefined) return;
    const before = previous.get(query.after);
    if (before !== undefined) previous.set(further, before);
    replaceRoute(linkOf({ after: further }));
  });
  const isLoading = list === undefined || further !== undefined;
  const empty = isLoading ? (query.search === '' ? 'Loading…' : 'Searching…') : emptyText(query, previous.has(query.after));
  return (
    <>
      <div className="title">
        <h1>Jobs of {withVisibleControls(queue.name)}</h1>
        {stats !== undefined && <Badge>{plural(stats.consumers.length, 'worker')}</Badge>}
        <SearchField search={query.search} onSearch={(search) => replaceRoute(linkOf({ search, after: '' }))} />
      </div>
      {reasons.length > 0 && <Reasons reasons={reasons} />}
      {data !== undefined && <StateLinks list={data} state={query.state} linkOf={linkOf} />}
      {stats !== undefined && data?.lowerBounds.includes('delayed') && (
        <p className="muted">Only a part of the queue has been counted. Its whole backlog is {plural(stats.backlogMessages, 'message')}.</p>
      )}
      {parseAnyMessageId(query.search) !== undefined && <a href={linkOf({}, query.search)}>Open the job {query.search}, whatever its state</a>}
      <Failure error={error} />
      {(error === null || list !== undefined) && (
        <section className="panel jobs" aria-busy={isLoading}>
          <JobTable
            queue={queue}
            jobs={list?.jobs ?? []}
            empty={<span role="status">{empty}</span>}
            linkOf={(id) => linkOf({}, id)}
            onOpenChange={hold}
          />
        </section>
      )}
      <Pager after={query.after} next={isLoading ? undefined : list.next} {...{ linkOf, previous }} />
    </>
  );
}

function emptyText({ state, search, after }: JobQuery, isLaterPage: boolean): string {
  const jobs = `${isLaterPage && after !== '' ? 'more ' : ''}${state === '' ? 'unfinished' : state} jobs`;
  return search === '' ? `No ${jobs}.` : `No ${jobs} match the search.`;
}

function StateLinks({ list: { counts, lowerBounds }, state, linkOf }: { list: JobList; state: string; linkOf: LinkOf }): ReactElement {
  const link = (value: string, title: string, states: readonly ListedJobState[]): ReactElement => {
    const sum = states.reduce((total, one) => total + (counts[one] ?? 0), 0);
    const isPartial = states.some((one) => lowerBounds.includes(one));
    return (
      <a key={value} href={linkOf({ state: value, after: '' })} aria-current={value === state ? 'page' : undefined} className={sum > 0 ? value : ''}>
        <span>{title}</span> <strong>{isPartial && sum === 0 ? '?' : `${count(sum)}${isPartial ? '+' : ''}`}</strong>
      </a>
    );
  };
  const counted = [...unfinished, 'dead', 'cancelled'] as const;
  return (
    <nav aria-label="States" className="job-states">
      {link('', 'Unfinished', unfinished)}
      {counted.map((one) => counts[one] !== undefined && link(one, jobStates[one].title, [one]))}
    </nav>
  );
}

/** A search reads the queue, so it waits for a pause in the typing. */
function SearchField({ search, onSearch }: { search: string; onSearch(text: string): void }): ReactElement {
  const [typed, setTyped] = useState<string>();
  const latest = useRef(onSearch);
  latest.current = onSearch;
  useEffect(() => {
    if (typed === undefined) return;
    const timer = setTimeout(() => latest.current(typed.trim()), typingPauseMs);
    return () => clearTimeout(timer);
  }, [typed]);
  useEffect(() => setTyped((text) => (text?.trim() === search ? text : undefined)), [search]);
  return (
    <input
      type="search"
      aria-label="Search jobs"
      placeholder="Search id, key, payload, reason   /"
      maxLength={1000}
      value={typed ?? search}
      onChange={({ target }) => setTyped(target.value)}
    />
  );
}

function Pager({
  after,
  next,
  linkOf,
  previous,
}: Pick<JobsProps, 'linkOf' | 'previous'> & { after: string; next: string | undefined }): ReactElement | null {
  if (after === '' && next === undefined) return null;
  const button = (title: string, to: string | undefined): ReactElement => {
    const turn = (): void => {
      if (to === undefined) return;
      if (to === next) previous.set(to, after);
      location.hash = linkOf({ after: to });
      scrollTo(0, 0);
    };
    // A disabled button would lose the focus.
    return (
      <button type="button" className="button" aria-disabled={to === undefined} onClick={turn}>
        {title}
      </button>
    );
  };
  return (
    <nav aria-label="Pages of jobs" className="acts job-pager">
      {button('First', after === '' ? undefined : '')}
      {button('Previous', previous.get(after))}
      {button('Next', next)}
    </nav>
  );
}
