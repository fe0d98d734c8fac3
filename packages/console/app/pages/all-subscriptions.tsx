import { Fragment, type ReactNode, useState } from 'react';
import type { SubscriptionRow } from '../../src/diagnosis.ts';
import { useSubscriptions } from '../api/diagnosis.ts';
import { count, duration, plural, rate } from '../ui/format.ts';
import { Badge, Failure, FilterField, Scroll } from '../ui/parts.tsx';
import { linkTo, linkToSubscription, replaceRoute, useRoute } from '../ui/route.ts';
import { Incomplete } from './problems.tsx';
import './all-subscriptions.css';

const rowsAtFirst = 100;
const rowsMax = 1000;

interface Column {
  readonly name: string;
  /** The broker's name of the order. */
  readonly sort?: string;
  readonly className: string;
  cell(row: SubscriptionRow): ReactNode;
}

const columns: readonly Column[] = [
  { name: 'Subscription', sort: 'name', className: '', cell: (row) => <Name {...row} /> },
  { name: 'Backlog', sort: 'backlog', className: 'number', cell: ({ backlog }) => count(backlog) },
  {
    name: 'Age',
    sort: 'age',
    className: 'number',
    cell: ({ backlog, ageMs }) => (backlog === 0 ? '–' : ageMs === null ? 'unknown' : duration(ageMs)),
  },
  {
    name: 'Drains in',
    sort: 'drain',
    className: 'number',
    cell: ({ backlog, drainMs }) => (backlog === 0 ? '–' : drainMs === null ? 'never' : duration(drainMs)),
  },
  { name: 'In /s', className: 'number extra', cell: ({ rateIn }) => rate(rateIn) },
  { name: 'Acked /s', className: 'number extra', cell: ({ ackRate }) => rate(ackRate) },
  { name: 'Consumers', className: 'number extra', cell: ({ consumers }) => count(consumers) },
];

/** The brokers sort and filter, so the page takes only the rows that it shows. */
export function AllSubscriptionsPage() {
  const { query } = useRoute();
  const [max, setMax] = useState(rowsAtFirst);
  const sort = columns.find((column) => column.sort === query.get('sort'))?.sort ?? 'backlog';
  const view = { sort, reverse: String(query.get('reverse') === 'true'), filter: query.get('filter') ?? '' };
  const { data, error } = useSubscriptions({ ...view, max: String(max) });
  const sortBy = (next: string) =>
    replaceRoute(linkTo(['subscriptions'], { ...view, sort: next, reverse: String(next === sort && view.reverse === 'false') }));
  const direction = (sort === 'name') === (view.reverse === 'false') ? 'ascending' : 'descending';
  const { subscriptions: rows = [], total = 0, incomplete = [] } = data ?? {};
  return (
    <>
      <div className="title">
        <h1>Subscriptions</h1>
        <p className="muted" aria-live="polite">
          {data !== undefined && `${rows.length < total ? `${count(rows.length)} of ` : ''}${plural(total, 'subscription')}`}
        </p>
        <FilterField label="Filter by topic or subscription" />
      </div>
      <Failure error={error} />
      <Incomplete sources={incomplete} />
      {data !== undefined && (
        <div className="panel all-subscriptions">
          {rows.length > 0 && <Rows rows={rows} sort={sort} direction={direction} sortBy={sortBy} />}
          {total === 0 && <p className="empty">{view.filter === '' ? 'There are no subscriptions.' : 'No matching subscriptions.'}</p>}
          {rows.length < total && max < rowsMax && (
            <button type="button" className="button" onClick={() => setMax(rowsMax)}>
              Show {count(Math.min(total, rowsMax))}
            </button>
          )}
        </div>
      )}
      {rows.length > 0 && (
        <p className="muted">Backlogs are in messages. Age is that of the oldest one. The time to drain assumes the rates of the last minute.</p>
      )}
    </>
  );
}

interface RowsProps {
  rows: readonly SubscriptionRow[];
  sort: string;
  direction: 'ascending' | 'descending';
  sortBy(sort: string): void;
}

function Rows({ rows, sort, direction, sortBy }: RowsProps) {
  return (
    <Scroll label="Subscriptions">
      <table>
        <thead>
          <tr>
            {columns.map(({ name, className, sort: own }) => (
              <th key={name} scope="col" className={className} aria-sort={own === sort ? direction : undefined}>
                {own === undefined ? (
                  name
                ) : (
                  <button type="button" onClick={() => sortBy(own)}>
                    {name}
                  </button>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={JSON.stringify([row.topic, row.subscription])}>
              {columns.map(({ name, className, cell }) => (
                <td key={name} className={className}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

const badges = {
  'stalled-subscription': <Badge tone="bad">stalled</Badge>,
  'no-consumers': <Badge tone="warn">no consumers</Badge>,
  'growing-backlog': <Badge tone="warn">falling behind</Badge>,
  'blocking-transaction': <Badge tone="bad">blocked by a transaction</Badge>,
  'backlog-quota': <Badge tone="bad">over backlog quota</Badge>,
};

function Name({ topic, subscription, problem, involvedIn }: SubscriptionRow) {
  return (
    <>
      <a className="name" href={linkToSubscription(topic, subscription)}>
        {subscription}
      </a>{' '}
      {[...involvedIn, ...(problem === null ? [] : [problem])].map((kind) => (
        <Fragment key={kind}>{badges[kind]} </Fragment>
      ))}
      <small className="muted">{topic.replace(/^persistent:\/\//, '')}</small>
    </>
  );
}
