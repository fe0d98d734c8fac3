import { type ReactElement, useState } from 'react';
import { useLive } from '../api/live.ts';
import { adminPath } from '../api/rest.ts';
import { count, plural } from '../ui/format.ts';
import { type Column, Failure, Panel, Table } from '../ui/parts.tsx';

interface Member {
  readonly user: string;
  readonly state: unknown;
  readonly tabsCount: number;
}

const pageLength = 100;

const columns: readonly Column<Member>[] = [
  { name: 'User', cell: ({ user }) => <span className="name lines">{user}</span> },
  {
    name: 'State',
    cell: ({ state }) => (state === null ? <span className="muted">none</span> : <code className="lines">{JSON.stringify(state)}</code>),
  },
  { name: 'Tabs', isNumber: true, cell: ({ tabsCount }) => count(tabsCount) },
];

/** The users who have joined the topic's presence on any broker, a page at a time. */
export function PresenceTab({ topic }: { topic: string }): ReactElement {
  const [after, setAfter] = useState<string>();
  const query = new URLSearchParams({ limit: String(pageLength + 1), ...(after !== undefined && { after }) });
  const { data, error } = useLive<{ count: number; members: Member[] }>(`${adminPath(topic, 'presence')}?${query}`);
  if (data === undefined) return <Failure error={error} />;
  const members = data.members.slice(0, pageLength);
  const pages = (
    <div className="acts">
      {after !== undefined && (
        <button type="button" className="button" onClick={() => setAfter(undefined)}>
          First page
        </button>
      )}
      {data.members.length > pageLength && (
        <button type="button" className="button" onClick={() => setAfter(members.at(-1)?.user)}>
          Next page
        </button>
      )}
    </div>
  );
  return (
    <Panel title={`${plural(data.count, 'user is', 'users are')} present`} actions={pages}>
      <Failure error={error} />
      <div className="presence">
        <Table
          label="Presence"
          columns={columns}
          rows={members}
          keyOf={({ user }) => user}
          empty="Users appear here while a client has joined the topic's presence."
        />
      </div>
    </Panel>
  );
}
