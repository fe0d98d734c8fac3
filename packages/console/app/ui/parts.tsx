import type { ReactNode } from 'react';
import type { Reason } from '../../src/answers.ts';
import { CallFailed } from '../api/rest.ts';
import { MayChange, useMayChange } from './rights.ts';
import { linkTo, replaceRoute, useRoute } from './route.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'quiet' | 'accent';

export function Badge({ tone = 'quiet', children }: { tone?: Tone; children: ReactNode }) {
  return <span className={`badge ${tone}`}>{children}</span>;
}

/** A part of a page with a heading, and what can be done there. */
export function Panel({ title, actions, children }: { title: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <section className="panel">
      <header>
        <h2>{title}</h2>
        {actions}
      </header>
      {children}
    </section>
  );
}

export function Stat({ label, value, unit, tone }: { label: string; value: string; unit?: string; tone?: Tone }) {
  return (
    <div className={`stat ${tone ?? ''}`}>
      <dt>{label}</dt>
      <dd>
        {value}
        {unit !== undefined && <small className={unit.endsWith('/s') ? 'per-second' : undefined}> {unit}</small>}
      </dd>
    </div>
  );
}

/** Hides the buttons inside it unless `when` is true. */
export function ChangesOnly({ when, children }: { when: boolean; children: ReactNode }) {
  return <MayChange value={useMayChange() && when}>{children}</MayChange>;
}

/** A search field whose text is the `filter` of the page's address. */
export function FilterField({ label }: { label: string }) {
  const { parts, query } = useRoute();
  const change = (text: string) => replaceRoute(linkTo(parts, { ...Object.fromEntries(query), filter: text }));
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={`${label}   /`}
      value={query.get('filter') ?? ''}
      onChange={({ target }) => change(target.value)}
    />
  );
}

export interface Column<Row> {
  readonly name: string;
  /** Numbers stand below each other. */
  readonly isNumber?: boolean;
  /** Not on a phone. */
  readonly isExtra?: boolean;
  cell(row: Row): ReactNode;
}

interface TableProps<Row> {
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
  keyOf(row: Row): string;
  empty: ReactNode;
}

export function Table<Row>({ label, columns, rows, keyOf, empty }: TableProps<Row>) {
  if (rows.length === 0) return <p className="empty">{empty}</p>;
  const classOf = ({ isNumber, isExtra }: Column<Row>) => `${isNumber ? 'number' : ''} ${isExtra ? 'extra' : ''}`;
  return (
    <Scroll label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.name} scope="col" className={classOf(column)}>
                {column.name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.name} className={classOf(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

/** What is too wide for a phone moves under a finger, or under the arrow keys. */
export function Scroll({ label, children }: { label: string; children: ReactNode }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reachable with the keyboard.
    <section className="scroll" aria-label={label} tabIndex={0}>
      {children}
    </section>
  );
}

/** Why something waits, and what to do about it. */
export function Reasons({ reasons }: { reasons: readonly Reason[] }) {
  return (
    <ul className="reasons">
      {reasons.map(({ code, text, wayOut }) => (
        <li key={`${code} ${text}`} className={wayOut === undefined ? '' : 'todo'}>
          <span>{sentence(text)}</span>
          {wayOut !== undefined && <span className="way-out">{sentence(wayOut)}</span>}
        </li>
      ))}
    </ul>
  );
}

export function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? '' : '.'}`;
}

export function Failure({ error, isChange = false }: { error: Error | null; isChange?: boolean }) {
  if (error === null) return null;
  const isForbidden = error instanceof CallFailed && error.isForbidden;
  return (
    <p className="failure" role="alert">
      {isForbidden && <strong>Your token lacks permission to {isChange ? 'do' : 'view'} this. </strong>}
      {sentence(error.message)}
    </p>
  );
}

/** How much of something is used. */
export function Meter({ label, share, tone }: { label: string; share: number; tone: Tone }) {
  const percent = Math.round(share * 100);
  return (
    <svg className={`meter ${tone}`} viewBox="0 0 100 6" preserveAspectRatio="none" role="img" aria-label={`${label}: ${percent} %`}>
      <rect width="100" height="6" rx="1" />
      <rect className="value" width={Math.max(1, percent)} height="6" rx="1" />
    </svg>
  );
}
