import { useLive } from '../api/live.ts';
import { call } from '../api/rest.ts';
import { FormDialog } from '../ui/form-dialog.tsx';
import { count, plural, time } from '../ui/format.ts';
import { type Column, Failure, FilterField, Panel, Table } from '../ui/parts.tsx';
import { useMayChange } from '../ui/rights.ts';
import { linkTo, replaceRoute, useRoute } from '../ui/route.ts';
import { TopicLink } from '../ui/topic-link.tsx';

const protocols = { binary: 'Binary', websocket: 'WebSocket', rest: 'REST' } as const;

interface Connection {
  id: string;
  broker: string;
  protocol: keyof typeof protocols;
  address: string;
  role?: string;
  clientVersion?: string;
  through?: string;
  sinceMs: number;
  usesCount: number;
  uses: { kind: string; topic: string; subscription?: string; name?: string }[];
}

const root = '/admin/v2/connections';

export function ConnectionsPage() {
  const { query } = useRoute();
  const filter = query.get('filter') ?? '';
  const protocol = query.get('protocol') ?? '';
  const asked = new URLSearchParams({ filter, ...(protocol !== '' && { protocol }) });
  const { data, error } = useLive<{ total: number; connections: Connection[]; silent: string[] }>(`${root}?${asked}`);
  const action: Column<Connection>[] = useMayChange() ? [{ name: 'Action', isNumber: true, cell: (one) => <Disconnect {...one} /> }] : [];
  const choice = (
    <select
      aria-label="Protocol"
      value={protocol}
      onChange={({ target }) => replaceRoute(linkTo(['connections'], { filter, protocol: target.value }))}
    >
      <option value="">All protocols</option>
      {Object.entries(protocols).map(([value, title]) => (
        <option key={value} value={value}>
          {title}
        </option>
      ))}
    </select>
  );
  return (
    <>
      <div className="title">
        <h1>Connections</h1>
        <p className="muted" aria-live="polite">
          {data && `${data.connections.length < data.total ? `${count(data.connections.length)} of ` : ''}${plural(data.total, 'connection')}`}
        </p>
        <FilterField label="Filter by address, role or topic" />
      </div>
      <Failure error={error} />
      {data !== undefined && data.silent.length > 0 && (
        <Failure error={new Error(`broker ${data.silent.join(', ')} did not respond: its connections are missing`)} />
      )}
      {data !== undefined && (
        <Panel title="Clients of all brokers" actions={choice}>
          <Table
            label="Connections"
            columns={[...columns, ...action]}
            rows={data.connections}
            keyOf={({ id }) => id}
            empty="No matching connections."
          />
        </Panel>
      )}
    </>
  );
}

const columns: readonly Column<Connection>[] = [
  {
    name: 'Client',
    cell: ({ address, role, protocol, clientVersion }) => (
      <div className="lines">
        <span className="name">{address}</span>
        <small>{[role, protocols[protocol], clientVersion].filter(Boolean).join(' · ')}</small>
      </div>
    ),
  },
  { name: 'Topics', cell: (one) => <Uses {...one} /> },
  {
    name: 'Broker',
    isExtra: true,
    cell: ({ broker, through }) => (
      <div className="lines">
        {broker} {through !== undefined && <small>through {through}</small>}
      </div>
    ),
  },
  { name: 'Since', isNumber: true, isExtra: true, cell: ({ sinceMs }) => time(sinceMs) },
];

function Uses({ uses, usesCount }: Connection) {
  if (usesCount === 0) return <span className="muted">none</span>;
  return (
    <ul className="lines">
      {uses.map(({ kind, topic, subscription, name }, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: unnamed producers of one topic differ in nothing else.
        <li key={index}>
          <TopicLink topic={topic} /> <small>{[kind, name, subscription && `on ${subscription}`].filter(Boolean).join(' ')}</small>
        </li>
      ))}
      {usesCount > uses.length && <li className="muted">and {count(usesCount - uses.length)} more</li>}
    </ul>
  );
}

function Disconnect(connection: Connection) {
  const { id, broker, address, usesCount } = connection;
  return (
    <FormDialog
      opener="Disconnect"
      title={`Disconnect ${address}?`}
      description={
        <p>
          Everything on this connection is closed, and its unacknowledged messages are redelivered. Most clients reconnect by themselves: to keep one
          out, revoke its permission or its token.
        </p>
      }
      submit="Disconnect"
      isDangerous
      act={async (_fields, attempt) => {
        await attempt.send(`${root}/${encodeURIComponent(broker)}/${id}`, 'DELETE');
        const listed = () => call<{ connections: Connection[] }>(`${root}?${new URLSearchParams({ filter: address })}`);
        await attempt.readBack(
          async () => (await listed()).connections.find((one) => one.id === id),
          (one) => one === undefined,
        );
        return `Disconnected ${address}.`;
      }}
    >
      {usesCount > 0 && <Uses {...connection} />}
    </FormDialog>
  );
}
