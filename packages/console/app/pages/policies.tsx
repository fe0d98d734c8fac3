import { Fragment, useState } from 'react';
import type { ExplainedPolicy } from '../../src/answers.ts';
import { usePolicies } from '../api/queries.ts';
import { namespacePath } from '../api/rest.ts';
import { Badge, type Column, Failure, Panel, Table } from '../ui/parts.tsx';
import { useAccess, useMayChange } from '../ui/rights.ts';
import { NamespacePage } from './namespace-page.tsx';
import { PolicyDialog } from './policy-dialog.tsx';
import { exceptionsOf, PolicyValue } from './policy-value.tsx';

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
  const rank = (policy: ExplainedPolicy) => (policy[level] !== undefined || exceptionsOf(policy).length > 0 ? 0 : policy.isObeyed ? 1 : 2);
  const rows = data.filter((policy) => isSettable(policy) && isFound(policy)).sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
  const columns: Column<ExplainedPolicy>[] = [
    { name: 'Policy', cell: ({ name }) => <PolicyName name={name} /> },
    {
      name: 'In effect',
      cell: (policy) => <InEffect policy={policy} level={level} />,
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
      {data[0]?.partitions === null && <p className="note">The partitions have not answered, so values of their own are not shown.</p>}
      {data.length > 0 && (
        <div className="policies">
          <Table label="Policies" columns={columns} rows={rows} keyOf={({ name }) => name} empty="No matching policies." />
        </div>
      )}
    </Panel>
  );
}

/** The broker refuses every value of a policy that accepts "none". */
function isSettable({ accepts }: ExplainedPolicy): boolean {
  return accepts !== undefined && !accepts.startsWith('none');
}

function InEffect({ policy, level }: { policy: ExplainedPolicy; level: string }) {
  const { name, value, from, isObeyed, obstacle } = policy;
  return (
    <div className="lines">
      {isObeyed ? <PolicyValue name={name} value={value} /> : <span className="muted">stored only, no effect{obstacle && `: ${obstacle}`}</span>}
      {exceptionsOf(policy).map(([index, own]) => (
        <div key={index}>
          <Badge tone="accent">partition {index}</Badge> <PolicyValue name={name} value={own} />
        </div>
      ))}
      {name === 'inactiveTopicPolicies' && !(level === 'topic' && from === 'topic') && (
        <small>It does not apply to a topic that was created by name, or that has policies of its own.</small>
      )}
    </div>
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
