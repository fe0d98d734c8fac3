// biome-ignore-all lint/a11y/useSemanticElements: rows of a real table cannot be placed where they would be among thousands.
// biome-ignore-all lint/a11y/useFocusableInteractive: links and buttons in the rows take the focus.
import { useVirtualizer } from '@tanstack/react-virtual';
import { type KeyboardEvent, useEffect, useRef } from 'react';
import { partsOf } from '../api/rest.ts';
import { bytes, count, rate } from '../ui/format.ts';
import { linkToTopic } from '../ui/route.ts';

export interface Row {
  readonly topic: string;
  readonly [column: string]: number | string | undefined;
}

const columns = [
  { field: 'topic', name: 'Topic', show: String },
  { field: 'msgRateIn', name: 'In /s', show: rate },
  { field: 'msgRateOut', name: 'Out /s', show: rate },
  { field: 'msgBacklog', name: 'Backlog', show: count },
  { field: 'deadLetters', name: 'Dead letters', show: count },
  { field: 'storageSize', name: 'Stored', show: bytes },
  { field: 'producers', name: 'Producers', show: count },
  { field: 'subscriptions', name: 'Subscriptions', show: count },
  { field: 'consumers', name: 'Consumers', show: count },
] as const;

export type ColumnName = (typeof columns)[number]['field'];

const rowPx = 34;

interface TopicTableProps {
  rows: readonly Row[];
  order: { field: ColumnName; isDescending: boolean };
  sortBy(field: ColumnName): void;
}

/** Only rows that can be seen are there: ten thousand topics cost what fifty do. */
export function TopicTable({ rows, order, sortBy }: TopicTableProps) {
  const scroller = useRef<HTMLDivElement>(null);
  const virtual = useVirtualizer({ count: rows.length, getScrollElement: () => scroller.current, estimateSize: () => rowPx, overscan: 12 });
  /** The row that gets the focus as soon as it is there. */
  const next = useRef<number>(undefined);
  const focusNext = () => {
    const link = scroller.current?.querySelector<HTMLElement>(`[data-index="${next.current}"] a`);
    if (next.current === undefined || !link) return;
    next.current = undefined;
    link.focus({ preventScroll: true });
  };
  useEffect(focusNext);
  const move = (event: KeyboardEvent) => {
    const by = { ArrowDown: 1, ArrowUp: -1, PageDown: 20, PageUp: -20 }[event.key];
    if (by === undefined || rows.length === 0) return;
    event.preventDefault();
    const current = next.current ?? Number(document.activeElement?.closest('[data-index]')?.getAttribute('data-index') ?? -1);
    next.current = Math.max(0, Math.min(rows.length - 1, current + by));
    virtual.scrollToIndex(next.current);
    focusNext();
  };
  return (
    <div className="virtual" ref={scroller}>
      <div role="table" aria-label="Topics" aria-rowcount={rows.length + 1} onKeyDown={move}>
        <div role="rowgroup" className="head">
          <div role="row" aria-rowindex={1}>
            {columns.map(({ field, name }) => (
              <div key={field} role="columnheader" aria-sort={order.field !== field ? 'none' : order.isDescending ? 'descending' : 'ascending'}>
                <button type="button" onClick={() => sortBy(field)}>
                  {name}
                </button>
              </div>
            ))}
          </div>
        </div>
        <div role="rowgroup" style={{ height: virtual.getTotalSize(), position: 'relative' }}>
          {virtual.getVirtualItems().map(({ index, start }) => (
            <TopicRow key={rows[index]?.topic} row={rows[index] as Row} index={index} startPx={start} />
          ))}
        </div>
      </div>
      {rows.length === 0 && <p className="empty">No matching topics.</p>}
    </div>
  );
}

function TopicRow({ row, index, startPx }: { row: Row; index: number; startPx: number }) {
  const { domain, namespace, name } = partsOf(row.topic);
  return (
    <div role="row" aria-rowindex={index + 2} data-index={index} style={{ transform: `translateY(${startPx}px)` }}>
      {columns.map(({ field, show }) => (
        <div key={field} role="cell" className={Number(row[field]) > 0 ? `some ${field}` : ''}>
          {field === 'topic' ? (
            <a href={linkToTopic(row.topic)} title={row.topic}>
              <span>{`${domain === 'persistent' ? '' : `${domain}://`}${namespace}/`}</span>
              {name}
            </a>
          ) : row[field] === undefined ? (
            '–'
          ) : (
            show(row[field] as never)
          )}
        </div>
      ))}
    </div>
  );
}
