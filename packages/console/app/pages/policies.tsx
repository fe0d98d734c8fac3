import { Fragment, useState } from 'react';
import type { ExplainedPolicy } from '../../src/answers.js';
import { usePolicies } from '../api/queries.js';
import { namespacePath } from '../api/rest.js';
import { Badge, type Column, Failure, Panel, Table } from '../ui/parts.js';
import { useAccess, useMayChange } from '../ui/rights.js';
import { NamespacePage } from './namespace-page.js';
import { PolicyDialog } from './policy-dialog.js';

export function PoliciesPage({ namespace }: { namespace: string | undefined }) {
  return (
    <NamespacePage page="policies" title="Policies" namespace={namespace}>
      {(shown) => <PolicyTable key={shown} path={namespacePath(shown)} level="namespace" />}
    </NamespacePage>
  );
}

interface PolicyTableProps {
  /** A non-persistent topic with partitions is changed as a whole, but read from one partition. */
  readPath?: string;
  /** Of the namespace or topic in the REST API. */
  path: string;
  level: 'namespace' | 'topic';
}

/** What holds, and who says so: a topic over its namespace, and that over the broker. */
export function PolicyTable({ path, readPath = path, level }: PolicyTableProps) {
  const { data = [], error } = usePolicies(readPath);
  const [search, setSearch] = useState('');
  const mayChange = useMayChange();
  const { isSuperuser } = useAccess();
  const isFound = ({ name }: ExplainedPolicy) => name.toLowerCase().includes(search.toLowerCase());
  const rank = (policy: ExplainedPolicy) => (policy[level] !== undefined ? 0 : policy.isObeyed ? 1 : 2);
  const rows = data
    .filter((policy) => policy.accepts !== undefined && isFound(policy))
    .sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
  const columns: Column<ExplainedPolicy>[] = [
    { name: 'Policy', cell: ({ name }) => <PolicyName name={name} /> },
    {
      name: 'In effect',
      cell: ({ value, isObeyed }) => (isObeyed ? <Value value={value} /> : <span className="muted">stored only, no effect</span>),
    },
    { name: 'Source', cell: (policy) => <Source policy={policy} level={level} /> },
    ...(mayChange
      ? [
          {
            name: 'Change',
            cell: (policy: ExplainedPolicy) =>
              (isSuperuser || !policy.isPlacement) && <PolicyDialog path={path} readPath={readPath} policy={policy} level={level} />,
          },
        ]
      : []),
  ];
  return (
    <Panel
      title={level === 'topic' ? 'Effective topic policies' : 'Effective namespace policies'}
      actions={
        <input
          type="search"
          aria-label="Find a policy"
          placeholder="Find a policy   /"
          value={search}
          onChange={({ target }) => setSearch(target.value)}
        />
      }
    >
      <Failure error={error} />
      {data.length > 0 && (
        <div className="policies">
          <Table label="Policies" columns={columns} rows={rows} keyOf={({ name }) => name} empty="No matching policies." />
        </div>
      )}
    </Panel>
  );
}

function Source({ policy: { from, settings, scopes, isExempt }, level }: { policy: ExplainedPolicy; level: string }) {
  if (from === undefined) return <span className="muted">{isExempt ? 'dead letters do not inherit it' : 'default'}</span>;
  if (scopes !== undefined && scopes.local === undefined) return <Badge tone="accent">this topic, global</Badge>;
  if (from !== 'broker') return <Badge tone={from === level ? 'accent' : 'quiet'}>{from === level ? `this ${from}` : `its ${from}`}</Badge>;
  return (
    <span className="muted" title={settings.join(', ')}>
      broker
    </span>
  );
}

/** Long ones go on in the next line where a word begins. */
function PolicyName({ name }: { name: string }) {
  const words = name.split(/(?=[A-Z])/);
  return (
    <span className="name policy">
      {words.map((word) => (
        <Fragment key={word}>
          {word}
          <wbr />
        </Fragment>
      ))}
    </span>
  );
}

/** A value for people: an object as its parts. */
function Value({ value }: { value: unknown }) {
  if (value === undefined || value === null) return <span className="muted">not set</span>;
  if (typeof value !== 'object') return <code>{String(value)}</code>;
  if (Array.isArray(value)) return value.length === 0 ? <span className="muted">not set</span> : <code>{value.join(', ')}</code>;
  return (
    <ul className="value">
      {partsOf(value).map(([name, part]) => (
        <li key={name}>
          {name} <code>{part}</code>
        </li>
      ))}
    </ul>
  );
}

function partsOf(value: object, before = ''): [name: string, value: string][] {
  return Object.entries(value).flatMap(([name, part]) =>
    typeof part === 'object' && part !== null ? partsOf(part, `${before}${name}.`) : [[`${before}${name}`, String(part)] as [string, string]],
  );
}
